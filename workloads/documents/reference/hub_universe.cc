// HubModelRun of workloads/documents/runs.h.
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/share/guest_store.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/reference/hub_caller.h"
#include "workloads/documents/reference/read_checks.h"
#include "workloads/documents/reference/write_checks.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/share_process.h"

namespace lockstep::docs::reference {
namespace {

constexpr uint64_t kHubTurns = 60;

// Invariant: between turns, the hub has what the model has.
class SyncingDevice final {
 public:
  SyncingDevice(sim::SimNode& node, runtime::Environment& environment)
      : environment_(environment), machine_{node} {}

  absl::Status Start(Fiber& fiber) {
    RETURN_IF_ERROR(hub_.LogIn(fiber));
    bool is_tls = false;
    ASSIGN_OR_RETURN(target_.addresses,
                     ParseHubUrls({"http://n1:2379", "http://n2:2379"}, "hub", &is_tls));
    target_.token = hub_.token();
    target_.scope.tenant = HubCaller::kTenant;
    target_.scope.space = HubCaller::kSpace;
    return Wipe(fiber);
  }

  absl::Status TakeTurn(Fiber& fiber, Generator& draw) {
    target_.speaks_json = draw.OneIn(2);
    Operation write = draw.DrawWrite();
    write.options.expires_at_ms = 0;  // the hub's clock runs
    const int32_t choice = draw.Below(30);
    if (choice < 10) return hub_.Write(fiber, write);
    if (choice < 13) return WriteAndSync(fiber, draw, write);
    if (choice < 15)
      return WriteAndSync(
          fiber, draw, *SetPolicyOp(write.collection, {.schema = draw.DrawPolicy(false).schema}));
    if (choice < 17) return FollowLive(fiber, draw, write);
    if (choice < 18) return Wipe(fiber);
    if (choice < 19) return MakeConflict(fiber);
    if (choice < 20) return hub_.CheckPast(fiber, draw);
    if (choice < 21) return hub_.CheckFilteredToken(fiber, draw);
    if (choice < 22) return hub_.CheckGeneratedIds(fiber);
    if (choice < 23) return hub_.CheckBadRequests(fiber, draw);
    if (choice < 24) return hub_.CheckMonitoring(fiber);
    return hub_.CheckFind(fiber, draw, draw.DrawFilter());
  }

 private:
  std::unique_ptr<SharingProgram> NewProgram() {
    share::ShareOptions options;
    options.store.log_segment_bytes = uint64_t{64} << 10;
    return std::make_unique<SharingProgram>(machine_, environment_, options);
  }

  absl::Status Compare(Fiber& fiber) {
    ASSIGN_OR_RETURN(const ReadStateRef state, host_->store.Newest(fiber));
    return CompareState(fiber, state, model_, 0);
  }

  absl::Status Sync(Fiber& fiber) {
    ASSIGN_OR_RETURN(const SyncReport report,
                     guest_->store.Ask(fiber, share::RunDecidedSync{target_}));
    RETURN_IF_ERROR(
        Expect(report.state.queued == 0 && report.rejected == 0 && report.not_synced.empty(),
               "a sync leaves something behind"));
    return Compare(fiber);
  }

  absl::Status Wipe(Fiber& fiber) {
    guest_.reset();
    host_.reset();
    for (const char* directory : {"rows", "docs"})
      RETURN_IF_ERROR(environment_.disk.RemoveDirectory(fiber, directory));
    host_ = NewProgram();
    guest_ = NewProgram();
    RETURN_IF_ERROR(host_->store.Join(fiber));
    return Sync(fiber);
  }

  absl::Status WriteAndSync(Fiber& fiber, Generator& draw, const Operation& write) {
    RETURN_IF_ERROR(Sync(fiber));
    share::GuestStore store(environment_, guest_->store);
    RETURN_IF_ERROR(store.Refresh(fiber));
    const Request request{{write}, write.many ? std::optional(BatchMode::kAtomic) : std::nullopt};
    const Prediction prediction = model_.Apply(request, 0);
    const Sequence before = store.state()->state.sequence;
    RETURN_IF_ERROR(CheckResult(SendDirectly(fiber, store, request), prediction));
    RETURN_IF_ERROR(CheckEvents(fiber, store, before, {}, prediction));
    RETURN_IF_ERROR(Sync(fiber));
    return hub_.CheckFind(fiber, draw, {});
  }

