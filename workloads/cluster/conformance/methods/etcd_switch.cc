// A cluster that plays etcd is switched to its standby under load. Members crash, calls to etcd
// fail or arrive late, its watch loses an event, and a second operator cancels.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/edge/group_protocol.h"
#include "framework/health/standby_report.h"
#include "kv/standby/etcd_promotion.h"
#include "kv/standby/standby_group.h"
#include "kv/standby/standby_module.h"
#include "kv/state/alarms.h"
#include "kv/state/auth/auth_actor.h"
#include "workloads/cluster/conformance/methods/methods.h"
#include "workloads/cluster/conformance/tools/relay.h"

namespace lockstep::mixed {
namespace {

using kv::StandbyState;

constexpr Duration kEtcdSwitchPatience = Seconds(150);
constexpr size_t kEtcdResponseBytesMax = 40'000;
// Enough for what ChangeEtcd writes without large responses.
constexpr size_t kSmallRevisionMemory = 40'000;
constexpr int64_t kLongLeaseSeconds = 1000;

// Treats the alarm CORRUPT as etcd does: it stops writes and expiry, but not reads or renewals.
class MachineOfEtcd final : public machine::StateMachine {
 public:
  explicit MachineOfEtcd(std::unique_ptr<StateMachine> inner) : inner_(std::move(inner)) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    const auto [kind, body] = Split(command);
    if (kind == kv::CommandKind::kAlarm) {
      pb::AlarmResponse response;
      alarms_.Change(Parse<pb::AlarmRequest>(body), 0, context.store(), response);
      return kv::EncodeResponse(response);
    }
    const kv::Verdict refusal = alarms_.Refusal(kind, /*puts=*/false);
    if (refusal != nullptr && kind != kv::CommandKind::kLeaseRenew)
      return kv::EncodeRefusal(*refusal);
    return inner_->Apply(fiber, command, context);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    const auto [kind, body] = Split(request);
    if (kind != kv::CommandKind::kAlarms) return inner_->Query(fiber, request, view);
    pb::AlarmResponse response;
    alarms_.List(Parse<pb::AlarmRequest>(body), response);
    return kv::EncodeResponse(response);
  }
  // Its store is always empty here.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    return inner_->Load(fiber, view);
  }
  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    inner_->RunLeaderDuty(fiber, leader);
  }

 private:
  static std::pair<kv::CommandKind, std::string> Split(std::string_view bytes) {
    kv::Actor actor;
    CHECK(kv::TakeActor(bytes, actor) && !bytes.empty());
    return {static_cast<kv::CommandKind>(bytes.front()), std::string(bytes.substr(1))};
  }

  const std::unique_ptr<StateMachine> inner_;
  kv::Alarms alarms_;
};

class EtcdSwitch final {
 public:
  explicit EtcdSwitch(ApiScript& api)
      : api_(api),
        sources_(api.OneOf<size_t>({1, 1, 3})),
        nodes_(sources_ + api.OneOf<size_t>({1, 3, 3})),
        is_etcd_3_4_(api.Chance(40)),
        has_large_responses_(api.Chance(15)),
        random_(api.Below(SIZE_MAX)) {}

  void Run() {
    api_.client_threads = api_.OneOf<uint32_t>({0, 0, 1});
    if (!has_large_responses_ && api_.Chance(25)) revision_memory_max_ = kSmallRevisionMemory;
    api_.configure = std::bind_front(&EtcdSwitch::Configure, this);
    api_.Start(sources_);
    relay_.emplace(api_, 1);
    relay_->intercept = std::bind_front(&EtcdSwitch::Intercept, this);
    api_.ExpectOk(source_.Prepare(api_.fiber(), client::DevicesOf(api_.environment())));
    api_.ExpectOk(standby_.Prepare(api_.fiber(), client::DevicesOf(api_.environment())));
    for (int64_t step = api_.OneOf({0, 5, 80}); step > 0; --step) ChangeEtcd(api_.fiber());
    if (api_.Chance(30)) EnableAuth();
    {
      fiber::Scope load(api_.environment().scheduler);
      load.Spawn("etcd.client", [this](Fiber& fiber) { RunEtcdClient(fiber); });
      load.Spawn("standby.client", [this](Fiber& fiber) { RunStandbyClient(fiber); });
      api_.Start(nodes_ - sources_);
      Disturbed([this] { api_.Sleep(Milliseconds(api_.Between(0, 6000))); });
      if (!has_auth_ && api_.Chance(20)) EnableAuth();
      if (revision_memory_max_ != SIZE_MAX) ExceedMemory();
      if (api_.Chance(12)) BreakHistory();
      if (api_.Chance(10)) RaiseForeignFence();
      if (AwaitCurrent()) {
        CheckPages();
        Disturbed([this] { TryToSwitch(); });
      }
      for (const MonoTime end = Now() + kEtcdSwitchPatience; AwaitCurrent();) {
        api_.Require(Now() < end, "a switch without faults ends: " + failure_.ToString());
        Promote(/*is_forced=*/false);
      }
    }
    const StandbyState state = ReadState();
    state.phase() == StandbyState::PROMOTED ? JudgeSwitch() : JudgeStop(state);
    for (size_t id = sources_ + 1; id <= nodes_; ++id) {
      const auto view = api_.stores.at(id)->Group(GroupId(1))->Snapshot();
      api_.ExpectOk(api_.machines.at(id)->CheckInvariants(api_.fiber(), *view));
    }
  }

