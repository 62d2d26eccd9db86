// A cluster under load is switched to its standby, while members crash, the target fails and a
// second operator cancels. The standby runs on simulated disks, as `serve --standby-of` does.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/scheduler.h"
#include "framework/backups/standby/promotion.h"
#include "framework/base/marks.h"
#include "framework/edge/http/http_client.h"
#include "framework/health/standby_report.h"
#include "framework/node/directory/identity.h"
#include "framework/node/node.h"
#include "kv/cluster/backup.h"
#include "server/standby/standby_member.h"
#include "sim/backups/backup_bucket.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

constexpr uint64_t kSwitchStandby = 77;
constexpr Duration kSwitchPause = Milliseconds(200);
constexpr Duration kSwitchPatience = Seconds(120);

// The standby's hosts share it, because they end after the script.
class StandbySwitch final : public std::enable_shared_from_this<StandbySwitch> {
 public:
  explicit StandbySwitch(ApiScript& api)
      : api_(api),
        primaries_(api.OneOf<size_t>({1, 3, 3})),
        nodes_(primaries_ + api.OneOf<size_t>({1, 3})),
        random_(api.Below(SIZE_MAX)) {
    if (api.Chance(50)) key_.emplace(std::string(crypto::kKeyBytes, 'k'));
    backups::SchedulerOptions options;
    options.key = key_;
    options.targets[backups::kDefaultTarget] = "bucket/";
    options.schedules["all"] = absl::StrCat("every=", api.OneOf({"5s", "8000h"}),
                                            ":keep=", api.OneOf({2, 100}), ":archive=on");
    options.open = [bucket = bucket_](Fiber&, runtime::Environment&, const std::string&) {
      return absl::StatusOr<std::unique_ptr<backups::Target>>(bucket->Connect(0));
    };
    api.configure = [options](replica::NodeOptions& node, kv::KvNodeOptions kv) {
      node.backup.scheduler = std::make_shared<backups::Scheduler>(options);
      system::Configure(node, std::move(kv));
    };
  }

  void Run() {
    api_.Start(primaries_);
    api_.Put("first");
    fiber::Scope load(api_.environment().scheduler);
    for (size_t id = 1; id <= nodes_; ++id)
      load.Spawn("switch.client", [this, id](Fiber& fiber) { RunClient(fiber, id); });
    for (size_t id = primaries_ + 1; id <= nodes_; ++id) {
      api_.Sleep(Milliseconds(api_.Between(0, 4000)));
      BootStandby(id);
    }
    AwaitCurrent();
    fiber::Scope restarts(api_.environment().scheduler);
    const bool is_forced = api_.Chance(35);
    if (is_forced && api_.Chance(50)) LosePrimary();
    {
      fiber::Scope faults(api_.environment().scheduler);
      bucket_->fault_percent = api_.OneOf<uint64_t>({0, 0, 2, 10});
      if (api_.Chance(70))
        faults.Spawn("switch.faults", [&](Fiber& fiber) { Disturb(fiber, restarts); });
      if (api_.Chance(50)) faults.Spawn("switch.cancel", [this](Fiber& fiber) { Cancel(fiber); });
      api_.Sleep(Milliseconds(api_.Between(0, 3000)));
      // That member still reaches the target, and its client's write is open until the link is
      // back.
      if (primaries_ == 3 && !is_forced && api_.Chance(30)) {
        api_.Isolate(static_cast<size_t>(api_.Between(1, 3)));
        api_.Sleep(Milliseconds(500));
      }
      Operate(is_forced, /*may_give_up=*/true);
      api_.Sleep(Milliseconds(api_.Between(0, 2000)));
    }
    bucket_->fault_percent = 0;
    api_.network().RestoreAll();
    if (!cut_ && !is_primary_lost_ && CancelAndResume()) AwaitCurrent();
    for (const MonoTime end = Now() + kSwitchPatience; !cut_; api_.Sleep(kSwitchPause)) {
      api_.Require(Now() < end, "a switch without faults ends: " + failure_.ToString());
      Operate(is_forced, /*may_give_up=*/false);
    }
    Judge();
  }

