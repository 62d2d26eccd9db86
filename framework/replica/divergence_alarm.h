// DivergenceAlarm: acts on the verdict of the DivergenceCheck, and stops a replica from serving.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_ALARM_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_ALARM_H_

#include <memory>
#include <optional>
#include <set>

#include "framework/replica/divergence_check.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// Owned by the Replica.
class DivergenceAlarm final {
 public:
  DivergenceAlarm(Replica& replica, ReplayCheck& replay) : replica_(replica), replay_(replay) {}

  // Begins to compare hashes. `confirmed`: what the previous process knew.
  void Arm(HashHistory& history, raft::Index confirmed);
  // Null: no hashes are compared.
  DivergenceCheck* check() const { return check_.get(); }

  // See Replica.
  void CompareStates(Fiber& fiber);
  void ReceiveStateReport(NodeId from, const wire::StateReport& report);
  const std::optional<Divergence>& divergence() const { return divergence_; }

  bool IsServing() const { return !divergence_ || divergence_->is_serving; }
  absl::Status CheckServing() const;
  void OnReplayRefused(raft::Index index);
  // True: the snapshot is asked for again when this leader serves again.
  bool WithholdSnapshot(ReplicaId follower);
  void OnRoleChanged() { withheld_snapshots_.clear(); }

 private:
  void UpdateDivergence();

  Replica& replica_;
  ReplayCheck& replay_;
  std::unique_ptr<DivergenceCheck> check_;
  std::optional<Divergence> divergence_;
  std::set<ReplicaId> withheld_snapshots_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_ALARM_H_
