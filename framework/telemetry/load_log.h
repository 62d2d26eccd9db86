// LoadLog: what a member remembers of one port's load: the tallies of the last minute, and the
// charts' points and the slow requests of the last hour.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_LOG_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/time.h"
#include "framework/telemetry/load_meter.h"

namespace lockstep::telemetry {

inline constexpr Duration kLoadSlice = Seconds(10);
inline constexpr Duration kLoadWindowMax = Seconds(60);
inline constexpr Duration kLoadHistory = Seconds(3600);

// Totals of the member, which only grow while it runs.
struct MemberCounters final {
  std::optional<uint64_t> commits{};  // none while the group has no leader
  uint64_t fsyncs = 0;
  uint64_t fsync_micros = 0;
};

// Uses only monotonic time, so a wrong clock does not move its points.
class LoadLog final {
 public:
  struct Point final {
    MonoTime begin;
    Traffic traffic{};
    uint64_t commits = 0;
    uint64_t fsyncs = 0;
    uint64_t fsync_micros = 0;
  };
  // Borrows the tallies until the log changes.
  struct Window final {
    std::vector<const Tally*> tallies;
    Duration length{0};

    Load Total() const;
  };

  explicit LoadLog(MonoTime now) : tallies_(1), points_{{now}} {}

  // Both add to the current slice.
  void Add(Tally tally);
  void Note(const MemberCounters& counters);
  void BeginSlice(MonoTime now);

  // Whole slices that cover at least `length`, if the log is that old.
  Window Last(Duration length, MonoTime now) const;
  // Whether a quarter of the requests was refused in each of the last two slices, and still is.
  bool KeepsRefusing() const;
  // Newest first. The first one is not finished.
  const std::deque<Point>& points() const { return points_; }
  // Oldest first.
  const std::vector<SlowRequest>& slow() const { return slow_; }

  // Of the keyspace, if the service has some.
  const std::string& name() const { return name_; }
  void set_name(std::string name) { name_ = std::move(name); }

 private:
  std::deque<Tally> tallies_;  // of the first points
  std::deque<Point> points_;
  std::vector<SlowRequest> slow_;
  std::optional<MemberCounters> counters_;
  std::string name_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_LOG_H_
