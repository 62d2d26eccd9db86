#include "kv/cluster/partition_readiness.h"

#include <algorithm>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/node/safety/member_safety.h"
#include "framework/node/timeouts.h"
#include "kv/partitions/proto/limit_checks.h"

namespace lockstep::system {
namespace {

// The next probe goes on where this one has ended.
constexpr Duration kReadinessTimeout = Seconds(2);
constexpr Duration kNoSystemGroupTimeout = Milliseconds(200);

absl::StatusOr<bool> VotesIn(Fiber& fiber, replica::GroupClient group) {
  return group.Ask(fiber, fiber.now() + replica::kLocalTimeout, [](Fiber&, replica::Replica& one) {
    return std::ranges::count(one.raft().configuration().voters, one.id()) > 0;
  });
}

// The page needs no login, so it shows no keys.
std::string PublicName(const ranges::Partition& partition) {
  return "partition " + std::to_string(partition.group.value());
}

}  // namespace

absl::Status PartitionReadiness::CatchUp(Fiber& fiber) {
  const auto members = follower_.main().Members(fiber, fiber.now() + replica::kLocalTimeout);
  // Then a failure concerns only the main group, which has checks of its own.
  const bool is_etcd_only = !members.ok() || (*members)->founders.empty();
  const MonoTime deadline =
      fiber.now() + (is_etcd_only ? kNoSystemGroupTimeout : kReadinessTimeout);
  const absl::Status refreshed = follower_.Refresh(fiber, deadline).status();
  if (!refreshed.ok() && !absl::IsNotFound(refreshed))
    return is_etcd_only ? absl::OkStatus() : refreshed;
  const std::vector<ranges::Partition> all = follower_.catalog().partitions;
  absl::Status status;
  ranges::InParallel(fiber, all.size(), [&](Fiber& own, size_t i) {
    if (caught_up_.contains(all[i].group) || !partitions_.router().IsLocal(all[i].group)) return;
    if (partitions_.CatchUp(own, all[i], ranges::kNewest, deadline).ok()) {
      caught_up_.insert(all[i].group);
    } else {
      status.Update(
          absl::UnavailableError("this node has not caught up with " + PublicName(all[i])));
    }
  });
  RETURN_IF_ERROR(status);
  if (!all.empty()) RETURN_IF_ERROR(partitions_.Recent(fiber, deadline).status());
  // Whoever waits for this node before stopping another one relies on its votes.
  ASSIGN_OR_RETURN(const bool is_voter, VotesIn(fiber, follower_.main()));
  if (refreshed.ok()) RETURN_IF_ERROR(follower_.main().local().safety->CheckHasCopies(fiber));
  has_started_ = has_started_ || is_voter;
  return absl::OkStatus();
}

absl::Status PartitionReadiness::Check(Fiber& fiber) {
  if (!has_started_) {
    if (const absl::Status status = CatchUp(fiber); !status.ok())
      return absl::UnavailableError(ranges::WithoutAssurance(status));
  }
  const std::vector<ranges::Partition> all = follower_.catalog().partitions;
  for (const ranges::Partition& partition : all) {
    const auto status =
        partitions_.Group(partition).Status(fiber, fiber.now() + replica::kLocalTimeout);
    if (status.ok() && status->awaits_state && partitions_.router().IsLocal(partition.group))
      return absl::UnavailableError("this node awaits a snapshot of " + PublicName(partition));
  }
  return all.empty() ? absl::NotFoundError("there are no partitions") : absl::OkStatus();
}

}  // namespace lockstep::system
