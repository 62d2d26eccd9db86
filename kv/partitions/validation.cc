#include "kv/partitions/validation.h"

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {

absl::StatusOr<internal::Result> ValidateReadRanges(Fiber& fiber, Partitions& partitions,
                                                    const Partition& partition,
                                                    const internal::Part& part, Stamp locked_at,
                                                    MonoTime deadline) {
  internal::Query query;
  query.mutable_validate()->set_read_stamp(part.read_stamp());
  internal::Answer answer;
  for (const v1::KeyRange& range : part.read_ranges()) {
    for (*answer.mutable_rest() = range; answer.has_rest();) {
      if (fiber.now() >= deadline) {
        return Unavailable("the ranges that the transaction read in " + partition.Name() +
                           " were not validated in time: try again, or read smaller ranges");
      }
      *query.mutable_validate()->mutable_range() = answer.rest();
      ASSIGN_OR_RETURN(answer, partitions.Read(fiber, partition, query, locked_at, deadline));
      if (answer.result().code() != internal::Result::DONE) return answer.result();
      if (answer.result().stamp() < locked_at)
        return Unavailable("this node lags in " + partition.Name() + ": ask another node");
      // A yield would not let the loop read its sockets.
      fiber.SleepFor(Microseconds(1));
    }
  }
  return answer.result();
}

}  // namespace lockstep::ranges
