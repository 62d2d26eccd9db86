#include "kv/api/capped_writes.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "framework/base/limits.h"
#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "kv/api/errors.h"
#include "kv/api/large_reads.h"
#include "kv/state/capped_write.h"

namespace lockstep::kv {
namespace {

constexpr limits::TunableCap kFirstWriteCap{"kv.first_write_cap", 0, 512};
// Each attempt after the second means that the keys have grown meanwhile.
constexpr int kCappedAttemptsMax = 8;

constexpr Refusal kWriteOverLimit{GrpcCode::kResourceExhausted,
                                  "etcdserver: the response exceeds --max-response-bytes: read "
                                  "fewer keys at a time; nothing was written"};

size_t LargestWriteCap(const Caller& caller) {
  // Every replica builds that much for the client's session, whatever its limit.
  constexpr size_t kAlwaysBuiltBytes = size_t{64} * 1024;
  const LargeReads* const limits = caller.large_reads();
  return limits == nullptr ? INT32_MAX : std::max(limits->built_bytes_max(), kAlwaysBuiltBytes);
}

// Clients take RESOURCE_EXHAUSTED for a write without effect. These two come after the effect: if
// there was no cap, or if a sorted range needed more memory than its result.
edge::GrpcStatus MarkIfApplied(edge::GrpcStatus status) {
  if (status.message == kResponseOverLimit.text || status.message == kResponseTooLarge.text)
    status.code = edge::GrpcCode::kUnknown;
  return status;
}

}  // namespace

edge::GrpcStatus CappedWrites::Write(const Call& call, CommandKind kind) {
  const std::string_view request(call.request.message.data(), call.request.message.size());
  edge::ResponseRoom& room = call.request.room;
  if (request.size() > caller_.request_bytes_max()) return ToGrpcStatus(kRequestTooLarge);
  if (!AreCapsAgreed(call.fiber)) {
    // Older members apply a write whatever its response takes, so only few may be in flight.
    return room.Reserve(call.fiber, edge::kSmallResponseBytes)
               ? MarkIfApplied(caller_.Write(call, kind))
               : room.Busy();
  }
  const size_t allowed = room.ReserveForWrite(call.fiber, 0);
  if (allowed == 0) return room.Busy();
  // The request's memory is charged, and is free when the response is queued.
  size_t cap = kFirstWriteCap(allowed + std::min(request.size(), limits::kRequestBytesMax));
  const size_t cap_max = LargestWriteCap(caller_);
  for (int attempt = 1;; ++attempt) {
    cap = std::min(cap, cap_max);
    Reply reply = caller_.Propose(call, kind, request, EncodeWriteCap(cap));
    const std::string_view refusal = reply.status().message;
    if (!refusal.starts_with(kWriteNeedsRoom.text))
      return MarkIfApplied(caller_.Complete(call, std::move(reply)));
    marks::Reach({"kv.write_needs_room"});
    if (cap == cap_max) return ToGrpcStatus(kWriteOverLimit);
    if (attempt == kCappedAttemptsMax) return room.Busy();
    // A result that came with a snapshot does not say how much is needed.
    const size_t doubled = 2 * cap + 1;
    NeededRoom needed = NeededRoom::Decode(refusal.substr(kWriteNeedsRoom.text.size()))
                            .value_or(NeededRoom{doubled, doubled});
    if (attempt > 1 && needed.cap < doubled) needed = {doubled, doubled};
    if (room.ReserveForWrite(call.fiber, std::min(needed.bytes, cap_max)) == 0) return room.Busy();
    cap = needed.cap;
  }
}

// Does not propose the version, because that would end the chance to downgrade.
bool CappedWrites::AreCapsAgreed(Fiber& fiber) {
  constexpr Duration kRecheckPause = Milliseconds(10);
  if (are_caps_agreed_) return true;
  if (checked_at_ && fiber.now() - *checked_at_ < kRecheckPause) return false;
  const auto status = caller_.group().Status(fiber, Caller::LocalDeadline(fiber));
  checked_at_ = fiber.now();
  if (status.ok() && status->agreed_version >= kCappedWritesVersion) are_caps_agreed_ = true;
  return are_caps_agreed_;
}

}  // namespace lockstep::kv
