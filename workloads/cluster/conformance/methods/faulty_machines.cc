// What a node makes of a state machine that gives malformed answers, or that diverges.
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "workloads/cluster/conformance/methods/methods.h"
#include "workloads/kv/forwarding_machine.h"

namespace lockstep::mixed {
namespace {

struct Garbling final {
  int64_t good_answers = INT64_MAX;
  std::optional<std::string> instead;  // nothing: only the values of the system group's rows
};

// Leaves refusals alone, because no node could tell a wrong "yes" from a right one.
class GarblingMachine final : public kv::ForwardingMachine {
 public:
  GarblingMachine(std::unique_ptr<machine::StateMachine> machine,
                  std::shared_ptr<Garbling> garbling)
      : ForwardingMachine(std::move(machine)), garbling_(std::move(garbling)) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    return Garble(ForwardingMachine::Apply(fiber, command, context));
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return Garble(ForwardingMachine::Query(fiber, request, view));
  }

 private:
  absl::StatusOr<std::string> Garble(absl::StatusOr<std::string> answer) {
    if (!answer.ok() || !answer->starts_with('\0') || garbling_->good_answers-- != 0) return answer;
    if (garbling_->instead) return *garbling_->instead;
    pb::RangeResponse range;
    if (!range.ParseFromString(answer->substr(1)) || range.kvs().empty() ||
        !range.kvs(0).key().starts_with("_/"))
      return answer;
    for (mvccpb::KeyValue& row : *range.mutable_kvs()) row.set_value(kGarbage);
    return kv::EncodeResponse(range);
  }

  const std::shared_ptr<Garbling> garbling_;
};

class GarbledAnswers final {
 public:
  explicit GarbledAnswers(ServedCluster& cluster) : cluster_(cluster) {
    api_.configure = [garbling = garbling_, configure = api_.configure](
                         replica::NodeOptions& options, kv::KvNodeOptions kv) {
      configure(options, std::move(kv));
      options.make_machine = [garbling, make = options.make_machine] {
        return std::make_unique<GarblingMachine>(make(), garbling);
      };
      options.describe_hosted = [garbling, describe = options.describe_hosted](const auto& group,
                                                                               auto& environment) {
        auto service = describe(group, environment);
        service.value().machine =
            std::make_unique<GarblingMachine>(std::move(service->machine), garbling);
        return service;
      };
    };
    api_.settings.quota_backend_bytes = 4096;  // so that Status counts the keys' bytes
    api_.settings.corrupt_check_time = "1s";
    api_.Start();
    GarbleInTurn([&] { cluster.Call("Init"); });
    // A catalog without settings would have no row that can be malformed.
    cluster.Expect("SetConfig", Strings("partitions/rebalance", "1"));
    api_.Put("election/1");
    api_.EnableAuth();
  }

  // These methods read the machine's answer. Others only pass it on.
  void Call() {
    const auto [method, request] = api_.OneOf<std::pair<const char*, std::string>>(
        {{"/etcdserverpb.Auth/AuthStatus", ""},
         {"/etcdserverpb.Auth/Authenticate", Strings("root", "p").SerializeAsString()},
         {"/etcdserverpb.Maintenance/Hash", ""},
         {"/v3electionpb.Election/Leader", Strings("election").SerializeAsString()},
         {"/v3electionpb.Election/Resign",
          Strings(Strings("election", "none").SerializeAsString()).SerializeAsString()},
         {"/v3lockpb.Lock/Unlock", Strings("none").SerializeAsString()},
         {"List", Strings("_/config/").SerializeAsString()},
         {"SetConfig", Strings("partitions/rebalance", "1").SerializeAsString()}});
    const auto message = Parse<admin::v1::Empty>(request);
    const Answer right{0, cluster_.Expect(method, message)};
    GarbleInTurn([&] {
      const Answer answer = cluster_.Call(method, message);
      api_.Require(answer.code != 0 || answer == right,
                   "an error or the right answer, not " + Show(answer));
    });
  }

  void Monitor() {
    GarbleInTurn([&] {
      const Answer status = cluster_.Call("/etcdserverpb.Maintenance/Status");
      api_.Require(status.code != 0 || RevisionOf(status) == 2, "an error or the right revision");
    });
    GarbleInTurn([&] {
      const Answer alarms = cluster_.Call("/etcdserverpb.Maintenance/Alarm");
      api_.Require(alarms.code != 0 || Parse<pb::AlarmResponse>(alarms.body).alarms().empty(),
                   "no false alarm");
    });
    GarbleInTurn([&] {
      const std::string page = api_.Http("GET", "/metrics").body;
      api_.Require(!absl::StrContains(page, "mvcc_keys_total") ||
                       absl::StrContains(page, "mvcc_keys_total 1\n"),
                   "the right count of keys, or none");
    });
  }