 private:
  MonoTime Now() { return api_.fiber().now(); }
  Duration UpTo(uint64_t milliseconds) {
    return Milliseconds(static_cast<int64_t>(random_.Below(milliseconds)));
  }

  static client::Settings SettingsOf(size_t first, size_t last) {
    client::Settings settings{.user = "root", .password = "p"};
    for (size_t id = first; id <= last; ++id)
      settings.targets.push_back({absl::StrCat("n", id), absl::StrCat("n", id, ":2379")});
    return settings;
  }

  void Configure(replica::NodeOptions& options, kv::KvNodeOptions kv) {
    const bool is_standby = options.cluster != ClusterId(1);
    kv.awaits_etcd = is_standby;
    if (!is_standby) kv.service.watch_fragment_bytes = kEtcdResponseBytesMax / 4;
    kv::Configure(options, std::move(kv));
    if (is_standby) {
      client::Settings etcd = SettingsOf(2, sources_);
      etcd.targets.insert(etcd.targets.begin(), {"http://etcd", relay_->address()});
      if (has_large_responses_) etcd.channel.limits.message_bytes_max = kEtcdResponseBytesMax;
      kv::AddEtcdStandby(options, std::move(etcd), revision_memory_max_);
      return;
    }
    options.make_machine = [make = options.make_machine] {
      return std::make_unique<MachineOfEtcd>(make());
    };
  }

  static edge::GrpcResult Call(Fiber& fiber, client::Connection& cluster, const std::string& method,
                               const Message& request) {
    return cluster
        .Call(fiber, "/etcdserverpb." + method, request.SerializeAsString(),
              client::Connection::Retry::kIfUnseen, fiber.now() + Seconds(8))
        .last;
  }

  template <typename Response = pb::CompactionResponse>
  Response Insist(client::Connection& cluster, const std::string& method,
                  const Message& request = Strings()) {
    for (const MonoTime end = Now() + kEtcdSwitchPatience;; api_.Sleep(Milliseconds(200))) {
      const edge::GrpcResult result = Call(api_.fiber(), cluster, method, request);
      if (result.ok()) return Parse<Response>(result.response);
      api_.Require(Now() < end, absl::StrCat(method, " succeeds, not: ", result.message));
    }
  }

  StandbyState ReadState() {
    for (const MonoTime end = Now() + kEtcdSwitchPatience;; api_.Sleep(Milliseconds(200))) {
      const auto answer =
          standby_.Call(api_.fiber(), edge::kGroupQuery, kv::EncodeStandbyStateQuery(),
                        client::Connection::Retry::kUntilAnswer, Now() + Seconds(8));
      if (answer.ok()) return api_.ValueOf(kv::DecodeStandbyState(answer.last.response));
      api_.Require(Now() < end, "the standby answers: " + answer.failures);
    }
  }

  // ---- Clients

  void EnableAuth() {
    for (const char* name : {"root", "u"}) {
      Insist(source_, "Auth/UserAdd", UserOf(name, "p"));
      Insist(source_, "Auth/RoleAdd", Strings(name));
      Insist(source_, "Auth/UserGrantRole", Strings(name, name));
    }
    Insist(source_, "Auth/RoleGrantPermission", PermissionOf("u", "k", "l"));
    Insist(source_, "Auth/AuthEnable");
    has_auth_ = true;
  }

