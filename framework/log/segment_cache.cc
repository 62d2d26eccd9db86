#include "framework/log/segment_cache.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::replica {
namespace {

constexpr size_t kCachedSegmentsMax = 3;
constexpr Duration kCachedSegmentLifetime = Seconds(2);

}  // namespace

absl::StatusOr<std::vector<raft::Entry>> SegmentCache::Read(Fiber& fiber, const EntryRange& range) {
  scanning_.Acquire(fiber);
  const absl::Cleanup release = [this] { scanning_.Release(); };
  const auto found = std::ranges::find_if(cached_, [&](const Cached& one) {
    return one.segment.sequence == range.segment.sequence &&
           one.segment.used_bytes == range.segment.used_bytes;
  });
  if (found != cached_.end()) {
    marks::Reach({"log.cached_segment_read"});
    cached_.splice(cached_.begin(), cached_, found);
  } else {
    if (cached_.size() == kCachedSegmentsMax) cached_.pop_back();
    ASSIGN_OR_RETURN(EntryRecords records,
                     ReadEntryRecords(fiber, environment_.disk, options_, range, std::nullopt));
    cached_.emplace_front(range.segment, std::move(records));
  }
  kept_until_ = fiber.now() + kCachedSegmentLifetime;
  if (expiry_.size() == 0) {
    expiry_.Spawn("log.cache_expiry", [this](Fiber& own) {
      while (own.now() < kept_until_) own.SleepUntil(kept_until_);
      cached_.clear();
    });
  }
  return EntriesIn(cached_.front().records[range.group], range);
}

}  // namespace lockstep::replica
