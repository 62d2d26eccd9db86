// ResultForecast: reserves memory for the result of a service's command, whose size only Apply
// knows, by the size of recent results. If that was far too little, the replicas postpone the
// commands that follow (replica/postponement.h), and those reserve again.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/base/postponed.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/grpc/slow_start.h"
#include "framework/edge/memory_budget.h"
#include "framework/edge/memory_lease.h"

namespace lockstep::edge {

// One for each group.
class ResultForecast final {
 public:
  using Result = absl::StatusOr<std::string>;

  // The port's budget for large responses limits the commands without a reservation.
  explicit ResultForecast(size_t large_response_bytes)
      : places_(std::max(SlowStart::kWindowMin, large_response_bytes / kBytesPerPlace)) {}

  // Waits for memory, and up to `timeout` for earlier commands. Then runs `propose`, which must
  // wait for no event. `is_interim` tells a result after which the call goes on waiting.
  Result Admit(Fiber& fiber, ResponseRoom& room, std::string_view method_name, Duration timeout,
               absl::FunctionRef<Result()> propose,
               bool (*is_interim)(std::string_view) = nullptr) {
    Method& method = MethodNamed(method_name);
    for (int postponements = 0;;) {
      const size_t bytes = method.reservation();
      // Even 0 bytes wait while responses fill the node, so wrong forecasts cannot add up.
      const bool reserves = method.was_ever_large;
      if (reserves && room.ReserveForWrite(fiber, bytes) == 0)
        return absl::ResourceExhaustedError(room.Busy().message);
      std::optional<Result> proposed = ProposeInTurn(fiber, method, bytes, timeout, propose);
      if (!proposed) continue;
      Result result = *std::move(proposed);
      if (base::IsPostponed(result.status()) && ++postponements < kPostponementsMax) {
        fiber.SleepFor(Milliseconds(postponements));
        continue;
      }
      if (!result.ok()) return result;
      if (is_interim == nullptr || !is_interim(*result)) {
        method.Note(result->size());
      } else if (reserves) {
        // The command that ends the wait may need the room.
        room.Reserve(fiber, 0);
      }
      return result;
    }
  }

 private:
  // A running call has paid for that much.
  static constexpr size_t kUnreservedBytes = size_t{8} * 1024;
  // If all results in flight turn out this large, they fill the budget.
  static constexpr size_t kBytesPerPlace = size_t{64} * 1024;
  // Half of what a session may hold, so that expected results get no other command postponed.
  static constexpr size_t kLargeInFlightBytes = size_t{16} << 20;
  // Their pauses add up to 5 s.
  static constexpr int kPostponementsMax = 100;

  struct Method final {
    explicit Method(size_t place_count) : places(place_count) {}

    size_t reservation() const { return bytes > kUnreservedBytes ? bytes : 0; }
    void Note(size_t result_bytes) {
      bytes = std::max(bytes - bytes / 8, std::min(result_bytes, kLargeInFlightBytes));
      if (reservation() == 0) return;
      was_ever_large = true;
      window.Reset();
    }

    // One for each command without a reservation. A flood queues here, in order, and is not woken
    // by every result.
    MemoryBudget places;
    SlowStart window;
    size_t bytes = 0;
    bool was_ever_large = false;
  };

  // Returns nothing if the forecast moved away from `reserved` while the command waited.
  std::optional<Result> ProposeInTurn(Fiber& fiber, Method& method, size_t reserved,
                                      Duration timeout, absl::FunctionRef<Result()> propose) {
    const MonoTime deadline = fiber.now() + timeout;
    const bool uses_window = reserved == 0;
    MemoryBudget& queue = uses_window ? method.places : large_in_flight_;
    const size_t share = uses_window ? 1 : reserved;
    const bool has_share = queue.Acquire(fiber, share, deadline);
    const MemoryLease in_flight(queue, has_share ? share : 0);
    if (!has_share || (uses_window && !method.window.Enter(fiber, deadline)))
      return absl::UnavailableError("earlier commands are still pending; nothing was written");
    const absl::Cleanup leave = [&] {
      if (uses_window) method.window.Leave();
    };
    if (method.reservation() > 2 * reserved || 2 * method.bytes < reserved) return std::nullopt;
    Result result = propose();
    if (uses_window && result.ok()) method.window.Grow(fiber.now());
    return result;
  }

  Method& MethodNamed(std::string_view name) {
    const auto found = methods_.find(name);
    if (found != methods_.end()) return found->second;
    return methods_.try_emplace(std::string(name), places_).first->second;
  }

  const size_t places_;
  MemoryBudget large_in_flight_{kLargeInFlightBytes};
  std::map<std::string, Method, std::less<>> methods_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_RESULT_FORECAST_H_
