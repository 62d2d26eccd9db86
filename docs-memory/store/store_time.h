// When a store's changes were made, by a device's clock that may have been wrong.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_STORE_TIME_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_STORE_TIME_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"
#include "framework/base/time.h"

namespace lockstep::docs {

// A change of the oplog that was made here. What was pulled has the times of others: it came before
// the next one that was made here.
struct OwnChange final {
  Sequence sequence = 0;
  Revision rev;
  int64_t time_ms = 0;
};

// The first from `from` on and before `end` whose time is at most `latest_ms`.
absl::StatusOr<std::optional<OwnChange>> NextOwn(Fiber& fiber, const ReadState& state,
                                                 Sequence from, Sequence end,
                                                 int64_t latest_ms = INT64_MAX);

// The last sequence that is not later than `ms`.
absl::StatusOr<Sequence> SequenceAt(Fiber& fiber, const ReadState& state, int64_t ms,
                                    int64_t now_ms);

// A week without a change looks like a clock that jumped ahead. For a day after it, maintenance
// deletes only what was due before, so that correcting the clock brings everything back.
class DeletionHorizon final {
 public:
  // The latest time by which to delete; INT64_MAX if the clock is trusted.
  absl::StatusOr<int64_t> Find(Fiber& fiber, const ReadState& state, int64_t now_ms);

 private:
  // The answer is kept for a day, or until the clock jumps.
  std::optional<MonoTime> found_at_;
  int64_t found_at_ms_ = 0;
  int64_t horizon_ms_ = INT64_MAX;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_STORE_TIME_H_
