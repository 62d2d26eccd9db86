// Validates the large read ranges of a part outside the log, page by page.
#ifndef LOCKSTEP_KV_PARTITIONS_VALIDATION_H_
#define LOCKSTEP_KV_PARTITIONS_VALIDATION_H_

#include "kv/partitions/partitions.h"

namespace lockstep::ranges {

// `locked_at`: the stamp of the result UNVALIDATED. Returns DONE, or the refusal of the part.
// UNAVAILABLE. Suspends.
absl::StatusOr<internal::Result> ValidateReadRanges(Fiber& fiber, Partitions& partitions,
                                                    const Partition& partition,
                                                    const internal::Part& part, Stamp locked_at,
                                                    MonoTime deadline);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_VALIDATION_H_
