// TimeJumps: the recent jumps of a group's time, as replicated state.
//
// A jump is downtime, idleness or a wrong clock, and a single member cannot tell which. So the time
// follows at once, but the jump stays provisional for as long as it was wide, up to a day. Until
// then a corrected clock undoes it, and the settled time leaves it out.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_TIME_JUMPS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_TIME_JUMPS_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::replica {

// From this protocol version on, peers report their clocks, groups record their jumps, and an
// entry's time may be earlier than its predecessor's.
inline constexpr uint32_t kGroupTimeVersion = 8;
// Replicas must agree on both. A difference up to the first is no jump.
inline constexpr Duration kTimeStepMax = Seconds(900);
inline constexpr Duration kProvisionalTimeMax = Seconds(86'400);
// A command of EnvelopeKind::kAgree: the operator says that the members' clocks are right.
inline constexpr std::string_view kAcceptClockCommand = "t";

// A value.
class TimeJumps final {
 public:
  // `applied`: the time of the view's last entry.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view, WallTime applied);
  void Save(machine::StoreTransaction& store) const;

  // Takes the next entry's time. Returns whether Save is needed.
  bool Advance(WallTime time);
  // The same, but all jumps so far become final.
  void SettleAt(WallTime time);

  // The last entry's time, less the provisional jumps.
  WallTime settled() const { return time_ + -(earlier_ + latest_); }
  // Whether going back to `clock` would undo provisional jumps and nothing else.
  bool IsUndoneBy(WallTime clock) const;

 private:
  WallTime time_;
  // Only two jumps count, so that the settled time advances in a group that rarely runs.
  Duration earlier_{0};
  Duration latest_{0};  // 0: no jump is provisional
  WallTime final_at_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_TIME_JUMPS_H_
