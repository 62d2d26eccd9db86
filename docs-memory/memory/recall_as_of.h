// Recall for a date in the past or the future. Programs reach it by the field `asOf` of `recall`.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_RECALL_AS_OF_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_RECALL_AS_OF_H_

#include <cstdint>
#include <optional>

#include "docs-memory/memory/calendar.h"
#include "docs-memory/memory/recall.h"

namespace lockstep::docs::memory {

// Recall among the memories that hold at `as_of_ms`. Without that date, the same as Recall, but
// with the calendar's zone in place of the view's. `threshold` is the least reported score, whereas
// the request's `score_min` applies before the query's evidence scales it.
absl::StatusOr<Recalled> RecallAsOf(Fiber& fiber, const MemoryView& view,
                                    const RecallRequest& request, std::optional<int64_t> as_of_ms,
                                    const Calendar& calendar = {}, Fraction threshold = 0);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_RECALL_AS_OF_H_
