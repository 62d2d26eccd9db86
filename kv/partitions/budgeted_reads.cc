#include "kv/partitions/budgeted_reads.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/grpc/grpc_method.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kReadPageBytes{"ranges.page_bytes", kPageBytesMax, 1, 512};
// What any number of calls may read before they reserve.
constexpr limits::Tunable<size_t> kUnreservedReadBytes{"ranges.unreserved_bytes", size_t{32} * 1024,
                                                       32, 512};
// So many calls may read a whole page before they reserve, which saves them the second run.
constexpr limits::Tunable<size_t> kUnreservedPagesMax{"ranges.unreserved_pages", 4, 0, 1};
constexpr limits::TunableCap kBorrowedReadCap{"ranges.borrowed_bytes", 0, 512};
// The last row may begin at the end of the page.
constexpr size_t kFullPageBytes = kPageBytesMax + kValueBytesMax;
// Rows exist as objects and as bytes at the same time.
constexpr size_t kRowCopies = 2;

absl::Status NoRoomForAnswer() {
  return absl::ResourceExhaustedError("this node has too many answers waiting: try again later");
}

absl::Status ReserveRoom(Fiber& fiber, const edge::GrpcRequest& call, size_t bytes) {
  return call.room.Reserve(fiber, bytes) ? absl::OkStatus() : NoRoomForAnswer();
}

}  // namespace

MonoTime BudgetedReads::DeadlineOf(Fiber& fiber, const edge::GrpcRequest& call) const {
  return edge::AnswerDeadline(fiber.now(), call, request_timeout_);
}

absl::Status BudgetedReads::Read(Fiber& fiber, const edge::GrpcRequest& call,
                                 const v1::ReadRequest& request, v1::ReadResponse& response) {
  ASSIGN_OR_RETURN(const bool fits, ReadUpToPage(fiber, call, request, response));
  if (fits) return absl::OkStatus();
  const size_t largest = static_cast<size_t>(request.keys_size()) * kValueBytesMax +
                         static_cast<size_t>(request.ranges_size()) * kFullPageBytes;
  RETURN_IF_ERROR(ReserveRoom(fiber, call, kRowCopies * std::min(largest, kReadBytesMax)));
  return reader_.Read(fiber, request, kReadPageBytes(), DeadlineOf(fiber, call), response);
}

absl::StatusOr<bool> BudgetedReads::ReadUpToPage(Fiber& fiber, const edge::GrpcRequest& call,
                                                 const v1::ReadRequest& request,
                                                 v1::ReadResponse& response) {
  const auto read = [&](size_t bytes_max) {
    return reader_.ReadWithin(fiber, request, kReadPageBytes(), bytes_max, DeadlineOf(fiber, call),
                              response);
  };
  const size_t pages = unreserved_pages_ < kUnreservedPagesMax() ? 1 : 0;
  unreserved_pages_ += pages;
  const absl::Cleanup release = [&] { unreserved_pages_ -= pages; };
  const size_t unreserved = pages > 0 ? kFullPageBytes : kUnreservedReadBytes();
  // Like a write, a get waits for other nodes. With the room of a page, few could be in flight.
  const bool borrows = pages == 0 && request.ranges().empty();
  const size_t borrowed = borrows ? kBorrowedReadCap(call.room.ReserveForWrite(fiber, 0)) : 0;
  ASSIGN_OR_RETURN(const bool fits, read(std::max(unreserved, borrowed)));
  if (fits && borrowed <= unreserved)
    RETURN_IF_ERROR(ReserveRoom(fiber, call, response.ByteSizeLong()));
  if (fits || pages > 0) return fits;
  const size_t room_bytes = call.room.ReserveAvailable(fiber);
  if (room_bytes == 0) return NoRoomForAnswer();
  return read(room_bytes < limits::kResponseRoomBytes ? room_bytes : kFullPageBytes);
}

absl::Status BudgetedReads::ReadScanPage(Fiber& fiber, const edge::GrpcRequest& call,
                                         const v1::ReadRequest& request, bool& has_room,
                                         v1::ReadResponse& response) {
  if (!has_room) {
    ASSIGN_OR_RETURN(const bool fits,
                     reader_.ReadWithin(fiber, request, kReadPageBytes(), kUnreservedReadBytes(),
                                        DeadlineOf(fiber, call), response));
    if (fits) return absl::OkStatus();
    // One more page waits in the stream's queue.
    RETURN_IF_ERROR(ReserveRoom(fiber, call, (kRowCopies + 1) * kFullPageBytes));
    has_room = true;
  }
  return reader_.Read(fiber, request, kReadPageBytes(), DeadlineOf(fiber, call), response);
}

absl::Status BudgetedReads::Poll(Fiber& fiber, const edge::GrpcRequest& call,
                                 v1::ChangesRequest request, v1::ChangesResponse& response) {
  // The first page of a window may wait for changes, so it is short and holds no room meanwhile.
  const bool is_first = request.resume().empty();
  const size_t bytes = is_first ? kUnreservedReadBytes.usual() : call.room.ReserveAvailable(fiber);
  if (bytes == 0) return NoRoomForAnswer();
  if (request.page_bytes() == 0 || request.page_bytes() > bytes)
    request.set_page_bytes(static_cast<uint32_t>(bytes));
  RETURN_IF_ERROR(feed_.Poll(fiber, request, DeadlineOf(fiber, call), response));
  if (!is_first) return absl::OkStatus();
  const size_t size = response.ByteSizeLong();
  if (size <= 2 * bytes) return ReserveRoom(fiber, call, size);
  // A large value wakes all consumers at once.
  v1::ChangesResponse().Swap(&response);
  RETURN_IF_ERROR(ReserveRoom(fiber, call, kRowCopies * size));
  return feed_.Poll(fiber, request, DeadlineOf(fiber, call), response);
}

}  // namespace lockstep::ranges
