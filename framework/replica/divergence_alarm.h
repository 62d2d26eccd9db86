// DivergenceAlarm: stops a replica from serving, on the verdict of the DivergenceCheck, when a
// leader contradicts its committed entries, or when its rows are malformed.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_ALARM_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_ALARM_H_

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "framework/raft/conflict.h"
#include "framework/replica/build_check.h"
#include "framework/replica/divergence_check.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// Why a replica with an intact store waits for a snapshot.
struct MalformedRows final {
  std::string cause;
  NodeId sender;             // of the rejected snapshot; 0: Apply has met the row
  bool is_malformed = true;  // false: the replica only cannot follow the others (NeedsOtherState)
};

// Owned by the Replica.
class DivergenceAlarm final {
 public:
  // `journal` may be null.
  DivergenceAlarm(Replica& replica, ReplayCheck& replay, OutcomeJournal* journal);

  static DivergenceAlarm& Of(Replica& replica) { return *replica.alarm_; }

  // Takes over what earlier processes knew of conflicts. REQUIRES: the replica has its core.
  void RecallConflicts();
  // False if the message must not reach the core (framework/raft/conflict.h, well_formed.h).
  bool Admits(const raft::Message& message, std::span<const raft::EntryId> covered = {});
  // The replica then takes no part in Raft, so that neither side overwrites the other.
  bool has_conflict() const { return divergence_ && divergence_->is_conflict; }

  // Begins to compare hashes. `confirmed`: what the previous process knew.
  void Arm(HashHistory& history, raft::Index confirmed);
  // Null: no hashes are compared.
  DivergenceCheck* check() const { return check_.get(); }

  BuildCheck& builds() { return builds_; }

  // See Replica.
  void CompareStates(Fiber& fiber);
  void ReceiveStateReport(NodeId from, const wire::StateReport& report);
  const std::optional<Divergence>& divergence() const {
    // Conflicting logs make the states differ too, and the conflict is the cause to report.
    const bool is_right = !divergence_ || (divergence_->is_in_majority && divergence_->is_serving);
    return is_right && peer_conflict_ ? peer_conflict_ : divergence_;
  }

  bool IsServing() const { return !divergence_ || divergence_->is_serving; }
  absl::Status CheckServing() const;
  void OnReplayRefused(raft::Index index);
  // True: the snapshot is asked for again when this leader serves again.
  bool WithholdSnapshot(ReplicaId follower);
  void OnRoleChanged() {
    withheld_snapshots_.clear();
    stateless_followers_.clear();
  }

  // divergence_alarm_rows.cc
  // Takes what Applier::Run returned. True: the replica waits for a peer's state, and must run its
  // applier again. False: it must stop.
  bool GiveUpState(const absl::Status& failure);
  // False if the snapshot at `index` may have the row for which the state was given up.
  bool TakesSnapshot(const raft::Message& message, raft::Index index);
  void OnSnapshotRejected(const absl::Status& cause);
  void OnSnapshotInstalled() { malformed_rows_.reset(); }
  void OnStateDiscarded() { malformed_rows_.reset(); }
  // As of its last reply to a heartbeat. False again once it has begun to install a snapshot.
  bool LacksState(ReplicaId follower) const { return stateless_followers_.contains(follower); }
  // Whether the store still has the rows of a state that was given up.
  bool keeps_malformed_rows() const {
    return malformed_rows_ && malformed_rows_->sender == NodeId();
  }
  const std::optional<MalformedRows>& malformed_rows() const { return malformed_rows_; }

 private:
  void UpdateDivergence();
  void NoteFollowerState(const raft::Message& message);
  void ReportMalformed(const raft::Message& message);
  void AnnounceConflict(raft::Index index);
  void NotePeerConflict(NodeId peer, raft::Index index);
  void RaiseConflict(const LogConflict& conflict);

  Replica& replica_;
  ReplayCheck& replay_;
  OutcomeJournal* const journal_;
  BuildCheck builds_;
  raft::Index applied_before_;  // by earlier processes
  MonoTime next_malformed_report_;
  std::unique_ptr<DivergenceCheck> check_;
  std::optional<Divergence> divergence_;
  std::optional<Divergence> peer_conflict_;  // while that peer keeps announcing it
  MonoTime peer_conflict_until_;
  std::set<ReplicaId> withheld_snapshots_;
  std::set<ReplicaId> stateless_followers_;
  std::optional<MalformedRows> malformed_rows_;
  raft::Index snapshot_index_min_;
  NodeId snapshot_sender_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_ALARM_H_
