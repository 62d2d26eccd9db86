// Dormancy: follows a group's placement, and retires a replica that is outside it (placement.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_DORMANCY_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_DORMANCY_H_

#include "framework/replica/replica.h"

namespace lockstep::replica {

// Owned by the Replica.
class Dormancy final {
 public:
  explicit Dormancy(Replica& replica) : replica_(replica) {}

  // See Replica.
  void SetPlacement(Placement placement);
  void RewriteDormantLog();
  bool is_dormant() const { return stage_ != Stage::kNone; }

  bool has_discarded_state() const { return stage_ == Stage::kDiscarded; }
  absl::Status ConfirmPlacement(Fiber& fiber, MonoTime deadline);
  absl::Status DiscardStateIfDue(Fiber& fiber);

 private:
  enum class Stage : uint8_t { kNone, kUnconfirmed, kConfirmed, kDiscarded };

  Replica& replica_;
  Stage stage_ = Stage::kNone;
  MonoTime next_rewrite_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_DORMANCY_H_
