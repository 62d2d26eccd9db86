// Durable timers, on a replicated clock that the leader advances by its monotonic time.
//
// The clock lags between ticks, so a command cannot tell when its timer is due. The timer is
// "pending" until a tick that was made after the command gives it a due time. A tick names the tick
// before it and is ignored otherwise, so two leaders never count the same time. Therefore no timer
// fires early. A timer with a date needs none of this: it is due by the time of a tick's entry.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TIMERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TIMERS_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/machine/state_machine.h"
#include "framework/service/rows.h"
#include "lockstep/effects.h"

namespace lockstep::service {

struct TimerId final {
  std::string name;
  std::string key;
};

// What a timer carries from one firing to the next. A plain timer stores none of it.
struct TimerState final {
  int64_t every_ns = 0;
  bool is_dated = false;
  std::optional<int64_t> due_ns{};  // of the occurrence whose handler has failed
  uint64_t failures = 0;
};

// Sets the timer for the command at `index`. Without a delay, cancels it.
void StoreTimer(Rows& rows, const TimerId& id, std::optional<Duration> delay, uint64_t index,
                const TimerState& state = {});
void ScheduleTimer(Rows& rows, const TimerId& id, const TimerOptions& options, uint64_t index,
                   WallTime now);
std::optional<TimerOptions> ReadTimer(const Rows& rows, const TimerId& id);
// Of a row under kTimers or kFailingTimers.
TimerId TimerIdOf(std::string_view row_key);
// Has a timer whose handler failed fire again soon. `error` is kept for operators.
void RetryTimer(Rows& rows, const TimerId& id, TimerState state, uint64_t index,
                std::optional<std::string> error);

// The result of a tick that does not follow the last one.
inline constexpr char kTickIgnored[] = "ignored";
// May write to the store. Returns false if the handler has to wait, and has changed nothing.
using FireTimer = absl::FunctionRef<bool(const TimerId&, const TimerState&)>;
// Applies a kTickCommand and returns its result.
std::string ApplyTick(Fiber& fiber, machine::ApplyContext& context, std::string_view message,
                      FireTimer fire);
// For tests: a kTickCommand that follows the state of `rows`.
std::string MakeTick(const Rows& rows, Duration elapsed, uint64_t seen_index);

// For tests: how long until a timer is due that a tick has seen.
std::optional<Duration> TimeToNextTimer(const Rows& rows, WallTime now);

// Throws StoreFailed if RunTicker could not read its rows.
void CheckTimerClocks(const Rows& rows);

// Proposes ticks while there are timers. Runs until it is unwound.
[[noreturn]] void RunTicker(Fiber& fiber, machine::LeaderContext& leader);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TIMERS_H_
