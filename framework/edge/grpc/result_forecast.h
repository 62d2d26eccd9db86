// ResultForecast: reserves memory for the result of a service's command, whose size only Apply
// knows, by the size of recent results. That limits the commands in flight, and so what every
// replica keeps for their sessions.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_

#include <algorithm>
#include <cstddef>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/base/limits.h"
#include "framework/fiber/sync.h"

namespace lockstep::edge {

// One for each method.
class ResultForecast final {
 public:
  // Runs `propose`, which reserves, proposes and calls Note, but waits for no event. Until the
  // first result is known, only a few run at a time.
  absl::StatusOr<std::string> Admit(Fiber& fiber, MonoTime deadline,
                                    absl::FunctionRef<absl::StatusOr<std::string>()> propose) {
    if (!has_result_) {
      if (!probes_.Acquire(fiber, deadline))
        return absl::UnavailableError("earlier commands are still pending; nothing was written");
      const absl::Cleanup release = [this] { probes_.Release(); };
      if (!has_result_) return propose();
    }
    return propose();
  }

  // What to pass to ResponseRoom::ReserveForWrite before proposing. 0: reserve nothing.
  size_t bytes() const { return bytes_ > kUnreservedBytes ? bytes_ : 0; }
  // The cap keeps one huge result from making all later commands run one at a time.
  void Note(size_t result_bytes) {
    has_result_ = true;
    bytes_ = std::max(bytes_ - bytes_ / 16, std::min(result_bytes, limits::kResponseRoomBytes));
  }

 private:
  // A running call has paid for that much.
  static constexpr size_t kUnreservedBytes = size_t{8} * 1024;
  static constexpr size_t kProbesMax = 32;

  fiber::Semaphore probes_{kProbesMax};
  bool has_result_ = false;
  size_t bytes_ = 0;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_
