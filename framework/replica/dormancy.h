// Dormancy: follows a group's placement, and retires a replica that is outside it (placement.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_DORMANCY_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_DORMANCY_H_

#include "framework/replica/replica.h"

namespace lockstep::replica {

// Owned by the Replica.
class Dormancy final {
 public:
  explicit Dormancy(Replica& replica) : replica_(replica) {}
  static const Dormancy& Of(const Replica& replica) { return *replica.dormancy_; }

  // See Replica.
  void SetPlacement(Placement placement);
  void RewriteDormantLog();
  bool is_dormant() const { return stage_ != Stage::kNone; }

  // Also false if the group has returned while its old snapshots are still being removed.
  bool accepts_snapshots() const { return !is_dormant() && snapshot_removals_ == 0; }
  bool has_discarded_state() const { return stage_ == Stage::kDiscarded; }
  absl::Status ConfirmPlacement(Fiber& fiber, MonoTime deadline);
  absl::Status DiscardStateIfDue(Fiber& fiber);

 private:
  enum class Stage : uint8_t { kNone, kUnconfirmed, kConfirmed, kDiscarded };

  Replica& replica_;
  Stage stage_ = Stage::kNone;
  MonoTime next_rewrite_;
  int snapshot_removals_ = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_DORMANCY_H_
