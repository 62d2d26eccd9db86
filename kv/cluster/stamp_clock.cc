#include "kv/cluster/stamp_clock.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/replica/replica.h"
#include "framework/replica/time_jumps.h"
#include "kv/cluster/clock_poll.h"
#include "kv/cluster/lost_stamps.h"
#include "kv/cluster/system_rows.h"

namespace lockstep::system {
namespace {

using replica::kSoleJumpMax;

constexpr char kBoundKey[] = "_/clock/bound";
// How far the bound is ahead, and so how far stamps jump at an election.
constexpr Duration kBoundAhead = Seconds(3);
// While nobody asks, the bound still follows the clock.
constexpr Duration kIdleRaisePause = Seconds(30);
constexpr Duration kRaiseTimeout = Seconds(2);
constexpr Duration kRaiseRetryPause = Milliseconds(50);
// Clocks that differ by less than this agree.
constexpr Duration kClockTolerance = Milliseconds(250);
constexpr Duration kPollPause = Seconds(10);

}  // namespace

std::string RaiseBoundCommand(int64_t bound) {
  return ChangeIfGreaterCommand({{{kBoundKey, SortableNumber(static_cast<uint64_t>(bound))}}});
}

std::optional<replica::ClockReading> ReadRaisedBound(std::string_view command, WallTime time) {
  // Such a command ends with its number.
  constexpr size_t kDigits = 20;
  int64_t bound = 0;
  if (command.size() < kDigits ||
      !absl::SimpleAtoi(std::string(command.substr(command.size() - kDigits)), &bound) ||
      command != RaiseBoundCommand(bound))
    return std::nullopt;
  return replica::ClockReading{time, bound - kBoundAhead.count(), bound};
}

bool StampClock::DelaysJump(replica::Replica& replica, WallTime clock) {
  const WallTime trusted = std::max(WallTime{next_}, replica.clock_accepted_at());
  if (clock - trusted <= kSoleJumpMax || replica.raft().configuration().voters.size() > 1) {
    if (std::exchange(delayed_since_, std::nullopt)) wanted_.Set();
    return false;
  }
  if (!delayed_since_) delayed_since_ = next_at_;
  return next_at_ - *delayed_since_ < replica::kProvisionalTimeMax;
}

Duration StampClock::LeadOverClocks(replica::Replica& replica) {
  if (term_ != replica.raft().term()) return Duration(0);
  Advance(replica);
  return WallTime{next_} - replica.ReadTime().clock;
}

bool StampClock::IsPollDue(replica::Replica& replica) {
  const WallTime clock = replica.ReadTime().clock;
  // A new leader has no bound yet, and removes any lag before its first stamp.
  const int64_t tolerance = bound_ == 0 ? 0 : kClockTolerance.count();
  return next_at_ >= poll_after_ && clock.ns - next_ > tolerance && !DelaysJump(replica, clock);
}

absl::Status StampClock::JumpToWallTime(Fiber& fiber, replica::Replica& replica) {
  const WallTime own = replica.ReadTime().clock;
  const MonoTime asked = clock_.Monotonic();
  const WallTime wanted{own.ns - kClockTolerance.count()};
  WallTime reached{next_};
  if (next_ < wanted.ns) {
    ASSIGN_OR_RETURN(reached, PollClocks(fiber, replica, wanted));
  }
  Advance(replica);
  const bool is_confirmed = reached.ns >= wanted.ns;
  next_ = std::max(next_, is_confirmed ? own.ns + (next_at_ - asked).count() : reached.ns);
  if (!is_confirmed) poll_after_ = next_at_ + kPollPause;
  return absl::OkStatus();
}

void StampClock::Advance(replica::Replica& replica) {
  const MonoTime now = clock_.Monotonic();
  const int64_t passed = (now - std::exchange(next_at_, now)).count();
  next_ += passed;
  const WallTime clock = replica.ReadTime().clock;
  if (DelaysJump(replica, clock)) return;
  const int64_t pull = passed / replica::kStampPullDivisor;
  next_ += std::clamp(clock.ns - next_, -pull, pull);
}

absl::StatusOr<bool> StampClock::Begin(Fiber& fiber, replica::Replica& replica, raft::Term term) {
  ASSIGN_OR_RETURN(
      const std::vector<SystemRow> rows,
      RowsOfAnswer(replica.Query(fiber, RowsQuery(kBoundKey), replica::Consistency::kLinearizable,
                                 fiber.now() + kRaiseTimeout)));
  if (rows.empty() && !wanted_.is_set()) return false;
  int64_t first = std::max<int64_t>(1, replica.ReadTime().clock.ns);
  if (!rows.empty() && !absl::SimpleAtoi(rows.front().value, &first)) {
    return absl::DataLossError("the clock's bound is malformed");
  }
  next_ = first;
  next_at_ = clock_.Monotonic();
  poll_after_ = next_at_;
  bound_ = 0;
  term_ = term;
  return true;
}

absl::Status StampClock::RaiseBound(Fiber& fiber, replica::Replica& replica, raft::Term term) {
  Advance(replica);
  const int64_t unused = std::max(next_, bound_);
  if (IsPollDue(replica)) RETURN_IF_ERROR(JumpToWallTime(fiber, replica));
  if (next_ - unused > kSoleJumpMax.count()) {
    const int64_t jumped = std::exchange(next_, unused);
    bound_ = 0;  // a proposal that fails may still add its row
    RETURN_IF_ERROR(NoteLateJump(fiber, replica, unused, jumped));
    next_ = jumped;
  }
  if (bound_ == 0) {
    const bool may_jump = !DelaysJump(replica, replica.ReadTime().clock);
    ASSIGN_OR_RETURN(const int64_t first, SkipLostStamps(fiber, replica, next_, may_jump));
    next_ = std::max(next_, first);
  }
  const int64_t bound = next_ + kBoundAhead.count();
  // The command may reach a later leader, whose bound it must not lower.
  const std::string command = RaiseBoundCommand(bound);
  RETURN_IF_ERROR(TookEffect(replica.Propose(fiber, command, fiber.now() + kRaiseTimeout,
                                             machine::Purpose::kUpkeep))
                      .status());
  // A later leader may have read the bound before it committed this one.
  if (replica.raft().term() != term) return absl::AbortedError("the term has ended");
  CHECK(!base::AreCostlyChecksOn() || bound >= bound_) << "the stamps have gone back";
  bound_ = bound;
  return absl::OkStatus();
}

void StampClock::Hold(Fiber& fiber, replica::Replica& replica) {
  const raft::Term term = replica.raft().term();
  for (;;) {
    absl::StatusOr<bool> runs = term_ == term ? true : Begin(fiber, replica, term);
    if (runs.ok() && *runs) {
      if (const absl::Status raised = RaiseBound(fiber, replica, term); !raised.ok()) runs = raised;
    }
    if (!runs.ok()) {
      fiber.SleepFor(kRaiseRetryPause);
      continue;
    }
    if (*runs) wanted_.Reset();
    raised_.WakeAll();
    wanted_.Wait(fiber, *runs ? fiber.now() + kIdleRaisePause : kNoDeadline);
  }
}

absl::StatusOr<uint64_t> StampClock::Answer(Fiber& fiber, replica::Replica& replica, uint64_t count,
                                            MonoTime deadline) {
  const raft::Term term = replica.raft().term();
  if (batches_ != nullptr) ++*batches_;
  for (;;) {
    if (term_ == term) Advance(replica);
    const int64_t left = term_ == term ? bound_ - next_ - static_cast<int64_t>(count) : -1;
    // Early enough that nobody waits for it under load.
    if (left < kBoundAhead.count() / 2) wanted_.Set();
    if (left >= 0)
      return static_cast<uint64_t>(std::exchange(next_, next_ + static_cast<int64_t>(count)));
    if (!raised_.Wait(fiber, deadline))
      return absl::DeadlineExceededError("the clock's bound was not raised in time");
  }
}

}  // namespace lockstep::system
