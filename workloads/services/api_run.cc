// ServiceApiRun of runs.h.
#include "workloads/services/api_backups.h"
#include "workloads/services/api_operator.h"
#include "workloads/services/local_group_check.h"
#include "workloads/services/runs.h"

namespace lockstep::services {
namespace {

class ApiRun final {
 public:
  explicit ApiRun(sim::Stage& stage) : cluster_(stage) {}

  void Run() {
    for (ApiCluster::Member& member : cluster_.members) member.Start(cluster_.stage);
    cluster_.stage.Boot(cluster_.desk, [this](Fiber& fiber, runtime::Environment& environment) {
      RETURN_IF_ERROR(CheckLocalGroup(fiber, environment, cluster_.stage.seed()));
      return Direct(fiber);
    });
    cluster_.stage.Await(Seconds(300), "a step hangs", [this] { return !cluster_.desk.running(); });
  }

 private:
  absl::Status Direct(Fiber& fiber) {
    for (const ApiCluster::Member& member : cluster_.members) {
      for (const char* book : {"a", "b", "c", "d"}) {
        const NoteCall call{
            .method = kNext.name, .note = MakeNote(book, 0), .address = member.address()};
        RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] { return calls_.Check(fiber, call); }));
      }
    }
    RETURN_IF_ERROR(calls_.Check(fiber, calls_.Routed({kRevoke.name, MakeNote("", 0, "nobody")})));
    // A step costs three members about three times as much.
    for (int left = cluster_.size == 1 ? 50 : 20; left > 0; --left) {
      if (TakesTurn()) RETURN_IF_ERROR(Step(fiber));
    }
    if (TakesTurn() && cluster_.dice.OneIn(2)) RETURN_IF_ERROR(BackUpAndRestore(fiber, cluster_));
    if (!TakesTurn()) return absl::OkStatus();
    if (cluster_.size == 1)
      return cluster_.dice.OneIn(3) ? calls_.StallSubscriber(fiber) : admin_.MisuseTable(fiber);
    const Slots& slots = cluster_.settings.slots;
    return slots.count == 2 && slots.replicas == 1 ? RestoreMixedBackups(fiber, cluster_, admin_)
                                                   : IsolateMember(fiber, cluster_, calls_, admin_);
  }

  bool TakesTurn() {
    cluster_.dice = Dice(sim::KeyOf(cluster_.stage.seed(), cluster_.stage.turns()));
    return cluster_.stage.TakesTurn(0);
  }

  absl::Status Step(Fiber& fiber) {
    Dice& dice = cluster_.dice;
    if (dice.OneIn(2))
      return dice.OneIn(4) ? calls_.RepeatCommand(fiber) : calls_.CallAnyRpc(fiber);
    if (dice.OneIn(4)) {
      return (
          admin_.*
          dice.Pick({&ApiOperator::ListRows, &ApiOperator::AskRoutes, &ApiOperator::LabelMember,
                     &ApiOperator::MakeMistake, &ApiOperator::MakeMistake, &ApiOperator::BreakTimer,
                     &ApiOperator::Upgrade, &ApiOperator::SendMail, &ApiOperator::SendMail,
                     &ApiOperator::AskWithFailingCalls, &ApiOperator::AskWithFailingCalls}))(fiber);
    }
    return (
        calls_.*
        dice.Pick({&ApiCalls::WaitForNote, &ApiCalls::FollowBook, &ApiCalls::SendMalformed,
                   &ApiCalls::SendMalformed, &ApiCalls::SendInvalidCall, &ApiCalls::SendFromPage,
                   &ApiCalls::ExceedSize, &ApiCalls::MeetFaultyHandler, &ApiCalls::Reflect,
                   &ApiCalls::ExceedRate, &ApiCalls::ExceedQuota, &ApiCalls::ReadAuditLog}))(fiber);
  }

  ApiCluster cluster_;
  ApiCalls calls_{cluster_};
  ApiOperator admin_{cluster_, calls_};
};

}  // namespace

sim::RunOptions ServiceApiRun(uint64_t seed) {
  sim::FaultProfile profile = sim::CalmProfile();
  sim::FaultProfile all = sim::DefaultProfile();
  for (const char* name : {"partial_write_ppm", "partial_read_ppm", "fiber_shuffle", "tie_shuffle"})
    *sim::KnobNamed(profile, name) = *sim::KnobNamed(all, name);
  profile.link_delay_ns = {.on_ppm = sim::kMillion, .low = 50'000, .high = 3'000'000};
  if (base::KeyedDraw(seed, "service_api.repairs", 0, 0) % 6 == 0)
    return sim::Directed("repair model", profile, DirectRepairs);
  const uint64_t trouble = base::KeyedDraw(seed, "service_api.troubles", 0, 0) % 16;
  if (trouble < 5)
    return sim::Directed("service model", profile,
                         trouble == 0 ? DirectDeliveries : DirectTroubles);
  const uint64_t kind = base::KeyedDraw(seed, "service_api.kind", 0, 0) % 16;
  if (kind >= 11 && base::KeyedDraw(seed, "service_api.redeploys", 0, 0) % 3 == 0) {
    profile.unsynced_lost_percent = {.on_ppm = sim::kMillion, .low = 50, .high = 100};
    return sim::Directed("repair model", profile, DirectRedeploys);
  }
  if (kind >= 13) return sim::Directed("crash model", profile, DirectCrashes);
  if (kind < 4)
    return sim::Directed("service model", profile, kind == 0 ? DirectPlainService : DirectDuties);
  if (kind < 7) return sim::Directed("service model", profile, DirectUpgrade);
  if (kind == 12) return sim::Directed("service model", profile, DirectChangedRestarts);
  return sim::DirectedBy<ApiRun>("service model", profile);
}

}  // namespace lockstep::services