  void ChangeEtcd(Fiber& fiber) {
    const auto call = [&](const char* method, const Message& request) {
      const edge::GrpcResult result = Call(fiber, source_, method, request);
      if (!result.ok()) return;
      etcd_revision_ = std::max(etcd_revision_, RevisionOf({0, result.response}));
    };
    const std::string key = absl::StrCat("k", random_.Below(12));
    const auto lease = static_cast<int64_t>(1 + random_.Below(5));
    const uint64_t kind = random_.Below(20);
    if (kind < 7) {
      call("KV/Put", PutOf(key, std::string(random_.Below(40), 'v')));
    } else if (kind < 10) {
      call("KV/Put", PutOf(key, "leased", lease));
    } else if (kind < 13) {
      const bool is_large = has_large_responses_ && random_.Below(8) == 0;
      call("KV/Txn", PutsOf(static_cast<int64_t>(2 + random_.Below(30)),
                            is_large ? std::string(2000, 'v') : key));
    } else if (kind < 15) {
      call("KV/DeleteRange", Strings(key, random_.Below(2) == 0 ? "" : "k5"));
    } else if (kind < 18) {
      const int64_t ttl = lease == 1 ? 3 : kLongLeaseSeconds + static_cast<int64_t>(kind);
      call("Lease/LeaseGrant", LeaseOf(lease, ttl));
    } else if (kind < 19) {
      call("Lease/LeaseRevoke", Numbers(lease));
    } else {
      // As Kubernetes does, it keeps what a healthy standby still needs.
      call("KV/Compact", Numbers(copied_revision_.value_or(etcd_revision_) -
                                 static_cast<int64_t>(random_.Below(3))));
    }
  }

  [[noreturn]] void RunEtcdClient(Fiber& fiber) {
    copied_revision_ = 0;
    for (const uint64_t pause = 1 + random_.Below(400);;
         fiber.SleepFor(UpTo(2 * pause) + Milliseconds(20)))
      ChangeEtcd(fiber);
  }

  [[noreturn]] void RunStandbyClient(Fiber& fiber) {
    for (;; fiber.SleepFor(UpTo(300))) {
      client::Connection one(SettingsOf(1, nodes_));
      one.Prepare(fiber, client::DevicesOf(api_.environment())).IgnoreError();
      client::Endpoint& member = one.endpoint(sources_ + random_.Below(nodes_ - sources_));
      const auto call = [&](const std::string& method, const Message& request) {
        return member.Call(fiber, "/etcdserverpb.KV/" + method, request.SerializeAsString(),
                           fiber.now() + Seconds(8));
      };
      if (const edge::GrpcResult put = call("Put", PutOf("own")); put.ok())
        standby_writes_.push_back(RevisionOf({0, put.response}));
      pb::RangeRequest read = AllKeysAt();
      read.set_serializable(random_.Below(3) > 0);
      const int64_t acknowledged = etcd_revision_;
      const edge::GrpcResult got = call("Range", read);
      if (!got.ok()) continue;
      const auto keys = Parse<pb::RangeResponse>(got.response);
      const int64_t revision = keys.header().revision();
      api_.Require(read.serializable() || revision >= acknowledged,
                   "a linearizable read of the standby has etcd's writes");
      copied_revision_ = std::max(*copied_revision_, std::min(revision, etcd_revision_));
      const edge::GrpcResult then = Call(fiber, source_, "KV/Range", AllKeysAt(revision));
      if (!then.ok() || has_lost_event_) continue;
      api_.Require(KeysOf(Parse<pb::RangeResponse>(then.response)) == KeysOf(keys),
                   "a stale read has etcd's keys of its revision");
      marks::Reach({"standby.stale_read_of_etcd"});
    }
  }

  static std::string KeysOf(pb::RangeResponse response) {
    response.clear_header();
    return response.SerializeAsString();
  }

  // ---- Faults

  edge::GrpcStatus Intercept(std::string_view method, std::string* response) {
    if (is_etcd_3_4_ && method.ends_with("/AuthStatus"))
      return {edge::GrpcCode::kUnimplemented, "unknown method AuthStatus"};
    if (is_cut_off_ || random_.Below(100) < fault_percent_)
      return {edge::GrpcCode::kUnavailable, "injected"};
    if (random_.Below(100) < 2 * fault_percent_) api_.Sleep(UpTo(3000));
    if (response == nullptr) {
      if (method.ends_with("/Alarm") && on_alarm_) std::exchange(on_alarm_, nullptr)();
      return {};
    }
    if (method.ends_with("/Watch") && loses_event_) LoseEvent(*response);
    if (method.ends_with("/Range") && is_restored_) {
      auto range = Parse<pb::RangeResponse>(*response);
      range.mutable_header()->set_revision(1);
      *response = range.SerializeAsString();
    }
    return {};
  }

