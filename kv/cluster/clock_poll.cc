#include "kv/cluster/clock_poll.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/status_macros.h"
#include "kv/cluster/system_rows.h"

namespace lockstep::system {
namespace {

constexpr char kPollKey[] = "_/clock/poll";
constexpr Duration kPollTimeout = Seconds(1);
constexpr Duration kPollIdleWait = Seconds(2);
constexpr Duration kPollRetryPause = Milliseconds(50);

std::string WallKey(NodeId node) { return absl::StrFormat("_/clock/wall/%016x", node.value()); }

// A missing row has revision 0.
template <typename Group>
absl::StatusOr<SystemRow> ReadClockRow(Fiber& fiber, Group& group, const std::string& key) {
  ASSIGN_OR_RETURN(
      const std::vector<SystemRow> rows,
      RowsOfAnswer(group.Query(fiber, RowQuery(key), replica::Consistency::kSerializable,
                               fiber.now() + kPollTimeout)));
  return rows.empty() ? SystemRow() : rows.front();
}

template <typename Group>
absl::Status WriteClockRow(Fiber& fiber, Group& group, const std::string& key, WallTime time) {
  return TookEffect(group.Propose(fiber, ChangeCommand({{{key, absl::StrCat(time.ns)}}}),
                                  fiber.now() + kPollTimeout, machine::Purpose::kUpkeep))
      .status();
}

absl::Status AnswerOpenPoll(Fiber& fiber, replica::GroupClient& system,
                            runtime::Environment& environment) {
  const std::string key = WallKey(environment.node);
  ASSIGN_OR_RETURN(const SystemRow poll, ReadClockRow(fiber, system, kPollKey));
  ASSIGN_OR_RETURN(const SystemRow answer, ReadClockRow(fiber, system, key));
  if (answer.revision >= poll.revision) return absl::OkStatus();
  // The reading would be old if the proposal had to wait for an election.
  RETURN_IF_ERROR(system.CatchUp(fiber, fiber.now() + kPollTimeout));
  return WriteClockRow(fiber, system, key, environment.clock.Wall());
}

}  // namespace

absl::StatusOr<WallTime> PollClocks(Fiber& fiber, replica::Replica& leader, WallTime wanted) {
  RETURN_IF_ERROR(WriteClockRow(fiber, leader, kPollKey, wanted));
  ASSIGN_OR_RETURN(const SystemRow poll, ReadClockRow(fiber, leader, kPollKey));
  for (const MonoTime deadline = fiber.now() + kPollTimeout;;) {
    const replica::ReplicaStatus status = leader.status();
    const std::vector<NodeId>& voters = status.configuration.voters;
    std::vector<int64_t> times;
    for (const NodeId voter : voters) {
      ASSIGN_OR_RETURN(const SystemRow row, ReadClockRow(fiber, leader, WallKey(voter)));
      int64_t time = 0;
      if (row.revision > poll.revision && absl::SimpleAtoi(row.value, &time)) times.push_back(time);
    }
    std::ranges::sort(times, std::greater());
    const size_t last_of_majority = voters.size() / 2;
    const WallTime reached{last_of_majority < times.size() ? times[last_of_majority] : 0};
    if (reached.ns >= wanted.ns || times.size() == voters.size()) return reached;
    if (!leader.AwaitApplied(fiber, status.applied + 1, deadline)) return reached;
  }
}

void AnswerClockPolls(Fiber& fiber, replica::GroupClient& system,
                      runtime::Environment& environment) {
  for (raft::Index seen;;) {
    const auto applied = system.AwaitApplied(fiber, seen + 1, fiber.now() + kPollIdleWait);
    if (applied.ok() && AnswerOpenPoll(fiber, system, environment).ok()) {
      seen = *applied;
    } else {
      fiber.SleepFor(kPollRetryPause);
    }
  }
}

}  // namespace lockstep::system
