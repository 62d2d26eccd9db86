#include "framework/edge/grpc/read_throttle.h"

#include <algorithm>

#include "framework/edge/grpc/budgeted_room.h"

namespace lockstep::edge {
namespace {

// Outlasts an election with the default timeouts.
constexpr Duration kReadPauseMax = Seconds(3);
constexpr Duration kReadThrottleBackoff = Seconds(10);

}  // namespace

bool ReadThrottle::ShouldPause(MonoTime now, bool needs_window) {
  if (paused_at_ && now - *paused_at_ >= kReadPauseMax)
    disabled_until_ = now + kReadThrottleBackoff;
  const size_t budget = server_.requests.bytes_max();
  // Each pause frees this much, so a trickle of answers cannot keep the connection unread.
  const size_t step = budget / 32;
  const size_t margin = std::clamp(server_.message_bytes_max, budget / 16, budget / 4);
  if (server_.begun_bytes_free() >= margin + (paused_at_ ? step : 0) || needs_window ||
      now < disabled_until_ || !DoRunningCallsHold(step)) {
    paused_at_.reset();
  } else if (!paused_at_) {
    paused_at_ = now;
  }
  return paused_at_.has_value();
}

// Only these give their memory back without a further read.
bool ReadThrottle::DoRunningCallsHold(size_t bytes) const {
  size_t held = 0;
  return std::ranges::any_of(session_.calls(), [&](const auto& call) {
    if (call->open() && call->method().unary != nullptr)
      held += call->message().size() + kRunningCallBytes;
    return held > bytes;
  });
}

}  // namespace lockstep::edge
