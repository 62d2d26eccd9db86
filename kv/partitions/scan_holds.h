// ScanHolds: the unfinished scans that this node has served. Sweeps keep the history that they
// need.
//
// A scan is known by its read stamp and the range that it has yet to read, so clients that page
// with Read need no handle. A lost hold can only end a scan with OUT_OF_RANGE.
#ifndef LOCKSTEP_KV_PARTITIONS_SCAN_HOLDS_H_
#define LOCKSTEP_KV_PARTITIONS_SCAN_HOLDS_H_

#include <map>
#include <optional>
#include <utility>

#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

inline constexpr Duration kHoldMax = Seconds(int64_t{24} * 3600);  // beyond the history
inline constexpr size_t kHoldsMax = 10'000;

class ScanHolds final {
 public:
  // `range` was read at the stamp `at`, except for `rest`. `now` may be an estimate.
  void NotePage(Stamp at, const Span& range, const std::optional<Span>& rest, Stamp now);
  // Forgets the scans whose last page is older than the history. Returns the oldest read stamp of
  // the others.
  std::optional<Stamp> Oldest(Stamp now, Duration history);

 private:
  Duration history_ = kDefaultHistory;  // as of the last call of Oldest
  // The time of the last page, by read stamp and hash of the rest. Equal scans have an entry each.
  std::multimap<std::pair<Stamp, uint64_t>, Stamp> scans_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_SCAN_HOLDS_H_