  // The guest's live sync must go on after a single sync, and after the death of the host.
  absl::Status FollowLive(Fiber& fiber, Generator& draw, const Operation& write) {
    share::SharedStore& follower = guest_->store;
    RETURN_IF_ERROR(follower.StartSync(fiber, target_));
    fiber.SleepFor(Milliseconds(draw.Below(20)));
    if (draw.OneIn(2)) RETURN_IF_ERROR(Sync(fiber));
    if (draw.OneIn(2)) host_ = std::exchange(guest_, NewProgram());
    RETURN_IF_ERROR(hub_.Write(fiber, write));
    for (const MonoTime deadline = fiber.now() + Seconds(10);; fiber.SleepFor(Milliseconds(50))) {
      ASSIGN_OR_RETURN(const SyncReport report, follower.Ask(fiber, share::GetSyncReport{}));
      ASSIGN_OR_RETURN(const std::string metrics, follower.Ask(fiber, share::GetMetrics{}));
      const absl::Status same = Compare(fiber);
      if (same.ok() && report.is_running &&
          absl::StrContains(metrics, "\ndocs_sync_requests_total "))
        break;
      RETURN_IF_ERROR(
          Expect(fiber.now() < deadline, "a live sync does not catch up: " + same.ToString()));
    }
    return Expect(follower.StopSync(), "a live sync has ended by itself");
  }

  absl::Status MakeConflict(Fiber& fiber) {
    constexpr char kContested[] = "contested";
    const Document by_id{{"_id", 0}};
    RETURN_IF_ERROR(Sync(fiber));
    const Operation local = ReplaceOp(kContested, by_id, {{"by", "store"}}, {.upsert = true});
    RETURN_IF_ERROR(guest_->store.Write(fiber, {local}, std::nullopt, Durability::kSync).status());
    RETURN_IF_ERROR(hub_.Call(fiber, hub_.token(), "/v1/put",
                              {{"coll", kContested}, {"doc", Json("{'_id': 0, 'by': 'hub'}")}})
                        .status());
    for (const bool is_resolved : {false, true}) {
      if (is_resolved) RETURN_IF_ERROR(hub_.ResolveConflict(fiber, kContested, by_id));
      RETURN_IF_ERROR(Sync(fiber));
      ASSIGN_OR_RETURN(const auto found, Collection(*host_->store.hosted(), kContested)
                                             .FindOne(fiber, by_id, {.with_meta = true}));
      ASSIGN_OR_RETURN(const std::string metrics, guest_->store.Ask(fiber, share::GetMetrics{}));
      RETURN_IF_ERROR(
          Expect(found && found->document.Find("_conflicts").has_value() != is_resolved &&
                     absl::StrContains(metrics, is_resolved ? "\ndocs_sync_conflicts 0\n"
                                                            : "\ndocs_sync_conflicts 1\n"),
                 "wrong conflicts in the store"));
    }
    return absl::OkStatus();
  }

  runtime::Environment& environment_;
  SharedMachine machine_;
  StoreModel model_;
  HubCaller hub_{environment_.network, model_};
  SyncTarget target_;
  std::unique_ptr<SharingProgram> host_;
  std::unique_ptr<SharingProgram> guest_;
};

}  // namespace

sim::RunOptions HubModelRun() {
  return sim::Directed("hub model", sim::WithSmallLimits(sim::CalmProfile()),
                       [](sim::Stage& stage) {
                         StartPlainHub(stage);
                         sim::SimNode& node = stage.AddHost({NodeId(101), "device"});
                         stage.Boot(node, [&](Fiber& fiber, runtime::Environment& environment) {
                           SyncingDevice device(node, environment);
                           absl::Status status = device.Start(fiber);
                           for (uint64_t turn = 1; status.ok() && turn <= kHubTurns; ++turn) {
                             Generator draw(sim::KeyOf(stage.seed(), turn), 0);
                             if (stage.TakesTurn(0)) status = device.TakeTurn(fiber, draw);
                           }
                           return status;
                         });
                         stage.Await(Seconds(300), "a call hangs", [&] { return !node.running(); });
                       });
}

}  // namespace lockstep::docs::reference
