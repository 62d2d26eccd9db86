// SegmentCache: the entries of the segments that were read back last. After an outage, hundreds of
// groups ask for the same segment, and each would scan all of it.
#ifndef LOCKSTEP_FRAMEWORK_LOG_SEGMENT_CACHE_H_
#define LOCKSTEP_FRAMEWORK_LOG_SEGMENT_CACHE_H_

#include <list>
#include <vector>

#include "framework/fiber/sync.h"
#include "framework/log/entry_records.h"

namespace lockstep::replica {

// It holds three segments at most, and none from two seconds after the last read.
class SegmentCache final {
 public:
  // Borrows both.
  SegmentCache(runtime::Environment& environment, const LogOptions& options)
      : environment_(environment), options_(options), expiry_(environment.scheduler) {}

  // As ReadEntries.
  absl::StatusOr<std::vector<raft::Entry>> Read(Fiber& fiber, const EntryRange& range);

 private:
  struct Cached final {
    SegmentExtent segment;
    EntryRecords records;
  };

  runtime::Environment& environment_;
  const LogOptions& options_;
  std::list<Cached> cached_;  // the one that was used last comes first
  MonoTime kept_until_;
  fiber::Semaphore scanning_{1};
  fiber::Scope expiry_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_SEGMENT_CACHE_H_
