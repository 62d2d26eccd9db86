// Durable timers, on a replicated clock that the leader advances by its monotonic time.
//
// The clock lags between ticks, so a command cannot tell when its timer is due. The timer is
// "pending" until a tick that was made after the command gives it a due time. A tick names the tick
// before it and is ignored otherwise, so two leaders never count the same time. Therefore no timer
// fires early.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TIMERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TIMERS_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/machine/state_machine.h"
#include "framework/service/rows.h"

namespace lockstep::service {

struct TimerId final {
  std::string name;
  std::string key;
};

// Sets the timer for the command at `index`. Without a delay, cancels it.
void StoreTimer(Rows& rows, const TimerId& id, std::optional<Duration> delay, uint64_t index);
// Applies a kTickCommand and returns its result. `fire` may write to the store.
std::string ApplyTick(Fiber& fiber, machine::StoreTransaction& store, std::string_view message,
                      absl::FunctionRef<void(const TimerId&)> fire);
// Proposes ticks while there are timers. Runs until it is unwound.
[[noreturn]] void RunTicker(Fiber& fiber, machine::LeaderContext& leader);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TIMERS_H_
