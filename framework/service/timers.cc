#include "framework/service/timers.h"

#include <algorithm>

#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/runtime/environment.h"
#include "framework/service/duty_failure.h"
#include "framework/service/own_requests.h"
#include "framework/service/service_format.h"
#include "lockstep/method.h"

namespace lockstep::service {
namespace {

// Replicas must agree on these.
constexpr Duration kLongestDelay = Seconds(int64_t{100} * 365 * 24 * 3600);
constexpr Duration kShortestPeriod = Milliseconds(10);
constexpr Duration kFailedTimerDelay = Seconds(10);
// Postponed timers are due together once in a round, one nanosecond apart.
constexpr Duration kPostponedTimerRound = Seconds(1);
constexpr Duration kPostponedTimerSpread = Milliseconds(1);
constexpr limits::Tunable<size_t> kScheduledPerTick{"timers.scheduled_per_tick", 1024, 1, 4};
constexpr limits::Tunable<size_t> kFiredPerTick{"timers.fired_per_tick", 256, 1, 4};
constexpr char kTickDone[] = "done";
constexpr char kTickLeftWork[] = "more";

constexpr Duration kTickPause = Milliseconds(10);
constexpr Duration kTickTimeout = Seconds(5);
// A leader that is later than this for its next step was paused or had no quorum.
constexpr Duration kTickOverdueMax = Seconds(1);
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

// Its row exists only while there may be timers with a date.
struct DatedClock {
  explicit DatedClock(const Rows& rows) {
    if (const auto row = rows.Get(kDatedClockKey)) Unpack(*row, due_from, now_ns);
  }
  void Save(Rows& rows) const {
    rows.Set(kDatedClockKey,
             due_from == kNeverDue ? std::nullopt : std::optional(Pack(due_from, now_ns)));
  }

  int64_t due_from = kNeverDue;
  int64_t now_ns = 0;  // at the last tick
};

// What follows the place at the start of a key or value.
std::string AfterPlace(const std::optional<std::string>& bytes) {
  if (!bytes || bytes->size() < kPlaceBytes) ThrowMalformed();
  return bytes->substr(kPlaceBytes);
}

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
    Unpack(row.value.substr(0, sizeof(delay_ns)), delay_ns);
    const std::string id = AfterPlace(row.key);
    const std::string place = kDueTimers + Pack(clock.now_ns + delay_ns);
    rows.Set(row.key, std::nullopt);
    rows.Set(place + id, "");
    rows.Set(kTimers + id, place + row.value.substr(sizeof(delay_ns)));
    clock.due_from = std::min(clock.due_from, clock.now_ns + delay_ns);
  }
  clock.pending_from =
      pending.size() == kScheduledPerTick() ? PlaceOf<uint64_t>(pending.back()) : seen_index + 1;
}

void PlaceTimer(Rows& rows, const TimerId& id, const char* range, int64_t due_ns,
                const TimerState& state) {
  const std::string packed = Pack(id.name, id.key);
  const std::string place = range + Pack(due_ns);
  rows.Set(place + packed, "");
  rows.Set(kTimers + packed, place + Encoded(state));
}

void PlaceDatedTimer(Rows& rows, const TimerId& id, int64_t due_ns, int64_t every_ns,
                     WallTime now) {
  PlaceTimer(rows, id, kDatedTimers, due_ns, {every_ns, /*is_dated=*/true});
  DatedClock dated(rows);
  if (dated.due_from == kNeverDue) dated.now_ns = now.ns;
  dated.due_from = std::min(dated.due_from, due_ns);
  dated.Save(rows);
}

// Fires the timers that are due at one tick.
class DueTimers final {
 public:
  DueTimers(Rows& rows, machine::ApplyContext& context, TimerClock& clock, FireTimer fire)
      : rows_(rows), context_(context), clock_(clock), fire_(fire) {}

