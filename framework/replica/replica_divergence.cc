// A replica acts on the verdict of its DivergenceCheck.
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/replica/divergence_check.h"
#include "framework/replica/refusal_notice.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {
namespace {

constexpr Duration kHashRestartTimeout = Seconds(1);

const char* AdviceOn(const Divergence& divergence) {
  if (divergence.is_in_majority)
    return "a majority has confirmed this member's state; repair the other one";
  if (divergence.is_serving)
    return "no state is known to have a majority; this member still serves";
  return "this member has stopped serving; correct the program and repair the member";
}

}  // namespace

void Replica::CompareStates(Fiber& fiber) {
  if (check_ == nullptr || !replay_->refusal().ok()) return;
  if (dormancy_ == Dormancy::kDiscarded && divergence_) {
    check_->Forget();
    UpdateDivergence();
  }
  if (is_dormant()) return;
  check_->RunRound();
  UpdateDivergence();
  const std::string_view restart = check_->TakeWantedRestart();
  if (raft_->role() != raft::Role::kLeader) return;
  if (!IsServing()) {
    const NodeId target = check_->MajorityVoter();
    if (target != NodeId(0)) Step(Core().TransferLeadership(ids().ReplicaAt(target)));
  } else if (!restart.empty() && agreed_version() >= wire::kStateReportsVersion) {
    // After a failure, the next report asks for it again.
    ProposeAgreement(fiber, std::string(restart), fiber.now() + kHashRestartTimeout).IgnoreError();
  }
}

void Replica::ReceiveStateReport(NodeId from, const wire::StateReport& report) {
  if (is_dormant() || !replay_->refusal().ok()) return;
  if (const auto outcomes = ReadRefusalNotice(report)) return replay_->Learn(*outcomes, *raft_);
  if (check_ != nullptr) {
    check_->Receive(from, report);
    UpdateDivergence();
  } else if (report.wants_reply) {
    wire::StateReport without_hashes;
    without_hashes.group = group();
    peers_.SendFrame(from, std::move(without_hashes));
  }
}

void Replica::UpdateDivergence() {
  std::optional<Divergence> verdict = check_->Judge();
  replay_->SetVerdict(!verdict || verdict->is_serving, check_->confirmed(), check_->Upholds(),
                      check_->outvoted());
  if (verdict == divergence_) return;
  const bool was_serving = IsServing();
  divergence_ = std::move(verdict);
  if (divergence_) {
    environment_.trace.Emit(
        runtime::TraceLevel::kError, "replica.diverged",
        {{"group", group().value()},
         {"index", divergence_->index.value()},
         {"error", divergence_->message},
         {"advice", absl::StrCat(AdviceOn(*divergence_), " (docs/operations/divergence.md)")}});
    if (observer_ != nullptr) observer_->OnDivergenceAlarm(group(), divergence_->message);
  } else {
    environment_.trace.Emit(runtime::TraceLevel::kInfo, "replica.divergence_cleared",
                            {{"group", group().value()}});
  }
  if (was_serving == IsServing()) return;
  UpdatePriority();
  waiters_.role.WakeAll();
  for (const ReplicaId follower : std::exchange(withheld_snapshots_, {}))
    OnSnapshotWanted(follower);
}

// The message goes to any client, so it names no key.
absl::Status Replica::CheckServing() const {
  if (!divergence_ || divergence_->is_serving) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("the state of this member has diverged (index ",
                                             divergence_->index.value(), "); use another member"));
}

}  // namespace lockstep::replica
