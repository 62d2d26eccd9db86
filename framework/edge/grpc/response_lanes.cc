#include "framework/edge/grpc/response_lanes.h"

#include "framework/base/limits.h"

namespace lockstep::edge {

ResponseLanes::ResponseLanes(GrpcBudget& server, size_t queued_bytes_max)
    : server_(server),
      unreserved_(queued_bytes_max),
      lookups_(queued_bytes_max / 4),
      unsized_(queued_bytes_max),
      writes_(queued_bytes_max),
      streams_(queued_bytes_max),
      streamed_(server.streamed, 0) {}

void ResponseLanes::Settle(const GrpcServerSession& session) {
  unreserved_.queued.Resize(session.lane_bytes(ResponseLane::kUnreserved));
  lookups_.queued.Resize(session.lane_bytes(ResponseLane::kLookups));
  unsized_.queued.Resize(session.lane_bytes(ResponseLane::kUnsizedWrites));
  writes_.queued.Resize(session.lane_bytes(ResponseLane::kWrites));
  streams_.queued.Resize(session.lane_bytes(ResponseLane::kStreams));
  streamed_.Resize(session.lane_bytes(ResponseLane::kStreams));
}

void ResponseLanes::AwaitStart(Fiber& fiber, bool is_streaming) {
  if (!is_streaming) {
    unreserved_.budget.Acquire(fiber, 0, kNoDeadline);
  } else if (IsStreamLaneFull()) {
    // Waiting for the lane would let unread watches hold up a new stream of keep-alives.
    server_.overflow.Acquire(fiber, 0, kNoDeadline);
  }
}

bool ResponseLanes::MayExceedStreamLane(size_t bytes) const {
  const MemoryBudget& overflow = server_.overflow;
  return !IsServerFullForStreams() && overflow.free_bytes() >= bytes + overflow.bytes_max() / 2 &&
         streams_.budget.used_bytes() < 4 * streams_.budget.bytes_max();
}

bool ResponseLanes::is_blocked() const {
  return IsStreamLaneFull() || unreserved_.budget.has_waiters() || lookups_.budget.has_waiters() ||
         unsized_.budget.has_waiters() || writes_.budget.has_waiters();
}

bool ResponseLanes::IsStreamLaneFull() const {
  return !streams_.budget.IsAvailable(limits::kResponseRoomBytes);
}

bool ResponseLanes::IsServerFullForStreams() const {
  return server_.responses.free_bytes() == 0 && server_.streamed.free_bytes() == 0;
}

void ResponseLanes::AwaitStreamRoom(Fiber& fiber) {
  // Either budget of the server will do, but a fiber waits for only one.
  constexpr Duration kRecheckPause = Milliseconds(100);
  streams_.budget.Acquire(fiber, limits::kResponseRoomBytes, kNoDeadline);
  streams_.budget.Release(limits::kResponseRoomBytes);
  while (IsServerFullForStreams()) {
    if (server_.responses.Acquire(fiber, 1, fiber.now() + kRecheckPause))
      return server_.responses.Release(1);
  }
}

}  // namespace lockstep::edge