  // Returns whether some are left. One at a time, because a handler may cancel the next timer.
  bool FireAll() {
    std::string from = kDueTimers + Pack(clock_.due_from);
    for (size_t fired = 0; fired < kFiredPerTick() && clock_.due_from <= clock_.now_ns; ++fired) {
      const auto next = rows_.Scan({.prefix = kDueTimers, .from = from, .limit = 1});
      clock_.due_from = next.empty() ? kNeverDue : PlaceOf<int64_t>(next.front());
      if (clock_.due_from > clock_.now_ns) break;
      from = next.front().key;
      Fire(next.front());
    }
    const bool has_dated_left = FireDated();
    return has_dated_left || clock_.due_from <= clock_.now_ns;
  }

 private:
  bool FireDated() {
    for (size_t fired = 0; fired < kFiredPerTick(); ++fired) {
      DatedClock dated(rows_);
      if (dated.due_from == kNeverDue) return false;
      const auto next = rows_.Scan(
          {.prefix = kDatedTimers, .from = kDatedTimers + Pack(dated.due_from), .limit = 1});
      dated.due_from = next.empty() ? kNeverDue : PlaceOf<int64_t>(next.front());
      dated.now_ns = context_.time().ns;
      dated.Save(rows_);
      if (dated.due_from > dated.now_ns) return false;
      Fire(next.front());
    }
    return true;
  }

  void Fire(const machine::Row& due) {
    TimerId id;
    const std::string packed = AfterPlace(due.key);
    Unpack(packed, id.name, id.key);
    auto state = Decoded<TimerState>(AfterPlace(rows_.Get(kTimers + packed)));
    StoreTimer(rows_, id, std::nullopt, 0);
    if (state.every_ns > 0) {
      state.due_ns = state.due_ns.value_or(PlaceOf<int64_t>(due));
      Repeat(id, state, *state.due_ns);
    }
    rows_.WriteTo(context_.store());
    if (!fire_(id, state)) Postpone(id, state);
  }

  // Behind those that were postponed before it, so they keep their order and hold up no others.
  void Postpone(const TimerId& id, const TimerState& state) {
    marks::Reach({"timers.postponed"});
    const int64_t round_ns = kPostponedTimerRound.count();
    const int64_t first_ns = (clock_.now_ns / round_ns + 1) * round_ns;
    StoreTimer(rows_, id, std::nullopt, 0);
    const auto last = rows_.Scan({kDueTimers, kDueTimers + Pack(first_ns),
                                  kDueTimers + Pack(first_ns + kPostponedTimerSpread.count()),
                                  /*limit=*/1, /*reverse=*/true});
    const int64_t due_ns = last.empty() ? first_ns : PlaceOf<int64_t>(last.front()) + 1;
    PlaceTimer(rows_, id, kDueTimers, due_ns, state);
    clock_.due_from = std::min(clock_.due_from, due_ns);
  }

  // Before the handler, which may cancel or replace the timer.
  void Repeat(const TimerId& id, const TimerState& state, int64_t due_ns) {
    const int64_t now_ns = std::max(due_ns, state.is_dated ? context_.time().ns : clock_.now_ns);
    const int64_t next_ns = now_ns + state.every_ns - (now_ns - due_ns) % state.every_ns;
    marks::Sometimes(next_ns > due_ns + state.every_ns, {"timers.missed_period"});
    if (state.is_dated) return PlaceDatedTimer(rows_, id, next_ns, state.every_ns, context_.time());
    PlaceTimer(rows_, id, kDueTimers, next_ns, {state.every_ns});
    clock_.due_from = std::min(clock_.due_from, next_ns);
  }

  Rows& rows_;
  machine::ApplyContext& context_;
  TimerClock& clock_;
  const FireTimer fire_;
};

class Ticker final {
 public:
  explicit Ticker(machine::LeaderContext& leader) : leader_(leader) {}