 private:
  struct Write final {
    int64_t revision = 0;
    MonoTime acknowledged;
    bool is_of_standby = false;
  };

  MonoTime Now() { return api_.fiber().now(); }
  bool IsStandby(size_t id) const { return id > primaries_; }
  static runtime::Address AddressOf(size_t id) { return absl::StrCat("n", id, ":2379"); }

  replica::NodeOptions StandbyOptions(size_t id) {
    replica::NodeOptions options;
    options.cluster = ClusterId(kSwitchStandby);
    for (size_t member = primaries_ + 1; member <= nodes_; ++member)
      options.members[NodeId(member)] = {absl::StrCat("n", member, ":2380")};
    options.name = absl::StrCat("n", id);
    options.client_listen = {AddressOf(id)};
    options.tick = Milliseconds(50);
    options.raft.heartbeat_ticks = 2;
    options.raft.election_ticks = 20;
    options.log.segment_bytes = size_t{256} * 1024;
    options.open_store = sim::OpenSimulatedRocks(api_.host(id));
    options.store_name = "db";
    system::Configure(options, kv::Prepare(options, api_.settings, replica::NodeConfig()));
    return options;
  }

  // As ServeWith does.
  void BootStandby(size_t id) {
    const auto shared = std::make_shared<replica::NodeShared>(1);
    api_.host(id).Boot([this, kept = shared_from_this(), id, shared](
                           Fiber& fiber, runtime::Environment& devices) {
      const auto identity = [&] {
        return replica::ReadIdentity(fiber, devices.disk, replica::ShardPath(ShardId(0)));
      };
      absl::Status status;
      if (!identity().ok()) {
        status = server::RunUntilPromoted(fiber, devices,
                                          {[this, id] { return StandbyOptions(id); },
                                           [this](Fiber&) { return bucket_->Connect(0); }, key_});
      }
      if (const auto promoted = identity(); status.ok() && promoted.ok()) {
        replica::NodeOptions options = StandbyOptions(id);
        options.cluster = promoted->cluster;
        fiber::Event never;
        status = replica::RunNode(fiber, devices, options, *shared, never);
      }
      if (api_.host(id).running()) ended_.Update(absl::InternalError(status.ToString()));
    });
  }

  void LosePrimary() {
    for (size_t id = 1; id <= primaries_; ++id) api_.host(id).Kill();
    is_primary_lost_ = true;
    AwaitCurrent();
  }

  // Without a primary, it waits until the members have noticed that.
  void AwaitCurrent() {
    const MonoTime end = Now() + kSwitchPatience;
    for (size_t id = primaries_ + 1; id <= nodes_; api_.Sleep(kSwitchPause)) {
      api_.ExpectOk(ended_);
      api_.Require(Now() < end, "the standby becomes current");
      edge::HttpClient http(api_.environment().network, AddressOf(id));
      const auto page =
          http.Send(api_.fiber(), {"GET", health::kStandbyPath, {}, ""}, Now() + Seconds(1));
      if (!page.ok()) continue;
      const health::StandbyReport report = api_.ValueOf(health::StandbyReport::Parse(page->body));
      history_ = report.history;
      id += report.has_archive && report.is_current != is_primary_lost_ ? 1 : 0;
    }
  }

