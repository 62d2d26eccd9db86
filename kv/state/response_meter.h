// ResponseMeter: counts the memory of a response while it is built (decision 57).
#ifndef LOCKSTEP_KV_STATE_RESPONSE_METER_H_
#define LOCKSTEP_KV_STATE_RESPONSE_METER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <vector>

#include "framework/fiber/sync.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {

// Protobuf reads no larger message.
inline constexpr size_t kResponseBytesCeiling = std::numeric_limits<int32_t>::max();
// What a key takes as a message object, besides its bytes and those of its value.
inline constexpr size_t kKeyObjectBytes = 128;

struct ResponseLimits final {
  // Of a response that is built in memory. Members may differ.
  size_t bytes_max = kResponseBytesCeiling;
  // Lowers ApplyContext::result_bytes_max, for simulations. Members must not differ.
  size_t result_bytes_max = kResponseBytesCeiling;
};

class ResponseMeter;

// Shared by the reads of one replica. While their unfinished responses exceed the limit together,
// only the oldest large one grows and the others wait.
struct ResponseBudget final {
  size_t held_bytes = 0;
  std::vector<const ResponseMeter*> large;  // oldest first
  fiber::WaitQueue finished;
};

// Lives as long as one response is built.
class ResponseMeter final {
 public:
  // `budget` is null or outlives the meter.
  explicit ResponseMeter(size_t bytes_max, ResponseBudget* budget = nullptr)
      : bytes_max_(bytes_max), shared_bytes_max_(bytes_max), budget_(budget) {}
  ResponseMeter(const ResponseMeter&) = delete;
  ResponseMeter& operator=(const ResponseMeter&) = delete;
  ~ResponseMeter();

  // Lowers the limit of this response, but not that of the budget.
  void Cap(size_t bytes) { bytes_max_ = std::min(bytes_max_, bytes); }
  // Call it before the response grows. False, now and from now on: the response is too large.
  // Suspends only with a budget.
  bool Add(Fiber& fiber, size_t bytes);
  // A part that was added has left the response.
  void Remove(size_t bytes) { bytes_ -= bytes; }

  size_t peak_bytes() const { return peak_bytes_; }
  bool is_exceeded() const { return peak_bytes_ > bytes_max_; }
  size_t free_bytes() const { return is_exceeded() ? 0 : bytes_max_ - bytes_; }
  // What the client is told if is_exceeded().
  const Refusal& refusal() const {
    return bytes_max_ < kResponseBytesCeiling ? kResponseOverLimit : kResponseTooLarge;
  }

 private:
  size_t bytes_max_;
  const size_t shared_bytes_max_;
  ResponseBudget* const budget_;
  size_t bytes_ = 0;
  size_t peak_bytes_ = 0;
  size_t held_bytes_ = 0;  // in the budget
};

// For a meter that may be null, which sets no limit.
inline bool MayGrow(Fiber& fiber, ResponseMeter* meter, size_t bytes) {
  return meter == nullptr || meter->Add(fiber, bytes);
}
inline bool IsExceeded(const ResponseMeter* meter) {
  return meter != nullptr && meter->is_exceeded();
}

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_RESPONSE_METER_H_