  // Proposes a tick or waits for a reason to. Returns whether the next tick is urgent.
  absl::StatusOr<bool> Step(Fiber& fiber) {
    const uint64_t seen_index = leader_.applied_index();
    ASSIGN_OR_RETURN(auto view, leader_.View());
    const TimerClock clock(Rows(fiber, *view));
    const DatedClock dated(Rows(fiber, *view));
    const bool has_pending = Rows(fiber, *view).GetNumber(kLastTimerKey) >= clock.pending_from;
    view.reset();
    const MonoTime now = leader_.environment().clock.Monotonic();
    // Nobody can reset a timer during a stall, so that time does not count.
    if (const MonoTime due = std::exchange(step_due_, now);
        due < now && now - due > kTickOverdueMax)
      ticked_at_ = ticked_at_ + (now - due - kTickOverdueMax);
    if (std::exchange(ticks_, clock.ticks) != clock.ticks) {
      ticked_at_ = now;
      has_ticked_ = false;
    }
    const MonoTime next = NextTick(clock, dated);
    marks::Sometimes(!has_ticked_ && clock.due_from != kNeverDue, {"timers.inherited"});
    if (!has_pending && now < next) {
      step_due_ = next;
      leader_.AwaitApplied(fiber, seen_index + 1, next);
      return false;
    }
    const std::string tick = Pack(clock.ticks, (now - ticked_at_).count(), seen_index);
    ASSIGN_OR_RETURN(
        const std::string result,
        leader_.Propose(fiber, internal::EncodeRequest(kTickCommand, tick), now + kTickTimeout));
    if (result == kTickIgnored) return false;
    ticks_ = clock.ticks + 1;
    ticked_at_ = now;
    has_ticked_ = true;
    return result == kTickLeftWork;
  }

 private:
  MonoTime NextTick(const TimerClock& clock, const DatedClock& dated) const {
    // Only its own tick tells a leader the time of the entries, which its wall clock may not show.
    if (dated.due_from != kNeverDue && !has_ticked_) return ticked_at_;
    return std::min(TickFor(clock.due_from, clock.now_ns), TickFor(dated.due_from, dated.now_ns));
  }
  MonoTime TickFor(int64_t due_ns, int64_t now_ns) const {
    if (due_ns == kNeverDue) return kNoDeadline;
    const Duration left(due_ns - now_ns);
    return ticked_at_ +
           std::min(left, std::clamp(left / kCheckpointsPerDelay, kCheckpointMin, kCheckpointMax));
  }

  machine::LeaderContext& leader_;
  uint64_t ticks_ = UINT64_MAX;  // none was seen
  // When this node made the last tick, or else when it first saw it.
  MonoTime ticked_at_;
  MonoTime step_due_ = kNoDeadline;
  bool has_ticked_ = false;  // the last tick was this leader's
};

}  // namespace

void StoreTimer(Rows& rows, const TimerId& id, std::optional<Duration> delay, uint64_t index,
                const TimerState& state) {
  const std::string packed = Pack(id.name, id.key);
  if (const std::optional<std::string> old = rows.Get(kTimers + packed)) {
    rows.Set(old->substr(0, kPlaceBytes) + packed, std::nullopt);
    rows.Set(kTimers + packed, std::nullopt);
    if (Decoded<TimerState>(AfterPlace(old)).failures > 0)
      rows.Set(kFailingTimers + packed, std::nullopt);
  }
  if (!delay) return;
  const std::string place = kPendingTimers + Pack(index);
  const std::string rest = Encoded(state);
  rows.Set(place + packed, Pack(std::clamp(*delay, Duration(0), kLongestDelay).count()) + rest);
  rows.Set(kTimers + packed, place + rest);
  rows.Set(kLastTimerKey, Pack(index));
}

void ScheduleTimer(Rows& rows, const TimerId& id, const TimerOptions& options, uint64_t index,
                   WallTime now) {
  const int64_t every_ns = options.every > Duration(0)
                               ? std::clamp(options.every, kShortestPeriod, kLongestDelay).count()
                               : 0;
  if (!options.at && !options.counts_downtime)
    return StoreTimer(rows, id, options.after, index, {every_ns});
  const WallTime due =
      options.at.value_or(now + std::clamp(options.after, Duration(0), kLongestDelay));
  StoreTimer(rows, id, std::nullopt, index);
  PlaceDatedTimer(rows, id, std::clamp<int64_t>(due.ns, 0, (now + kLongestDelay).ns), every_ns,
                  now);
  rows.Set(kLastTimerKey, Pack(index));
}

