// SlowStart: a window for calls that reserve no memory. Small results do not promise that the next
// are small. So, as in TCP, the window doubles with each round trip and shrinks when it is not
// used.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_SLOW_START_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_SLOW_START_H_

#include <algorithm>
#include <cstddef>

#include "absl/cleanup/cleanup.h"
#include "framework/fiber/sync.h"

namespace lockstep::edge {

class SlowStart final {
 public:
  static constexpr size_t kWindowMin = 32;

  // Suspends while the window is full. Returns false at the deadline. Otherwise call Leave() later.
  bool Enter(Fiber& fiber, MonoTime deadline) {
    if (fiber.now() - used_at_ > kIdleTime) window_ = std::clamp(2 * running_, kWindowMin, window_);
    ++waiting_;
    const absl::Cleanup stop_waiting = [this] { --waiting_; };
    while (running_ >= window_) {
      if (!left_.Wait(fiber, deadline)) return false;
    }
    ++running_;
    return true;
  }

  void Leave() {
    --running_;
    left_.WakeAll();
  }

  // Call it for each result, before Leave().
  void Grow(MonoTime now) {
    if (2 * running_ > window_) used_at_ = now;
    if (waiting_ > 0) ++window_;
  }

  void Reset() { window_ = kWindowMin; }

 private:
  static constexpr Duration kIdleTime = Seconds(1);

  size_t window_ = kWindowMin;
  size_t running_ = 0;
  size_t waiting_ = 0;
  MonoTime used_at_;  // when more than half of the window was last in use
  fiber::WaitQueue left_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_SLOW_START_H_