  void LoseEvent(std::string& response) {
    auto watch = Parse<pb::WatchResponse>(response);
    if (watch.events().empty()) return;
    watch.mutable_events()->DeleteSubrange(
        static_cast<int>(random_.Below(static_cast<uint64_t>(watch.events_size()))), 1);
    response = watch.SerializeAsString();
    loses_event_ = false;
    has_lost_event_ = true;
    marks::Reach({"standby.etcd_lost_event"});
  }

  [[noreturn]] void Disturb(Fiber& fiber) {
    for (;; fiber.SleepFor(UpTo(2500))) {
      fiber.SleepFor(UpTo(300));
      const size_t id = 1 + random_.Below(nodes_);
      const uint64_t kind = random_.Below(4);
      if (kind == 0) {
        api_.host(id).Pause(Milliseconds(1) + UpTo(4000));
      } else if (kind == 1 && id > sources_) {
        for (size_t other = sources_ + 1; other <= nodes_; ++other) {
          if (other != id) api_.network().CutBoth(api_.host(id).host(), api_.host(other).host());
        }
      } else if (kind == 2) {
        api_.network().RestoreAll();
      } else if (api_.host(id).running()) {
        api_.host(id).PowerLoss();
        fiber.SleepFor(Milliseconds(10) + UpTo(1000));
        api_.Boot(id);
      }
    }
  }

  void Disturbed(const std::function<void()>& work) {
    {
      fiber::Scope faults(api_.environment().scheduler);
      fault_percent_ = api_.OneOf<uint64_t>({0, 0, 2, 8});
      if (api_.Chance(60)) faults.Spawn("switch.faults", [this](Fiber& fiber) { Disturb(fiber); });
      work();
    }
    fault_percent_ = 0;
    api_.network().RestoreAll();
    api_.Sleep(Milliseconds(10));
    for (size_t id = 1; id <= nodes_; ++id) {
      if (api_.host(id).state() == sim::SimNode::State::kOff) api_.Boot(id);
    }
    api_.AwaitServing(api_.node);
  }

  void ExceedMemory() {
    if (!AwaitCurrent()) return;
    const int64_t large =
        Insist<pb::TxnResponse>(source_, "KV/Txn",
                                PutsOf(api_.OneOf({20, 100}), std::string(500, 'v')))
            .header()
            .revision();
    api_.Sleep(Seconds(15));
    const StandbyState stalled = ReadState();
    api_.Require(
        stalled.revision() < large && stalled.problem().contains(absl::StrCat(
                                          "revision ", stalled.revision() + 1, " changes so many")),
        absl::StrCat("a standby waits right before revision ", large, ", not at ",
                     stalled.revision(), ": ", stalled.problem()));
    Promote(/*is_forced=*/api_.Chance(50));
    api_.Require(absl::IsFailedPrecondition(failure_), "a standby that waits refuses the switch");
    revision_memory_max_ = SIZE_MAX;
    for (size_t id = sources_ + 1; id <= nodes_; ++id) api_.host(id).PowerLoss();
    Disturbed([] {});
  }

  // etcd is restored, or compacts what the standby has not seen.
  void BreakHistory() {
    if (sources_ > 1 || !AwaitCurrent()) return;
    is_history_broken_ = true;
    is_restored_ = api_.Chance(40);
    is_cut_off_ = !is_restored_;
    for (int i = 0; i < 3; ++i) Insist(source_, "KV/Put", PutOf("unseen"));
    if (!is_restored_)
      Insist(source_, "KV/Compact",
             Numbers(Insist(source_, "KV/Put", PutOf("k")).header().revision()));
    api_.Sleep(Seconds(5));
    is_cut_off_ = false;
    api_.Sleep(Seconds(5));
    api_.Require(!AwaitCurrent(), "a standby stops when etcd has another history");
  }

  void RaiseForeignFence() {
    if (!AwaitCurrent()) return;
    Insist(source_, "Maintenance/Alarm", AlarmOf(pb::AlarmRequest::ACTIVATE, pb::CORRUPT, 7));
    Promote(/*is_forced=*/false);
    api_.Require(!failure_.ok(),
                 "a standby does not take over from an etcd that another has fenced");
    while (ReadState().phase() == StandbyState::SWITCHING) api_.Sleep(Seconds(1));
    Insist(source_, "Maintenance/Alarm", AlarmOf(pb::AlarmRequest::DEACTIVATE, pb::CORRUPT, 7));
  }

