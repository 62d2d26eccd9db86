// Meter: the size and the load of the partitions that this node leads.
//
// The size on disk includes deleted rows until a compaction. So the meter scans a partition,
// follows its counters, and scans again when they have moved by a good part of the size.
// The counters are not exact, so it also scans again when they have come to rest.
#ifndef LOCKSTEP_KV_PARTITIONS_METER_H_
#define LOCKSTEP_KV_PARTITIONS_METER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kv/partitions/partitions.h"

namespace lockstep::ranges {

struct Reading final {
  uint64_t epoch = 0;
  uint64_t bytes = 0;  // of all versions
  uint64_t load = 0;   // requests per second, smoothed over some seconds
  // Keys that halve them; empty: there is none.
  std::string size_key{};
  std::string load_key{};
};

// Used on shard 0. Borrows `partitions`.
class Meter final {
 public:
  explicit Meter(Partitions& partitions) : partitions_(partitions) {}

  // Looks at the partitions after each pause. REQUIRES: there is a map.
  [[noreturn]] void Run(Fiber& fiber, Duration pause);
  // Of those that this node leads and has scanned.
  std::map<GroupId, Reading> Readings() const;

 private:
  struct Counters final {
    uint64_t loaded_at = 0;
    uint64_t epoch = 0;
    uint64_t requests = 0;
    uint64_t written = 0;
    uint64_t swept = 0;
    MonoTime at{};

    uint64_t MovedSince(const Counters& earlier) const {
      return written - earlier.written + swept - earlier.swept;
    }
  };
  struct Metered final {
    bool leads = false;
    bool has_rate = false;
    bool is_quiet = false;  // nothing was written or swept between the last two looks
    Counters last;
    Counters rated;                   // when the load was last computed
    std::optional<Counters> scanned;  // when the scan ended
    Reading reading;                  // with the size by that scan
    uint64_t moved_during_scan = 0;   // in bytes
  };

  void Count(Fiber& fiber, const Partition& partition);
  static bool IsScanDue(const Metered& metered);
  absl::Status ScanIfDue(Fiber& fiber, GroupId group, Metered& metered);

  Partitions& partitions_;
  std::map<GroupId, Metered> metered_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_METER_H_
