#include "framework/gateway/answer_room.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"

namespace lockstep::gateway {
bool AnswerRoom::Reserve(Fiber& fiber, size_t bytes) {
  CHECK_EQ(reserved_bytes_, 0u);
  const size_t wanted = std::min(bytes, options_.queued_bytes_max);
  if (!budget_.Reserve(fiber, wanted, fiber.now() + options_.room_timeout)) return false;
  reserved_bytes_ = wanted;
  return true;
}

edge::GrpcStatus AnswerRoom::Busy() const {
  return {edge::GrpcCode::kResourceExhausted, options_.limits.busy_text};
}

void AnswerRoom::Hold(size_t bytes) {
  budget_.Settle(0, bytes, bytes);
  if (reserved_bytes_ > 0) budget_.Unreserve(std::exchange(reserved_bytes_, 0));
}

}  // namespace lockstep::gateway