  // ---- The operator

  // False: it has stopped or is promoted.
  bool AwaitCurrent() {
    for (const MonoTime end = Now() + kEtcdSwitchPatience;; api_.Sleep(Milliseconds(200))) {
      const StandbyState state = ReadState();
      if (state.phase() >= StandbyState::STOPPED) return false;
      const edge::HttpResponse page = api_.Http("GET", health::kStandbyPath);
      if (page.status == 200 && api_.ValueOf(health::StandbyReport::Parse(page.body)).is_current)
        return true;
      api_.Require(Now() < end, "the standby becomes current: " + state.problem());
    }
  }

  void Promote(bool is_forced) {
    failure_ = kv::PromoteEtcdStandby(api_.fiber(), standby_, "http://etcd/", is_forced,
                                      Now() + Seconds(api_.Between(1, 30)))
                   .status();
    marks::Sometimes(absl::IsAborted(failure_), {"standby.etcd_switch_cancelled"});
    if (!failure_.ok()) api_.Sleep(Milliseconds(200));
  }

  void CheckPages() {
    api_.Require(api_.Http("GET", "/readyz").status != 200, "a standby is not ready");
    api_.Require(api_.Http("GET", "/metrics").body.contains("lockstep_standby_hash_revision"),
                 "a standby has its metrics");
  }

  void TryToSwitch() {
    fiber::Scope others(api_.environment().scheduler);
    if (api_.Chance(25)) {
      others.Spawn("switch.cancel", [this](Fiber& fiber) {
        fiber.SleepFor(UpTo(400));
        kv::CancelEtcdSwitch(fiber, standby_, fiber.now() + Seconds(20)).IgnoreError();
      });
    }
    // The last moment for a change is just before the fence.
    const bool loses_event = api_.Chance(30);
    on_alarm_ = [this, loses_event] {
      loses_event_ = loses_event;
      Call(api_.fiber(), source_, "KV/Txn", PutsOf(3, "last"));
      Call(api_.fiber(), source_, "Lease/LeaseRevoke", Numbers(2));
      Call(api_.fiber(), source_, "Lease/LeaseGrant", LeaseOf(2, 2 * kLongLeaseSeconds));
      if (has_auth_) Call(api_.fiber(), source_, "Auth/UserChangePassword", Strings("u", "new"));
    };
    if (api_.Chance(10)) {
      loses_event_ = true;
      api_.Sleep(Milliseconds(api_.Between(0, 2000)));
    }
    for (int64_t attempts = api_.Between(1, 3); attempts > 0; --attempts) Promote(false);
  }

  // ---- Oracles

  std::map<int64_t, int64_t> LongLeasesOf(client::Connection& cluster) {
    std::map<int64_t, int64_t> ttls;
    for (const auto& lease :
         Insist<pb::LeaseLeasesResponse>(cluster, "Lease/LeaseLeases").leases()) {
      const auto left = Insist<pb::LeaseTimeToLiveResponse>(cluster, "Lease/LeaseTimeToLive",
                                                            Numbers(lease.id()));
      if (left.grantedttl() >= kLongLeaseSeconds) ttls[lease.id()] = left.grantedttl();
    }
    return ttls;
  }

  // The refusal of a login as "u" and of a read, if any.
  std::string TryAsUser(size_t first, size_t last, const std::string& password,
                        const std::string& key) {
    client::Settings settings = SettingsOf(first, last);
    settings.user = password.empty() ? "" : "u";
    settings.password = password;
    client::Connection user(std::move(settings));
    api_.ExpectOk(user.Prepare(api_.fiber(), client::DevicesOf(api_.environment())));
    for (;; api_.Sleep(Milliseconds(200))) {
      const edge::GrpcResult read = Call(api_.fiber(), user, "KV/Range", Strings(key));
      if (!client::IsOutage(read)) return read.message;
    }
  }

