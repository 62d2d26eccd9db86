#include "framework/service/timers.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/runtime/environment.h"
#include "framework/service/service_format.h"
#include "lockstep/method.h"

namespace lockstep::service {
namespace {

// Replicas must agree on these.
constexpr Duration kLongestDelay = Seconds(int64_t{100} * 365 * 24 * 3600);
constexpr limits::Tunable<size_t> kScheduledPerTick{"timers.scheduled_per_tick", 1024, 1, 4};
constexpr limits::Tunable<size_t> kFiredPerTick{"timers.fired_per_tick", 256, 1, 4};
constexpr char kTickIgnored[] = "ignored";
constexpr char kTickDone[] = "done";
constexpr char kTickLeftWork[] = "more";

constexpr Duration kTickPause = Milliseconds(10);
constexpr Duration kTickTimeout = Seconds(5);
// A new leader loses the time since the last tick.
constexpr Duration kCheckpointMin = Milliseconds(250);
constexpr Duration kCheckpointMax = Seconds(10);
constexpr int kCheckpointsPerDelay = 16;

constexpr int64_t kNeverDue = INT64_MAX;
// A range's letter and a number.
constexpr size_t kPlaceBytes = 9;

struct TimerClock {
  explicit TimerClock(const Rows& rows) {
    if (const auto row = rows.Get(kClockKey)) Unpack(*row, ticks, now_ns, pending_from, due_from);
  }
  void Save(Rows& rows) const { rows.Set(kClockKey, Pack(ticks, now_ns, pending_from, due_from)); }

  uint64_t ticks = 0;
  int64_t now_ns = 0;
  // Lower bounds, so that scans skip the tombstones of earlier timers.
  uint64_t pending_from = 1;
  int64_t due_from = kNeverDue;
};

template <typename Number>
Number PlaceOf(const machine::Row& row) {
  Number number = 0;
  Unpack(std::string_view(row.key).substr(1, kPlaceBytes - 1), number);
  return number;
}

// Gives a due time to the timers that were set up to `seen_index`.
void SchedulePending(Rows& rows, TimerClock& clock, uint64_t seen_index) {
  const auto pending = rows.Scan({kPendingTimers, kPendingTimers + Pack(clock.pending_from),
                                  kPendingTimers + Pack(seen_index + 1), kScheduledPerTick()});
  for (const machine::Row& row : pending) {
    int64_t delay_ns = 0;
    Unpack(row.value, delay_ns);
    const std::string id = row.key.substr(kPlaceBytes);
    const std::string place = kDueTimers + Pack(clock.now_ns + delay_ns);
    rows.Set(row.key, std::nullopt);
    rows.Set(place + id, "");
    rows.Set(kTimers + id, place);
    clock.due_from = std::min(clock.due_from, clock.now_ns + delay_ns);
  }
  clock.pending_from =
      pending.size() == kScheduledPerTick() ? PlaceOf<uint64_t>(pending.back()) : seen_index + 1;
}

class Ticker final {
 public:
  explicit Ticker(machine::LeaderContext& leader) : leader_(leader) {}

  // Proposes a tick or waits for a reason to. Returns whether the next tick is urgent.
  absl::StatusOr<bool> Step(Fiber& fiber) {
    const uint64_t seen_index = leader_.applied_index();
    ASSIGN_OR_RETURN(auto view, leader_.View());
    const TimerClock clock(Rows(fiber, *view));
    const bool has_pending = Rows(fiber, *view).GetNumber(kLastTimerKey) >= clock.pending_from;
    view.reset();
    const MonoTime now = leader_.environment().clock.Monotonic();
    if (std::exchange(ticks_, clock.ticks) != clock.ticks) ticked_at_ = now;
    if (!has_pending && now < NextTick(clock)) {
      leader_.AwaitApplied(fiber, seen_index + 1, NextTick(clock));
      return false;
    }
    const std::string tick = Pack(clock.ticks, (now - ticked_at_).count(), seen_index);
    ASSIGN_OR_RETURN(
        const std::string result,
        leader_.Propose(fiber, internal::EncodeRequest(kTickCommand, tick), now + kTickTimeout));
    if (result == kTickIgnored) return false;
    ticks_ = clock.ticks + 1;
    ticked_at_ = now;
    return result == kTickLeftWork;
  }

 private:
  MonoTime NextTick(const TimerClock& clock) const {
    if (clock.due_from == kNeverDue) return kNoDeadline;
    const Duration left(clock.due_from - clock.now_ns);
    return ticked_at_ +
           std::min(left, std::clamp(left / kCheckpointsPerDelay, kCheckpointMin, kCheckpointMax));
  }

  machine::LeaderContext& leader_;
  std::optional<uint64_t> ticks_;
  // When this node made the last tick, or else when it first saw it.
  MonoTime ticked_at_;
};

}  // namespace

void StoreTimer(Rows& rows, const TimerId& id, std::optional<Duration> delay, uint64_t index) {
  const std::string packed = Pack(id.name, id.key);
  if (const std::optional<std::string> place = rows.Get(kTimers + packed)) {
    rows.Set(*place + packed, std::nullopt);
    rows.Set(kTimers + packed, std::nullopt);
  }
  if (!delay) return;
  const std::string place = kPendingTimers + Pack(index);
  rows.Set(place + packed, Pack(std::clamp(*delay, Duration(0), kLongestDelay).count()));
  rows.Set(kTimers + packed, place);
  rows.Set(kLastTimerKey, Pack(index));
}

std::string ApplyTick(Fiber& fiber, machine::StoreTransaction& store, std::string_view message,
                      absl::FunctionRef<void(const TimerId&)> fire) {
  uint64_t ticks = 0;
  int64_t elapsed_ns = 0;
  uint64_t seen_index = 0;
  Unpack(message, ticks, elapsed_ns, seen_index);
  Rows rows(fiber, store);
  TimerClock clock(rows);
  if (ticks != clock.ticks) return kTickIgnored;
  ++clock.ticks;
  clock.now_ns += elapsed_ns;
  SchedulePending(rows, clock, seen_index);
  // One at a time, because a handler may cancel the next timer.
  std::string from = kDueTimers + Pack(clock.due_from);
  for (size_t fired = 0; fired < kFiredPerTick() && clock.due_from <= clock.now_ns; ++fired) {
    const auto next = rows.Scan({.prefix = kDueTimers, .from = from, .limit = 1});
    clock.due_from = next.empty() ? kNeverDue : PlaceOf<int64_t>(next.front());
    if (clock.due_from > clock.now_ns) break;
    from = next.front().key;
    TimerId id;
    Unpack(from.substr(kPlaceBytes), id.name, id.key);
    StoreTimer(rows, id, std::nullopt, 0);
    rows.WriteTo(store);
    fire(id);
  }
  clock.Save(rows);
  rows.WriteTo(store);
  const bool is_behind = clock.due_from <= clock.now_ns || clock.pending_from <= seen_index;
  return is_behind ? kTickLeftWork : kTickDone;
}

void RunTicker(Fiber& fiber, machine::LeaderContext& leader) {
  Ticker ticker(leader);
  for (;;) {
    // The node reports a failed store and a lost quorum itself.
    const auto is_urgent = CatchStoreFailure([&] { return ticker.Step(fiber); });
    if (!is_urgent.value_or(false)) fiber.SleepFor(kTickPause);
  }
}

}  // namespace lockstep::service
