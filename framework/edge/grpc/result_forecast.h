// ResultForecast: reserves memory for the result of a service's command, whose size only Apply
// knows, by the size of recent results. That limits the commands in flight, and so what every
// replica keeps for their sessions.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_

#include <algorithm>
#include <cstddef>

#include "framework/base/limits.h"

namespace lockstep::edge {

// One for each method.
class ResultForecast final {
 public:
  // What to pass to ResponseRoom::ReserveForWrite before proposing. 0: reserve nothing.
  size_t bytes() const { return bytes_ > kUnreservedBytes ? bytes_ : 0; }
  // The cap keeps one huge result from making all later commands run one at a time.
  void Note(size_t result_bytes) {
    bytes_ = std::max(bytes_ - bytes_ / 16, std::min(result_bytes, limits::kResponseRoomBytes));
  }

 private:
  // A running call has paid for that much.
  static constexpr size_t kUnreservedBytes = size_t{8} * 1024;

  size_t bytes_ = 0;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_
