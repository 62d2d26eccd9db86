// StampHistory: tells this history's stamps from those that clients have from before a restore.
#ifndef LOCKSTEP_KV_PARTITIONS_STAMP_HISTORY_H_
#define LOCKSTEP_KV_PARTITIONS_STAMP_HISTORY_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

// Methods with a Fiber may suspend.
class StampHistory {
 public:
  virtual ~StampHistory() = default;

  // machine::History::id, or 0 if this node knows none yet. OUT_OF_RANGE: `expected` is neither
  // that nor 0.
  virtual absl::StatusOr<uint64_t> Id(Fiber& fiber, uint64_t expected, MonoTime deadline) = 0;
  // Whether the state at the stamp may differ from what a client has seen at it.
  virtual bool MayBeLost(Stamp stamp) const = 0;
  // OUT_OF_RANGE if it is so. `what` names the stamp. REQUIRES: the oracle has handed out a stamp.
  virtual absl::Status CheckNotLost(Fiber& fiber, Stamp stamp, const char* what,
                                    MonoTime deadline) = 0;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STAMP_HISTORY_H_
