// MajorityClock: the time of day according to a majority of a group's voters.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_MAJORITY_CLOCK_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_MAJORITY_CLOCK_H_

#include <cstddef>
#include <optional>

#include "absl/types/span.h"
#include "framework/base/time.h"

namespace lockstep::replica {

// With the clocks of an odd number of voters, this is their median. Otherwise the clocks only
// bound the time, and within these bounds it advances with the monotonic clock.
class MajorityClock final {
 public:
  struct Readings final {
    absl::Span<WallTime> known;  // of voters; Read sorts them
    size_t voters = 0;
    WallTime own;
    WallTime last_entry;
    MonoTime now;
  };

  // Nothing: the clocks of a majority are not known.
  std::optional<WallTime> Read(const Readings& readings);

 private:
  WallTime last_;
  std::optional<MonoTime> last_at_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_MAJORITY_CLOCK_H_
