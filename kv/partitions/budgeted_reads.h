// BudgetedReads: keeps the reads of clients within the memory for responses.
//
// The size of a response is unknown in advance. Reserving for every read would let those that wait
// for a lock or a leader hold all the room. So a read first runs with a low limit. If it exceeds
// that, it drops its rows, waits for room and runs again.
#ifndef LOCKSTEP_KV_PARTITIONS_BUDGETED_READS_H_
#define LOCKSTEP_KV_PARTITIONS_BUDGETED_READS_H_

#include <cstddef>

#include "framework/edge/grpc/grpc_service.h"
#include "kv/partitions/change_feed.h"
#include "kv/partitions/reader.h"

namespace lockstep::ranges {

// Borrows the reader and the feed. The methods suspend, and fail like those or with
// RESOURCE_EXHAUSTED.
class BudgetedReads final {
 public:
  BudgetedReads(Reader& reader, ChangeFeed& feed, Duration request_timeout)
      : reader_(reader), feed_(feed), request_timeout_(request_timeout) {}

  absl::Status Read(Fiber& fiber, const edge::GrpcRequest& call, const v1::ReadRequest& request,
                    v1::ReadResponse& response);
  // `has_room` belongs to the scan and is false at first.
  absl::Status ReadScanPage(Fiber& fiber, const edge::GrpcRequest& call,
                            const v1::ReadRequest& request, bool& has_room,
                            v1::ReadResponse& response);
  absl::Status Poll(Fiber& fiber, const edge::GrpcRequest& call, v1::ChangesRequest request,
                    v1::ChangesResponse& response);

 private:
  // False: the response needs more than the room for a page, or there is none now.
  absl::StatusOr<bool> ReadUpToPage(Fiber& fiber, const edge::GrpcRequest& call,
                                    const v1::ReadRequest& request, v1::ReadResponse& response);
  MonoTime DeadlineOf(Fiber& fiber, const edge::GrpcRequest& call) const;

  Reader& reader_;
  ChangeFeed& feed_;
  const Duration request_timeout_;
  size_t unreserved_pages_ = 0;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_BUDGETED_READS_H_