std::optional<TimerOptions> ReadTimer(const Rows& rows, const TimerId& id) {
  const std::string packed = Pack(id.name, id.key);
  const std::optional<std::string> row = rows.Get(kTimers + packed);
  if (!row) return std::nullopt;
  const machine::Row place{row->substr(0, kPlaceBytes), ""};
  const auto state = Decoded<TimerState>(AfterPlace(row));
  TimerOptions options{.every = Duration(state.every_ns), .counts_downtime = state.is_dated};
  if (place.key.starts_with(kDatedTimers)) {
    options.at = WallTime{PlaceOf<int64_t>(place)};
  } else if (place.key.starts_with(kDueTimers)) {
    options.after =
        Duration(std::max<int64_t>(0, PlaceOf<int64_t>(place) - TimerClock(rows).now_ns));
  } else {
    options.after = Duration(
        Decoded<int64_t>(rows.Get(place.key + packed).value_or("").substr(0, sizeof(int64_t))));
  }
  return options;
}

TimerId TimerIdOf(std::string_view row_key) {
  TimerId id;
  Unpack(row_key.substr(1), id.name, id.key);
  return id;
}

void RetryTimer(Rows& rows, const TimerId& id, TimerState state, uint64_t index,
                std::optional<std::string> error) {
  if (error) ++state.failures;
  StoreTimer(rows, id, kFailedTimerDelay, index, state);
  if (error) rows.Set(kFailingTimers + Pack(id.name, id.key), std::move(error));
}

std::string MakeTick(const Rows& rows, Duration elapsed, uint64_t seen_index) {
  return internal::EncodeRequest(kTickCommand,
                                 Pack(TimerClock(rows).ticks, elapsed.count(), seen_index));
}

std::optional<Duration> TimeToNextTimer(const Rows& rows, WallTime now) {
  std::optional<Duration> next;
  for (const auto& [range, now_ns] :
       {std::pair(+kDueTimers, TimerClock(rows).now_ns), std::pair(+kDatedTimers, now.ns)}) {
    for (const machine::Row& first : rows.Scan({.prefix = range, .limit = 1}))
      next = std::min(next.value_or(Duration::max()),
                      Duration(std::max<int64_t>(0, PlaceOf<int64_t>(first) - now_ns)));
  }
  return next;
}

std::string ApplyTick(Fiber& fiber, machine::ApplyContext& context, std::string_view message,
                      FireTimer fire) {
  const auto tick = Codec<std::tuple<uint64_t, int64_t, uint64_t>>::Decode(message);
  if (!tick) return MalformedRequestResult();
  const auto [ticks, elapsed_ns, seen_index] = *tick;
  Rows rows(fiber, context.store());
  TimerClock clock(rows);
  if (ticks != clock.ticks) return kTickIgnored;
  ++clock.ticks;
  clock.now_ns += elapsed_ns;
  SchedulePending(rows, clock, seen_index);
  const bool has_due_left = DueTimers(rows, context, clock, fire).FireAll();
  clock.Save(rows);
  rows.WriteTo(context.store());
  const bool is_behind = has_due_left || clock.pending_from <= seen_index;
  marks::Sometimes(is_behind, {"timers.backlog"});
  return is_behind ? kTickLeftWork : kTickDone;
}

void CheckTimerClocks(const Rows& rows) {
  [[maybe_unused]] const TimerClock clock(rows);
  [[maybe_unused]] const DatedClock dated(rows);
}

void RunTicker(Fiber& fiber, machine::LeaderContext& leader) {
  Ticker ticker(leader);
  for (;;) {
    // The node reports a failed store and a lost quorum itself.
    const auto is_urgent = CatchDutyFailure(fiber, leader, [&] { return ticker.Step(fiber); });
    if (!is_urgent.value_or(false)) fiber.SleepFor(kTickPause);
  }
}

}  // namespace lockstep::service
