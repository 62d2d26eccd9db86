// The doctor's early warnings on running nodes. A step brings a member just below or above a
// threshold, and the member must then report exactly that check, or none.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/access/quota.h"
#include "framework/base/early_warning.h"
#include "framework/diagnostics/health_module.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/members/member_change.h"
#include "framework/node/admin_service.h"
#include "framework/runtime/timeline.h"
#include "framework/telemetry/options.h"
#include "framework/telemetry/request_report.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/system_node.h"
#include "kv/partitions/proto/terms.h"
#include "kv/proto/rpc.pb.h"
#include "lockstep/module.h"
#include "lockstep/service.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

constexpr char kDelayMethod[] = "/t.Load/Delay";
constexpr char kHoldMethod[] = "/t.Load/Hold";

// What a step tells the node.
struct Pressure final {
  runtime::Stage stage = runtime::Stage::kWait;
  uint64_t open_files = 0;  // of 100
};

class LoadModule final : public Module {
 public:
  LoadModule(const ModuleHost& /*host*/, const Pressure* pressure) : pressure_(*pressure) {}

  void AddMethods(edge::GrpcRegistry& methods) override {
    methods.AddUnary(kDelayMethod, [this](Fiber& fiber, const edge::GrpcRequest& request, auto*) {
      const runtime::StageTimer timer(fiber, pressure_.stage);
      if (!request.message.empty()) fiber.SleepFor(Milliseconds(600));
      return edge::GrpcStatus();
    });
    methods.AddStreaming(kHoldMethod, [](Fiber& fiber, const edge::GrpcRequest&, auto&) {
      fiber::Event().Wait(fiber);
      return edge::GrpcStatus();
    });
  }

 private:
  const Pressure& pressure_;
};

class IgnoringService final : public Service {
 public:
  explicit IgnoringService(const std::string& ignored) : Service("ignoring") {
    Declare(Table<std::string, std::string>("texts"));
    IgnoreStoredType(ignored);
  }
};

class WarningsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = WarningsTrial;
    UseProductionLimits();
    Steps(3, {&Self::GrowRows});  // a trial has about 27 hours
    (this->*Pick({&Self::RunPlainNode, &Self::RunPlainNode, &Self::RunLearners, &Self::RunStore,
                  &Self::RunStore, &Self::RunService, &Self::RunLink}))();
    channel_.reset();
    fleet_->PowerOff(fiber_);
  }

 private:
  static constexpr uint64_t kMebibyte = 1 << 20;
  static constexpr size_t kPlaces = 30;  // for connections, and for streams

  void Start(size_t size, const std::function<void(replica::NodeOptions&)>& configure) {
    fleet_ = &setup_.stage.scenario().Make<Fleet>(setup_.stage, size);
    for (size_t member = 0; member < size; ++member) {
      replica::NodeOptions options = QuietOptions();
      options.client_listen = {fleet_->host(member).name() + ":2379"};
      configure(options);
      diagnostics::AddHealthModel(options, {});
      fleet_->host(member).disk().set_capacity(4096 * kMebibyte);
      fleet_->Start(member, options);
    }
    fleet_->AwaitLeader(fiber_);
    Sleep(Seconds(3));
    channel_.emplace(environment_.scheduler, environment_.network, Text("n", size, ":2379"));
  }

  // Calls the last member.
  std::string Call(const std::string& method, const std::string& request) {
    const edge::GrpcResult result = channel_->Call(fiber_, method, request, {now() + Seconds(20)});
    Expect("a member answers", result.ok(), method + ": " + result.message);
    return result.response;
  }

  void ExpectWarning(bool is_due, const std::string& check = "", const std::string& words = "") {
    std::vector<std::string> checks;
    const auto report = Ok("a report", health::ParseReport(Call(replica::kDiagnoseMethod, "")));
    for (const Condition& one : report.conditions) {
      Given(one.problem);
      checks.push_back(Text(health::SeverityName(one.severity), " ", one.check));
      if (one.check == check) Contains("a warning", one.problem, words);
      Expect("a warning has a way out", !one.repair.empty());
    }
    Equal("a member's warnings", absl::StrJoin(checks, ", "), is_due ? "warning " + check : "");
  }

  // The procedure has just been left unfinished.
  void ExpectAfterAnHour(bool is_due, const std::string& check, const std::string& words) {
    Sleep(base::kExaminationPause + Seconds(1));
    for (const bool is_late : {false, true}) {
      const Duration time = Seconds(is_late ? 300 : 3300);
      for (size_t member = 0; member < fleet_->size(); ++member) fleet_->host(member).Pause(time);
      Sleep(time + Seconds(15));
      ExpectWarning(is_due && is_late, check, words);
    }
  }

  // The quota of a hub or a typed service, over up to eight hours.
  void GrowRows() {
    enum class Shape { kSteady, kStep, kSawtooth };
    const Shape shape = Pick({Shape::kSteady, Shape::kSteady, Shape::kStep, Shape::kSawtooth});
    const auto [minutes, ahead] =
        Pick<std::pair<int64_t, int64_t>>({{12, 40}, {64, 240}, {400, 1440}});
    const int64_t left = OneIn(2) ? ahead * 3 / 4 : ahead * 3;
    const int64_t rate = Between(1000, 1'000'000);
    int64_t used = 0;
    access::Quota quota(environment_.scheduler, rate * (minutes + left),
                        [&used](auto&...) { return used; });
    std::vector<Condition> found;
    for (int64_t minute = 0; minute <= minutes; minute += 2) {
      used = rate * (shape == Shape::kSteady ? minute
                     : shape == Shape::kStep ? (minute > minutes / 2 ? minutes : 0)
                                             : minute % (minutes / 2 + 2));
      found.clear();
      quota.Examine(fiber_, found);
      Sleep(Seconds(120));
    }
    Given(Text(static_cast<int>(shape), ": ", minutes, " minutes, ", left, " left"));
    Equal("warnings of a growing quota", found.size(), shape == Shape::kSteady && left < ahead);
    if (found.empty()) return;
    Contains("a forecast", found[0].problem,
             left < 120 ? Text("about ", left, " minutes") : Text("about ", left / 60, " hours"));
  }

  void RunPlainNode() {
    using Self = WarningsTrial;
    Start(1, [this](replica::NodeOptions& options) {
      options.telemetry = std::make_shared<telemetry::Options>();
      options.disk_reserve_bytes = 4 * kMebibyte;
      options.client_connections_max = kPlaces;
      edge::StreamLimits& streams = options.client_port.budget.streams;
      (OneIn(2) ? streams.calls_max : streams.fibers_max) = kPlaces;
      options.process = [&pressure = pressure_] {
        return replica::ProcessFigures{.open_files = pressure.open_files, .open_files_max = 100};
      };
      AddModule<LoadModule>(options, &pressure_);
    });
    Steps(6, {&Self::DelayRequests, &Self::DelayRequests, &Self::OpenFiles, &Self::OpenConnections,
              &Self::OpenStreams});
    Steps(1, {&Self::FillDisk, &Self::GrowFile});
  }

  void DelayRequests() {
    pressure_.stage = static_cast<runtime::Stage>(Below(runtime::kStageCount));
    const int fast = Pick({0, 4, 20});
    const Duration length = Seconds(Pick({15, 42, 42}));
    for (const MonoTime end = now() + length; now() < end;) {
      Call(kDelayMethod, "slowly");
      for (int i = 0; i < fast; ++i) Call(kDelayMethod, "");
    }
    ExpectWarning(pressure_.stage != runtime::Stage::kWait && fast < 9 && length > Seconds(40),
                  "requests_slow",
                  Text("t.Load/Delay, in the stage ", telemetry::StageName(pressure_.stage)));
    Sleep(Seconds(21));
    ExpectWarning(false);
  }

  void OpenFiles() {
    pressure_.open_files = Pick<uint64_t>({90, 91, 100});
    ExpectWarning(pressure_.open_files > 90, "descriptors_low", " of 100 ");
    pressure_.open_files = 0;
  }

  void OpenConnections() {
    ExpectWarning(false);
    std::vector<std::unique_ptr<runtime::Stream>> others(Pick<size_t>({26, 27}));
    for (auto& one : others) one = Dial("n1:2379");
    Sleep();
    ExpectWarning(others.size() == 27, "connections_low", "28 of 30");
    others.clear();
    Sleep(Seconds(1));
  }

  void OpenStreams() {
    std::vector<std::unique_ptr<edge::GrpcClientStream>> streams(Pick<size_t>({27, 28}));
    for (auto& one : streams) one = Ok("a stream", channel_->OpenStream(fiber_, kHoldMethod));
    Sleep(Seconds(1));
    ExpectWarning(streams.size() == 28, "streams_low", "28 of 30");
    streams.clear();
    Sleep(Seconds(1));
  }

  void FillDisk() {
    sim::SimDiskCore& disk = fleet_->host(0).disk();
    const uint64_t used = disk.used_bytes();
    const uint64_t room = used / Pick<uint64_t>({5, 20});
    disk.set_capacity(used + room + 4 * kMebibyte);
    ExpectWarning(room < used / 9, "disk_low", "nearly full");
    // The report has a field for this.
    disk.set_capacity(used + 3 * kMebibyte);
    ExpectWarning(false);
  }

  // Nobody asks the member meanwhile.
  void GrowFile() {
    constexpr uint64_t kStepBytes = 256 << 10;
    sim::SimDiskCore& disk = fleet_->host(0).disk();
    const uint64_t steps = 12;
    const uint64_t left = Pick<uint64_t>({20, 200});
    disk.set_capacity(disk.used_bytes() + (steps + left) * kStepBytes + 4 * kMebibyte);
    Ok("a file", disk.Open("other", runtime::OpenMode::kCreate));
    for (uint64_t step = 0; step < steps; ++step) {
      Sleep(Seconds(60));
      Ok("a write", disk.Write(disk.Find("other"), step * kStepBytes, Bytes(kStepBytes)));
    }
    ExpectWarning(left == 20, "disk_low", "the last 10 minutes it is full in about ");
    disk.set_capacity(4096 * kMebibyte);
    ExpectWarning(false);
  }

  void ChangeLastMember(replica::MemberStep::Kind kind) {
    replica::Member member;
    member.id = NodeId(fleet_->size());
    const std::string answer =
        Call(replica::kChangeMembersMethod, replica::EncodeMemberChange({{{kind, member}}}));
    Expect("a change of members is granted",
           answer.starts_with(replica::EncodeRefusal(replica::MemberRefusal::kNone)));
    Sleep(Seconds(3));
  }

  void RunLearners() {
    const auto size = static_cast<size_t>(Between(2, 6));
    Start(size, [](replica::NodeOptions&) {});
    ChangeLastMember(replica::MemberStep::Kind::kDemote);
    ExpectAfterAnHour(size == 3 || size == 5, "learner_unpromoted",
                      Text(size - 1, " of ", size, " members vote"));
    ChangeLastMember(replica::MemberStep::Kind::kPromote);
    ExpectWarning(false);
  }

  void RunLink() {
    Start(2, [](replica::NodeOptions& options) { options.echo_interval = Seconds(1); });
    SetLink({});
    Sleep(Seconds(15));
    Steps(4, {&WarningsTrial::DegradeLink});
  }

  void SetLink(const runtime::DeliveryCounts& each_second) {
    setup_.stage.network().SetDeliveryRates(fleet_->host(1).host(), fleet_->host(0).host(),
                                            each_second);
  }

  void DegradeLink() {
    const runtime::DeliveryCounts link{.sent_segments = 100,
                                       .lost_segments = Pick<uint64_t>({0, 0, 4, 25}),
                                       .acknowledged_bytes = Pick<uint64_t>({1000, 102'400}),
                                       .receiver_full = Milliseconds(Pick({0, 0, 900})),
                                       .unsent_bytes = Pick<uint64_t>({0, 40'000, 400'000})};
    const bool is_lossy = link.lost_segments == 25;
    const bool is_slow = link.acknowledged_bytes > 1000 && link.unsent_bytes == 400'000 &&
                         link.receiver_full == Duration(0);
    SetLink(link);
    Sleep(Seconds(8));
    ExpectWarning(false);
    Sleep(Seconds(27));
    ExpectWarning(is_lossy || is_slow, "link_degraded",
                  is_lossy ? "to n1 loses 25 % of the packets" : "KiB a second");
    SetLink({.sent_segments = 100, .acknowledged_bytes = 102'400});
    Sleep(Seconds(25));
    ExpectWarning(false);
  }

  void RunStore() {
    using Self = WarningsTrial;
    Start(2, [](replica::NodeOptions& options) {
      kv::KvNodeOptions kv;
      kv.cluster = options.cluster = ClusterId(1);
      kv.service.watch_limits.bytes_max = 100'000;
      kv.service.quota_bytes = 2 * kMebibyte;
      system::Configure(options, kv);
    });
    Steps(1, {&Self::OpenWatches, &Self::GrowKeys, &Self::AddUser, &Self::Drain});
  }

  void OpenWatches() {
    const auto stream = Ok("a stream", channel_->OpenStream(fiber_, "/etcdserverpb.Watch/Watch"));
    etcdserverpb::WatchRequest request;
    // Such a watch takes 10,000 bytes.
    request.mutable_create_request()->set_key(std::string(4680, 'k'));
    for (int count = 1; count <= 10; ++count) {
      std::string response;
      Expect("a watch is created",
             stream->Write(fiber_, request.SerializeAsString()) && stream->Read(fiber_, &response));
      ExpectWarning(count == 10, "watches_low", "97.6 KiB of 97.6 KiB");
    }
  }

  void GrowKeys() {
    const size_t bytes = Pick<size_t>({100, 60'000});
    etcdserverpb::PutRequest put;
    put.set_key("k");
    for (int minute = 0; minute < 12; ++minute) {
      put.mutable_value()->clear();
      while (put.value().size() < bytes) put.mutable_value()->append(Bytes(100));
      Call("/etcdserverpb.KV/Put", put.SerializeAsString());
      Sleep(Seconds(60));
    }
    ExpectWarning(bytes > 100, "quota", "it is full in about ");
  }

  void AddUser() {
    etcdserverpb::AuthUserAddRequest add;
    add.set_name("ann");
    add.mutable_options()->set_no_password(true);
    const bool has_user = !OneIn(4);
    if (has_user) Call("/etcdserverpb.Auth/UserAdd", add.SerializeAsString());
    ExpectAfterAnHour(has_user, "auth_disabled", "every client has full access");
    if (!has_user) return;
    etcdserverpb::AuthUserDeleteRequest remove;
    remove.set_name("ann");
    Call("/etcdserverpb.Auth/UserDelete", remove.SerializeAsString());
    ExpectWarning(false);
  }

  void Drain() {
    const std::string service = "/lockstep.admin.v1.Admin/";
    Call(ranges::kBeginMethod, "");
    admin::v1::SetConfigRequest factor;
    factor.set_name("partitions/replication-factor");
    factor.set_value("1");
    Call(service + "SetConfig", factor.SerializeAsString());
    admin::v1::SetNodeRequest node;
    node.set_node("n2");
    node.set_drain(true);
    Call(service + "SetNode", node.SerializeAsString());
    Sleep(Seconds(30));
    ExpectAfterAnHour(true, "drain_unfinished", "its partitions");
    node.set_drain(false);
    Call(service + "SetNode", node.SerializeAsString());
    Sleep(Seconds(2));
    ExpectWarning(false);
  }

  void RunService() {
    const std::string ignored = PickText({"texts", "texts", "abandoned"});
    const Service& service = setup_.stage.scenario().Make<IgnoringService>(ignored);
    Start(1, [&](replica::NodeOptions& options) { service.Configure(options); });
    ExpectAfterAnHour(ignored == "texts", "type_unchecked", "'texts'");
  }

  Pressure& pressure_ = setup_.stage.scenario().Make<Pressure>();
  Fleet* fleet_ = nullptr;
  std::optional<edge::GrpcChannel> channel_;
};

}  // namespace

void TryWarnings(const Setup& setup) { WarningsTrial(setup).Run(); }

}  // namespace lockstep::components
