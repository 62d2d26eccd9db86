// ClockReading: where the clock that stamps the entries of placed groups stood at one time.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_CLOCK_READING_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_CLOCK_READING_H_

#include <algorithm>
#include <cstdint>

#include "framework/base/time.h"

namespace lockstep::replica {

// Such a clock runs faster or slower by one part in so many, until it agrees with the wall clock.
inline constexpr int64_t kStampPullDivisor = 10;
// A sole member whose wall clock is further ahead does not trust it yet, and pulls nothing.
inline constexpr Duration kSoleJumpMax = Seconds(int64_t{7} * 86'400);

struct ClockReading final {
  // Its timestamp at a later time, if no other reading lies between.
  int64_t StampAt(WallTime later) const {
    const int64_t passed = (later - time).count();
    const int64_t pull = time.ns - stamp > kSoleJumpMax.count() ? 0 : passed / kStampPullDivisor;
    return std::min(stamp + passed + std::clamp(time.ns - stamp, -pull, pull), bound - 1);
  }

  WallTime time;
  int64_t stamp = 0;
  int64_t bound = int64_t{1} << 62;  // it stays below this until the next reading
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_CLOCK_READING_H_