  // Puts new keys, and reads one that any node has acknowledged.
  [[noreturn]] void RunClient(Fiber& fiber, size_t id) {
    edge::GrpcChannel channel(api_.environment().scheduler, api_.environment().network,
                              AddressOf(id), {});
    const auto call = [&](const char* method, const Message& request) {
      return channel.Call(fiber, absl::StrCat("/etcdserverpb.KV/", method),
                          request.SerializeAsString(), {fiber.now() + Seconds(8)});
    };
    for (uint64_t number = 0;;
         fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(400))))) {
      const std::string key = absl::StrCat("w", id, "-", number++);
      if (const edge::GrpcResult put = call("Put", PutOf(key)); put.ok()) {
        writes_[key] = {Parse<pb::PutResponse>(put.response).header().revision(), fiber.now(),
                        IsStandby(id)};
        newest_ = key;
      }
      if (newest_.empty()) continue;
      pb::RangeRequest read = RangeOf(newest_, "");
      read.set_serializable(random_.Below(2) == 0);
      const edge::GrpcResult answer = call("Range", read);
      if (!answer.ok()) continue;
      const auto found = Parse<pb::RangeResponse>(answer.response).kvs();
      marks::Sometimes(IsStandby(id) && !cut_, {"standby.stale_read"});
      if (found.empty() && !read.serializable()) missed_ = read.key();
      api_.Require(found.empty() || found[0].mod_revision() == writes_.at(read.key()).revision,
                   "a read has the revision of the write");
    }
  }

  [[noreturn]] void Disturb(Fiber& fiber, fiber::Scope& restarts) {
    for (;;) {
      fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(2500))));
      const size_t id = 1 + random_.Below(nodes_);
      const uint64_t kind = random_.Below(4);
      if (is_primary_lost_ && !IsStandby(id)) continue;
      if (kind == 0) {
        api_.host(id).Pause(Milliseconds(static_cast<int64_t>(1 + random_.Below(3000))));
      } else if (kind == 1 && !IsStandby(id) && primaries_ == 3) {
        api_.network().RestoreAll();
        api_.Isolate(id);
      } else if (kind == 2) {
        api_.network().RestoreAll();
      } else if (api_.host(id).running()) {
        api_.host(id).PowerLoss();
        restarts.Spawn("switch.restart", [this, id](Fiber& own) {
          own.SleepFor(Milliseconds(static_cast<int64_t>(10 + random_.Below(1000))));
          IsStandby(id) ? BootStandby(id) : api_.Boot(id);
        });
      }
    }
  }

  void Cancel(Fiber& fiber) {
    // The two commands can only contest each other within a few calls of the target.
    const bool meets_decision = random_.Below(3) > 0;
    if (meets_decision) is_deciding_.Wait(fiber);
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(meets_decision ? 20 : 5000))));
    backups::CancelSwitches(fiber, *bucket_->Connect(0), key_, api_.environment().random)
        .IgnoreError();
  }

  // As `lockstep standby promote` does. With `may_give_up`, it may be killed between two steps.
  void Operate(bool is_forced, bool may_give_up) {
    const auto target = bucket_->Connect(0);
    backups::Switch handover(*target, key_, api_.environment().random, history_);
    const absl::StatusOr<backups::SwitchId> id = handover.Request(api_.fiber(), kSwitchStandby);
    failure_ = id.status();
    if (!id.ok() || (may_give_up && api_.Chance(10))) return;
    const absl::StatusOr<backups::Cut> end =
        is_forced ? handover.ReadEnd(api_.fiber())
                  : handover.AwaitEnd(api_.fiber(), *id, Now() + Seconds(api_.Between(1, 30)));
    failure_ = end.status();
    if (!end.ok() || (may_give_up && api_.Chance(10))) return;
    is_deciding_.Set();
    api_.Sleep(Milliseconds(api_.Between(0, 150)));
    const absl::StatusOr<backups::Cut> promoted = handover.Promote(api_.fiber(), *id, *end);
    failure_ = promoted.status();
    if (promoted.ok()) cut_ = *promoted;
  }

  void AwaitWrite(bool is_of_standby, const std::string& rule) {
    const MonoTime since = Now();
    while (newest_.empty() || writes_.at(newest_).acknowledged <= since ||
           writes_.at(newest_).is_of_standby != is_of_standby) {
      api_.ExpectOk(ended_);
      api_.Require(Now() < since + kSwitchPatience, rule);
      api_.Sleep(Milliseconds(20));
    }
  }

  // False: the switch is decided, and the operator has to finish it.
  bool CancelAndResume() {
    const absl::Status cancelled = backups::CancelSwitches(api_.fiber(), *bucket_->Connect(0), key_,
                                                           api_.environment().random);
    if (absl::IsFailedPrecondition(cancelled)) return false;
    api_.Require(cancelled.ok() || absl::IsNotFound(cancelled), cancelled.ToString());
    AwaitWrite(/*is_of_standby=*/false, "the primary serves again after a cancellation");
    api_.Require(std::ranges::none_of(writes_ | std::views::values, &Write::is_of_standby),
                 "a standby takes no write without its promotion");
    marks::Reach({"standby.switch_cancelled"});
    return true;
  }

  void Judge() {
    const MonoTime healed = Now();
    // Its members come back one by one, and must see the promotion before they serve.
    for (size_t id = 1; is_primary_lost_ && id <= primaries_; ++id) {
      api_.Boot(id);
      api_.Sleep(Milliseconds(api_.OneOf({0, 100, 5000})));
      marks::Reach({"standby.lost_primary_returns"});
    }
    AwaitWrite(/*is_of_standby=*/true, "the standby serves after its promotion");
    api_.Sleep(Seconds(15));
    const std::map<std::string, Write> writes = writes_;
    for (size_t id = primaries_ + 1; id <= nodes_; ++id) {
      const edge::GrpcResult answer =
          api_.Channel(id).Call(api_.fiber(), "/etcdserverpb.KV/Range",
                                AllKeysAt().SerializeAsString(), {Now() + Seconds(20)});
      api_.Require(answer.ok(), "each promoted member serves: " + answer.message);
      std::map<std::string, int64_t> revisions;
      for (const auto& one : Parse<pb::RangeResponse>(answer.response).kvs()) {
        api_.Require(one.version() == 1, "each write is applied once");
        revisions[one.key()] = one.mod_revision();
      }
      for (const auto& [key, write] : writes) {
        const bool may_be_lost = !cut_->is_lossless && !write.is_of_standby;
        api_.Require(revisions[key] == write.revision || (may_be_lost && revisions[key] == 0),
                     "the standby has the acknowledged write " + key);
        api_.Require(
            write.is_of_standby || write.acknowledged < healed + Seconds(is_primary_lost_ ? 0 : 12),
            "the old primary stops serving");
      }
    }
    api_.Require(missed_.empty() || !cut_->is_lossless, "a linearizable read sees " + missed_);
    api_.Require(bucket_->violation.empty(), bucket_->violation);
    marks::Sometimes(cut_->is_lossless, {"standby.switched_without_loss"});
  }

  ApiScript& api_;
  const size_t primaries_;  // the nodes up to this id; the others are the standby
  const size_t nodes_;
  base::SequentialRandom random_;  // for the fibers beside the script
  const std::shared_ptr<sim::BackupBucket> bucket_ = std::make_shared<sim::BackupBucket>(
      sim::BackupBucket{.random = base::SequentialRandom(random_.Below(UINT64_MAX))});
  backups::Key key_;
  uint64_t history_ = 0;
  bool is_primary_lost_ = false;
  fiber::Event is_deciding_;         // an operator is about to promote the standby
  std::optional<backups::Cut> cut_;  // of the promotion
  absl::Status failure_;             // of the last Operate
  absl::Status ended_;               // why a member of the standby has ended by itself
  std::map<std::string, Write> writes_;
  std::string newest_;
  std::string missed_;  // an acknowledged key that a later linearizable read lacked
};

}  // namespace

void RunStandbySwitch(ServedCluster& cluster) {
  std::make_shared<StandbySwitch>(cluster.api)->Run();
}

}  // namespace lockstep::mixed
