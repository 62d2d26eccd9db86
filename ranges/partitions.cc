#include "ranges/partitions.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "framework/node/timeouts.h"
#include "ranges/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

// An election takes less with the default timers.
constexpr Duration kLeaderPatience = Seconds(3);
constexpr Duration kNotOpenPause = Milliseconds(20);
constexpr uint64_t kDelayDoublings = 11;
constexpr Duration kRecentFor = Milliseconds(500);

// A group that was made a moment ago may not be open on this node yet.
bool AwaitLeaderOf(Fiber& fiber, replica::GroupClient& group, MonoTime deadline) {
  const MonoTime until = std::min(deadline, fiber.now() + kLeaderPatience);
  while (!group.AwaitLeader(fiber, until)) {
    if (fiber.now() + kNotOpenPause >= until) return false;
    fiber.SleepFor(kNotOpenPause);
  }
  return true;
}

absl::Status NoAnswer(const Partition& partition) {
  return absl::DeadlineExceededError(partition.Name() + " did not answer in time");
}

absl::Status NoLeader(const std::string& who) {
  return Unavailable(
      who +
      " has no leader that this node can reach: a majority of its nodes must be up and connected");
}

}  // namespace

absl::Status Unavailable(const std::string& why) {
  return absl::UnavailableError(why + std::string(kNothingHappened));
}

void InParallel(Fiber& fiber, size_t count, absl::FunctionRef<void(Fiber&, size_t)> work) {
  if (count == 0) return;
  size_t running = count - 1;
  fiber::WaitQueue ended;
  fiber::Scope scope(fiber.scheduler());
  for (size_t i = 1; i < count; ++i) {
    scope.Spawn("ranges.part", [&, i, timeline = fiber.timeline()](Fiber& own) {
      own.set_timeline(timeline);
      work(own, i);
      if (--running == 0) ended.WakeOne();
    });
  }
  work(fiber, 0);
  while (running > 0) ended.Wait(fiber);
}

absl::StatusOr<internal::Result> Partitions::Propose(Fiber& fiber, const Partition& partition,
                                                     const internal::Command& command,
                                                     MonoTime deadline, machine::Purpose purpose) {
  replica::GroupClient group = Group(partition);
  // As when the command or its answer is slow, or lost.
  if (environment_.fault_points.Fire("ranges.late_command")) {
    fiber.SleepFor(
        Milliseconds(int64_t{1} << environment_.random.Below("ranges.delay", kDelayDoublings)));
  }
  // Tests aim these faults at the next commands, and an expansion may come at any time.
  const auto is_lost = [&](std::string_view site) {
    return !command.has_expand() && environment_.fault_points.Fire(site);
  };
  if (is_lost("ranges.lost_command")) return NoAnswer(partition);
  // Without a leader the command would wait, and its outcome would be unknown at the deadline.
  if (!AwaitLeaderOf(fiber, group, deadline)) return NoLeader(partition.Name());
  const MonoTime asked = fiber.now();
  const auto bytes = group.Propose(fiber, command.SerializeAsString(), deadline, purpose);
  if (absl::IsUnavailable(bytes.status())) return NoLeader(partition.Name());
  if (absl::IsResourceExhausted(bytes.status())) {
    return absl::ResourceExhaustedError(
        absl::StrCat(partition.Name(), " takes no writes now (", bytes.status().message(),
                     ", or it gets no stamps): try again later", std::string(kNothingHappened)));
  }
  if (!bytes.ok() || is_lost("ranges.lost_answer")) return NoAnswer(partition);
  internal::Result result;
  CHECK(result.ParseFromString(*bytes));
  if (result.code() != internal::Result::COMMITTED && command.has_part())
    Note(result.stamp(), asked);
  return result;
}

absl::StatusOr<internal::Answer> Partitions::Query(Fiber& fiber, const Partition& partition,
                                                   const internal::Query& query) {
  const auto bytes =
      Group(partition).Query(fiber, query.SerializeAsString(), replica::Consistency::kSerializable,
                             fiber.now() + replica::kLocalTimeout);
  if (!bytes.ok()) {
    return Unavailable(absl::StrCat("this node cannot read ", partition.Name(), " (",
                                    bytes.status().message(), "): ask another node"));
  }
  internal::Answer answer;
  CHECK(answer.ParseFromString(*bytes));
  return answer;
}

absl::Status Partitions::CatchUp(Fiber& fiber, const Partition& partition, Stamp stamp,
                                 MonoTime deadline) {
  replica::GroupClient group = Group(partition);
  absl::Status status = group.CatchUpWithAccepted(fiber, WallTime{stamp}, deadline);
  if (absl::IsUnavailable(status) && AwaitLeaderOf(fiber, group, deadline)) {
    status = group.CatchUpWithAccepted(fiber, WallTime{stamp}, deadline);
  }
  return status.ok() ? status : NoLeader(partition.Name());
}

bool Partitions::AllowsLargeRanges(Fiber& fiber, const Partition& partition) {
  if (upgraded_.contains(partition.group)) return true;
  const auto status = Group(partition).Status(fiber, fiber.now() + replica::kLocalTimeout);
  if (!status.ok() || status->agreed_version < kLargeRangesVersion) return false;
  upgraded_.insert(partition.group);
  return true;
}

void Partitions::Note(Stamp stamp, MonoTime asked) {
  if (stamp <= known_) return;
  known_ = stamp;
  known_at_ = asked;
}

absl::StatusOr<Stamp> Partitions::Draw(Fiber& fiber, MonoTime deadline) {
  const MonoTime asked = fiber.now();
  const auto drawn = clock_.AskLeader(fiber, 1, std::min(deadline, asked + kLeaderPatience));
  if (!drawn.ok()) return NoLeader("the system group, which is the clock,");
  Note(static_cast<Stamp>(*drawn), asked);
  return static_cast<Stamp>(*drawn);
}

absl::StatusOr<Stamp> Partitions::Recent(Fiber& fiber, MonoTime deadline) {
  if (known_ != 0 && fiber.now() - known_at_ < kRecentFor) return known_;
  return Draw(fiber, deadline);
}

absl::Status Partitions::CheckIsPast(Fiber& fiber, Stamp stamp, const char* what,
                                     MonoTime deadline) {
  if (stamp > known_) RETURN_IF_ERROR(Draw(fiber, deadline).status());
  if (stamp > 0 && stamp <= known_) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      what, " ", stamp, " is not one that this cluster has handed out: take it from Begin"));
}

}  // namespace lockstep::ranges