  void JudgeSwitch() {
    api_.Sleep(Seconds(20));  // for late requests to etcd, and for the short lease
    const auto keys = Insist<pb::RangeResponse>(source_, "KV/Range", AllKeysAt());
    const edge::GrpcResult late = Call(api_.fiber(), source_, "KV/Put", PutOf("late"));
    api_.Require(late.message == kv::kCorrupt.text || late.message == kv::kNoSpace.text,
                 "etcd is fenced, not: " + late.message);
    const int64_t last = keys.header().revision();
    api_.Require(last >= etcd_revision_, "etcd has its acknowledged writes");
    for (int64_t revision = last; revision > 0 && revision > last - 4; --revision) {
      const edge::GrpcResult then = Call(api_.fiber(), source_, "KV/Range", AllKeysAt(revision));
      if (!then.ok()) break;
      api_.Require(KeysOf(Insist<pb::RangeResponse>(standby_, "KV/Range", AllKeysAt(revision))) ==
                       KeysOf(Parse<pb::RangeResponse>(then.response)),
                   absl::StrCat("the standby has etcd's keys of revision ", revision, " of ", last,
                                has_lost_event_ ? ", despite a lost event" : "", "; compacted at ",
                                ReadState().compacted()));
    }
    for (const int64_t revision : standby_writes_)
      api_.Require(revision > last, "the standby takes no write before etcd's last");
    api_.Require(LongLeasesOf(standby_) == LongLeasesOf(source_), "the standby has etcd's leases");
    api_.Require(
        Insist<pb::LeaseTimeToLiveResponse>(standby_, "Lease/LeaseTimeToLive", Numbers(1)).ttl() <
            0,
        "a lease expires after the switch");
    for (const auto& [password, key] :
         {std::pair("", "k"), {"p", "k"}, {"new", "k"}, {"p", "x"}, {"new", "x"}}) {
      api_.Require(
          TryAsUser(sources_ + 1, nodes_, password, key) == TryAsUser(1, sources_, password, key),
          "the standby admits and refuses whom etcd does");
    }
    Insist(standby_, "KV/Put", PutOf("after"));
    marks::Reach({"standby.switched_from_etcd"});
  }

  void JudgeStop(const StandbyState& stopped) {
    api_.Require(has_lost_event_ || is_history_broken_,
                 "a standby stops only for a reason: " + stopped.problem());
    api_.Require(standby_writes_.empty(), "a standby takes no write without its promotion");
    Insist(source_, "KV/Put", PutOf("unfenced"));
    api_.Sleep(Seconds(30));
    Promote(/*is_forced=*/false);
    api_.Require(absl::IsFailedPrecondition(failure_), "a stopped standby refuses the switch");
    pb::RangeRequest stale = AllKeysAt();
    stale.set_serializable(true);
    Promote(/*is_forced=*/true);
    api_.Require(absl::IsFailedPrecondition(failure_), "--force is refused while etcd answers");
    for (size_t id = 1; id <= sources_; ++id) api_.host(id).Kill();
    api_.Sleep(Seconds(15));
    const auto kept = Insist<pb::RangeResponse>(standby_, "KV/Range", stale);
    api_.Expect(kept.header().revision(), stopped.revision());
    Promote(/*is_forced=*/true);
    api_.ExpectOk(failure_);
    const auto after = Insist<pb::RangeResponse>(standby_, "KV/Range", AllKeysAt());
    api_.Require(KeysOf(after) == KeysOf(kept), "a forced promotion keeps the keys");
    api_.Require(after.header().revision() > etcd_revision_ + 1,
                 "it uses none of etcd's revisions");
    marks::Reach({"standby.etcd_copy_forced"});
  }

  ApiScript& api_;
  const size_t sources_;  // the nodes up to this id play etcd; the others are the standby
  const size_t nodes_;
  const bool is_etcd_3_4_;
  const bool has_large_responses_;  // of watches, which then need fragments
  base::SequentialRandom random_;   // for the fibers beside the script
  client::Connection source_{SettingsOf(1, sources_)};
  client::Connection standby_{SettingsOf(sources_ + 1, nodes_)};

  size_t revision_memory_max_ = SIZE_MAX;
  uint64_t fault_percent_ = 0;  // of the calls and responses in the relay
  bool is_cut_off_ = false;
  bool is_restored_ = false;
  bool is_history_broken_ = false;
  bool loses_event_ = false;  // the next one, once
  bool has_lost_event_ = false;
  std::function<void()> on_alarm_;

  bool has_auth_ = false;
  int64_t etcd_revision_ = 0;               // the highest that etcd has acknowledged
  std::optional<int64_t> copied_revision_;  // that the standby has shown; nothing before it starts
  std::vector<int64_t> standby_writes_;     // their revisions
  absl::Status failure_;                    // of the last Promote
  std::optional<Relay> relay_;              // its fibers use all the above
};

}  // namespace

void RunEtcdSwitch(ServedCluster& cluster) { EtcdSwitch(cluster.api).Run(); }

}  // namespace lockstep::mixed
