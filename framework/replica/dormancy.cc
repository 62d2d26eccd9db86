#include "framework/replica/dormancy.h"

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/status_macros.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/entry_hold.h"

namespace lockstep::replica {
namespace {

constexpr Duration kDormantRewritePause = Seconds(5);

}  // namespace

void Dormancy::SetPlacement(Placement placement) {
  if (placement.version <= replica_.placement().version) return;
  const bool is_dormant = !placement.Includes(replica_.environment_.node);
  replica_.reconfiguration_.SetPlacement(std::move(placement));
  replica_.WakeUp();
  if (is_dormant == this->is_dormant()) return;
  stage_ = is_dormant ? Stage::kUnconfirmed : Stage::kNone;
  replica_.Step(is_dormant ? replica_.Core().Withdraw() : replica_.Core().Wake());
  replica_.peers_.OnConfigurationChanged(replica_.group());
}

// A placement may be stale, after a restart for example. One that is still the newest after this
// replica fell silent proves that no leader relies on its state.
absl::Status Dormancy::ConfirmPlacement(Fiber& fiber, MonoTime deadline) {
  if (!replica_.options_.newest_placement) return absl::OkStatus();
  const uint64_t version = replica_.placement().version;
  ASSIGN_OR_RETURN(Placement newest, replica_.options_.newest_placement(fiber, deadline));
  SetPlacement(std::move(newest));
  if (stage_ == Stage::kUnconfirmed && replica_.placement().version == version) {
    stage_ = Stage::kConfirmed;
  }
  return absl::OkStatus();
}

absl::Status Dormancy::DiscardStateIfDue(Fiber& fiber) {
  if (stage_ == Stage::kUnconfirmed) replica_.waiters_.change_wanted.WakeOne();
  if (stage_ != Stage::kConfirmed || !replica_.raft_->has_applied_all_handed()) {
    return absl::OkStatus();
  }
  stage_ = Stage::kDiscarded;
  // A state that was given up has no applied index, but it has rows.
  const raft::SnapshotMeta applied = replica_.alarm_->keeps_malformed_rows()
                                         ? replica_.raft_->snapshot()
                                         : replica_.applier_->applied();
  if (applied.index > raft::Index(0)) {
    replica_.raft_->ForgetState(applied);
    replica_.log_.Compact(replica_.group(), applied);
    replica_.applier_->Discard();
    replica_.alarm_->OnStateDiscarded();
    if (replica_.observer_ != nullptr)
      replica_.observer_->OnDiscarded(replica_.group(), *replica_.raft_);
    replica_.environment_.trace.Emit(
        runtime::TraceLevel::kInfo, "replica.discarded",
        {{"group", replica_.group().value()}, {"index", applied.index.value()}});
  }
  replica_.log_.KeepFor(replica_.group(), std::nullopt);
  // A snapshot that was arriving is newer than the state, and nothing will install it.
  ++snapshot_removals_;
  const absl::Cleanup end = [this] { --snapshot_removals_; };
  return replica_.snapshots_.RemoveUpTo(fiber, replica_.group(), raft::Index(UINT64_MAX));
}

void Dormancy::RewriteDormantLog() {
  const MonoTime now = replica_.environment_.scheduler.now();
  // The entries of these are not applied, and would pin the shard's oldest segment.
  const bool is_frozen = stage_ == Stage::kDiscarded || replica_.alarm_->has_conflict() ||
                         replica_.hold_->held().has_value();
  if (!is_frozen || now < next_rewrite_) return;
  if (replica_.raft_->last_index() == replica_.raft_->snapshot().index) return;
  next_rewrite_ = now + kDormantRewritePause;
  if (auto whole = replica_.effects_->WholeLog())
    replica_.log_.Append(replica_.group(), *std::move(whole));
}

}  // namespace lockstep::replica
