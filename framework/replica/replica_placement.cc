// A replica follows its group's placement, and goes dormant outside it (placement.h).
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {
namespace {

constexpr Duration kDormantRewritePause = Seconds(5);

}  // namespace

void Replica::SetPlacement(Placement placement) {
  if (placement.version <= reconfiguration_.placement().version) return;
  const bool is_dormant = !placement.Includes(environment_.node);
  reconfiguration_.SetPlacement(std::move(placement));
  WakeUp();
  if (is_dormant == this->is_dormant()) return;
  dormancy_ = is_dormant ? Dormancy::kUnconfirmed : Dormancy::kNone;
  Step(is_dormant ? Core().Withdraw() : Core().Wake());
  peers_.OnConfigurationChanged(group());
}

bool Replica::IsPlaced(uint64_t version) const {
  return placement().version == version && reconfiguration_.IsDone(*raft_);
}

// A placement may be stale, after a restart for example. One that is still the newest after this
// replica fell silent proves that no leader relies on its state.
absl::Status Replica::ConfirmPlacement(Fiber& fiber, MonoTime deadline) {
  if (!options_.newest_placement) return absl::OkStatus();
  const uint64_t version = placement().version;
  ASSIGN_OR_RETURN(Placement newest, options_.newest_placement(fiber, deadline));
  SetPlacement(std::move(newest));
  if (dormancy_ == Dormancy::kUnconfirmed && placement().version == version) {
    dormancy_ = Dormancy::kConfirmed;
  }
  return absl::OkStatus();
}

absl::Status Replica::DiscardStateIfDue(Fiber& fiber) {
  if (dormancy_ == Dormancy::kUnconfirmed) waiters_.change_wanted.WakeOne();
  if (dormancy_ != Dormancy::kConfirmed || !raft_->has_applied_all_handed()) {
    return absl::OkStatus();
  }
  dormancy_ = Dormancy::kDiscarded;
  const raft::SnapshotMeta applied = applier_->applied();
  if (applied.index > raft::Index(0)) {
    raft_->ForgetState(applied);
    log_.Compact(group(), applied);
    applier_->Discard();
    if (observer_ != nullptr) observer_->OnDiscarded(group(), *raft_);
    environment_.trace.Emit(runtime::TraceLevel::kInfo, "replica.discarded",
                            {{"group", group().value()}, {"index", applied.index.value()}});
  }
  log_.KeepFor(group(), std::nullopt);
  return snapshots_.RemoveUpTo(fiber, group(), applied.index);
}

void Replica::RewriteDormantLog() {
  const MonoTime now = environment_.scheduler.now();
  if (dormancy_ != Dormancy::kDiscarded || now < next_rewrite_) return;
  if (raft_->last_index() == raft_->snapshot().index) return;
  next_rewrite_ = now + kDormantRewritePause;
  if (auto whole = effects_->WholeLog()) log_.Append(group(), *std::move(whole));
}

}  // namespace lockstep::replica
