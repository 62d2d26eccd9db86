#include "docs-memory/store/store_time.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "docs-memory/store/record.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr int64_t kDeletionDelayMs = 86'400'000;
constexpr int64_t kTrustedPauseMsMax = 7 * kDeletionDelayMs;

}  // namespace

absl::StatusOr<std::optional<OwnChange>> NextOwn(Fiber& fiber, const ReadState& state,
                                                 Sequence from, Sequence end, int64_t latest_ms) {
  const auto iterator = state.view->NewIterator(machine::Column::kHistory);
  const std::string end_key = OplogKey(end);
  for (iterator->Seek(fiber, OplogKey(from)); iterator->Valid() && iterator->key() < end_key;
       iterator->Next(fiber)) {
    ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(iterator->value()));
    if (mutation.is_remote || mutation.time_ms > latest_ms) continue;
    return std::optional(
        OwnChange{FromBigEndian(iterator->key().substr(1)), mutation.rev, mutation.time_ms});
  }
  RETURN_IF_ERROR(iterator->status());
  return std::optional<OwnChange>();
}

absl::StatusOr<Sequence> SequenceAt(Fiber& fiber, const ReadState& state, int64_t ms,
                                    int64_t now_ms) {
  // Changes that are dated in the future would mislead the search.
  const int64_t latest_ms = std::max(ms, now_ms + kClockErrorMsMax);
  Sequence low = state.state.history_from;  // everything before is known to be earlier
  Sequence high = state.state.sequence + 1;
  while (low < high) {
    const Sequence middle = low + (high - low) / 2;
    ASSIGN_OR_RETURN(const auto own, NextOwn(fiber, state, middle, high, latest_ms));
    if (own && TimeOfChange(own->rev, own->time_ms) <= ms) {
      low = own->sequence + 1;
    } else {
      high = middle;
    }
  }
  return low - 1;
}

absl::StatusOr<int64_t> DeletionHorizon::Find(Fiber& fiber, const ReadState& state,
                                              int64_t now_ms) {
  if (found_at_) {
    const int64_t passed_ms = (fiber.now() - *found_at_) / Milliseconds(1);
    if (std::abs(now_ms - found_at_ms_ - passed_ms) <= kDeletionDelayMs)
      return passed_ms < kDeletionDelayMs ? horizon_ms_ : INT64_MAX;
  }
  const int64_t yesterday_ms = now_ms - kDeletionDelayMs;
  ASSIGN_OR_RETURN(const Sequence last, SequenceAt(fiber, state, yesterday_ms, now_ms));
  ASSIGN_OR_RETURN(const auto own, NextOwn(fiber, state, last, last + 1));
  // That change itself must stay, for the next process to find.
  horizon_ms_ =
      own && yesterday_ms - own->time_ms > kTrustedPauseMsMax ? own->time_ms - 1 : INT64_MAX;
  found_at_ = fiber.now();
  found_at_ms_ = now_ms;
  return horizon_ms_;
}

}  // namespace lockstep::docs
