// LeaderOffice: a service that a group's leader runs from its memory, such as a clock.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LEADER_OFFICE_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LEADER_OFFICE_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::replica {

class Replica;

// One for each replica, used on the thread of its shard. Replica::AskLeader reaches it.
class LeaderOffice {
 public:
  virtual ~LeaderOffice() = default;
  // Runs while the replica leads. It is unwound soon after the term ends, but not at once.
  virtual void Hold(Fiber& fiber, Replica& replica) = 0;
  // The first of `count` consecutive values. A quorum has confirmed this leader since the question
  // was asked. The answer is dropped if the term ends meanwhile. May suspend.
  virtual absl::StatusOr<uint64_t> Answer(Fiber& fiber, Replica& replica, uint64_t count,
                                          MonoTime deadline) = 0;
  // If its values are timestamps: how far they are ahead of the voters' clocks, in this term.
  virtual Duration LeadOverClocks(Replica& /*replica*/) { return Duration(0); }
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LEADER_OFFICE_H_