  // The node compares its keys meanwhile, and must raise no alarm.
  void Wait() {
    DrawGarbage();
    garbling_->good_answers = api_.Between(0, 12);
    api_.Sleep(Seconds(1));
    garbling_->good_answers = INT64_MAX;
    api_.Expect(api_.Succeed<pb::AlarmResponse>("Maintenance/Alarm").alarms_size(), 0);
  }

  // Each attempt continues the one before. The keyspace never serves without its users.
  void CreateClosedKeyspace() {
    admin::v1::CreateKeyspaceRequest request;
    request.set_name("closed");
    request.set_port_offset(100);
    GarbleInTurn([&] { cluster_.Call("CreateClosedKeyspace", request); });
    // The node pauses after it has failed to read the catalog.
    api_.Sleep(Seconds(3));
    cluster_.Call("CreateClosedKeyspace", request);
    api_.Sleep(Seconds(1));
    edge::GrpcChannel channel(api_.environment().scheduler, api_.environment().network, "n1:2479");
    const edge::GrpcResult read =
        channel.Call(api_.fiber(), "/etcdserverpb.KV/Range", RangeOf("k").SerializeAsString(),
                     {api_.fiber().now() + api_.timeout});
    api_.Require(read.message == kv::kUserEmpty.text,
                 "a keyspace that asks for a login, not " + read.message);
  }

 private:
  void DrawGarbage() {
    garbling_->instead = api_.OneOf<std::optional<std::string>>(
        {"", kv::EncodeRefusal(kv::kUnknownCommand), kv::EncodeResponse(std::string_view(kGarbage)),
         std::nullopt});
  }

  void GarbleInTurn(absl::FunctionRef<void()> work) {
    DrawGarbage();
    for (int64_t good = 0;; ++good) {
      garbling_->good_answers = good;
      work();
      if (std::exchange(garbling_->good_answers, INT64_MAX) >= 0) return;
    }
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const std::shared_ptr<Garbling> garbling_ = std::make_shared<Garbling>();
};

class DivergingMachine final : public kv::ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    return ForwardingMachine::Apply(
        fiber, absl::StrReplaceAll(std::string(command), {{"right", "wrong"}}), context);
  }
};

}  // namespace

void RunGarbledAnswers(ServedCluster& cluster) {
  GarbledAnswers script(cluster);
  RunSteps(cluster.api, script, 40,
           {{"call", 8, &GarbledAnswers::Call},
            {"monitor", 1, &GarbledAnswers::Monitor},
            {"wait", 4, &GarbledAnswers::Wait}});
  script.CreateClosedKeyspace();
}

// Every user learns of a divergence, but only root learns its key.
void RunDivergence(ServedCluster& cluster) {
  ApiScript& api = cluster.api;
  const std::string odd = absl::StrCat("n", api.Between(1, 3));
  api.configure = [odd, configure = api.configure](replica::NodeOptions& options,
                                                   kv::KvNodeOptions kv) {
    configure(options, std::move(kv));
    if (options.name != odd) return;
    options.make_machine = [make = options.make_machine] {
      return std::make_unique<DivergingMachine>(make());
    };
  };
  api.Start(3);
  api.EnableAuth();
  const std::string root = api.token;
  api.LogIn("u");
  const std::string user = std::exchange(api.token, root);
  api.Put("k", "right");
  api.Sleep(Seconds(3));
  for (const char* method : {"/etcdserverpb.Maintenance/Status", "/lockstep.Group/Status"}) {
    std::map<std::string, std::string> told;  // by token
    for (api.node = 1; api.node <= 3; ++api.node) {
      for (const std::string& token : {root, user}) {
        api.token = token;
        told[token] += cluster.Call(method).body;
      }
    }
    api.Require(absl::StrContains(told[root], ": key "), "root learns the key: " + told[root]);
    api.Require(
        absl::StrContains(told[user], "diverged at") && !absl::StrContains(told[user], ": key "),
        "a user learns of the divergence, but not its key: " + told[user]);
  }
}

}  // namespace lockstep::mixed
