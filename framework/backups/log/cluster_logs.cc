#include "framework/backups/log/cluster_logs.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/machine/history.h"
#include "framework/members/history_keeper.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/safety/census.h"
#include "framework/node/timeouts.h"
#include "framework/replica/group_build.h"

namespace lockstep::backups {
namespace {

// A group without a quorum delays the segments of the others by this much.
constexpr Duration kArchiveCatchUpTimeout = Seconds(1);
constexpr Duration kArchiveCallTimeout = Seconds(3);
// Between two checks of the free space, the log may grow by so many of its segments.
constexpr uint64_t kLogGrowthSegments = 8;

absl::Status PlacedGroupsAreNotCovered() {
  return absl::UnimplementedError(
      "the log archive does not cover partitions or slots; the schedule's backups do");
}

}  // namespace

absl::StatusOr<std::optional<raft::Term>> ClusterLogs::LedTerm(Fiber& fiber) {
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status,
                   main_.Status(fiber, fiber.now() + replica::kLocalTimeout));
  return status.role == raft::Role::kLeader ? std::optional(status.term) : std::nullopt;
}

absl::StatusOr<uint64_t> ClusterLogs::HistoryId(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + kArchiveCatchUpTimeout;
  const auto read = [deadline](Fiber& serving,
                               replica::Replica& replica) -> absl::StatusOr<uint64_t> {
    RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
    RETURN_IF_ERROR(replica.CheckReadable());
    ASSIGN_OR_RETURN(const machine::History history,
                     machine::ReadHistory(serving, *replica.Snapshot()));
    if (history.has_begun()) return history.id;
    return absl::FailedPreconditionError(
        replica.agreed_version() < replica::kHistoriesVersion
            ? "the log archive needs a finished upgrade: run `lockstep upgrade finish`"
            : "the log archive begins with the cluster's first command");
  };
  return main_.Ask(fiber, deadline, read);
}

absl::StatusOr<uint64_t> ClusterLogs::ReadBuild(Fiber& fiber) {
  const auto read = [own = options_.replay.build](
                        Fiber& serving, replica::Replica& replica) -> absl::StatusOr<uint64_t> {
    RETURN_IF_ERROR(replica.CheckReadable());
    ASSIGN_OR_RETURN(const auto row, replica.Snapshot()->Get(serving, machine::Column::kSystem,
                                                             replica::kGroupBuildKey));
    const uint64_t of_group = row ? base::ReadBigEndian(*row) : own;
    return of_group == own ? own : base::Mix64(base::Mix64(own) + of_group);
  };
  return main_.Ask(fiber, fiber.now() + replica::kLocalTimeout, read);
}

absl::StatusOr<std::vector<replica::BackupGroup>> ClusterLogs::Groups(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<replica::GroupOptions> fixed, replica::GroupsOf(options_));
  ASSIGN_OR_RETURN(const std::vector<replica::HostedGroup> hosted,
                   main_.Hosted(fiber, fiber.now() + replica::kLocalTimeout));
  std::vector<replica::BackupGroup> groups;
  groups.reserve(fixed.size() + hosted.size());
  for (const replica::GroupOptions& one : fixed) groups.push_back({one.group, std::nullopt});
  for (const replica::HostedGroup& one : hosted) {
    if (!unplaced_.contains(one.group) && replica::IsPlacedGroup(options_, environment_, one))
      return PlacedGroupsAreNotCovered();
    unplaced_.insert(one.group);
    groups.push_back({one.group, one});
  }
  return groups;
}

absl::Status ClusterLogs::CheckHasAll(Fiber& fiber,
                                      const std::vector<replica::BackupGroup>& groups) {
  std::vector<replica::GroupPlan> plans;
  RETURN_IF_ERROR(replica::GroupModules::OfNode(main_).manager().ListGroups(
      fiber, fiber.now() + kArchiveCatchUpTimeout, plans));
  const auto is_placed = [](const replica::GroupPlan& plan) { return plan.copies > 0; };
  if (std::ranges::any_of(plans, is_placed)) return PlacedGroupsAreNotCovered();
  for (const replica::GroupPlan& plan : plans) {
    if (!std::ranges::contains(groups, plan.group, &replica::BackupGroup::id))
      return absl::FailedPreconditionError(plan.name + " is not open on this member yet");
  }
  return absl::OkStatus();
}

bool ClusterLogs::IsIdleAt(Fiber& fiber, GroupId group, raft::Index index) {
  const auto status = main_.Of(group).Status(fiber, fiber.now() + replica::kLocalTimeout);
  return status.ok() && status->leader != NodeId(0) && status->applied == index &&
         status->last_index == index;
}

absl::StatusOr<LogEnds> ClusterLogs::CatchUp(Fiber& fiber,
                                             const std::vector<replica::BackupGroup>& groups,
                                             raft::Term term) {
  const MonoTime deadline = fiber.now() + kArchiveCatchUpTimeout;
  LogEnds ends;
  ASSIGN_OR_RETURN(ends.time, main_.Ask(fiber, deadline, [](Fiber&, replica::Replica& replica) {
    return replica.ReadTime().next_entry;
  }));
  absl::Status failure;
  fiber::RunInParallel(fiber, "archive.catch_up", groups.size(), [&](Fiber& own, size_t i) {
    const replica::BackupGroup& group = groups[i];
    const auto applied = main_.Of(group.id).Ask(
        own, deadline,
        [deadline](Fiber& serving, replica::Replica& replica) -> absl::StatusOr<raft::Index> {
          RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
          return replica.status().applied;
        });
    if (applied.ok()) {
      ends.applied[group.id] = *applied;
    } else {
      failure = absl::UnavailableError(absl::StrCat(
          "group ", group.id.value(), " cannot be read: ", applied.status().message()));
    }
  });
  // So no later leader's branch begins before `ends.time`.
  ASSIGN_OR_RETURN(const std::optional<raft::Term> led, LedTerm(fiber));
  if (led != term || !ends.applied.contains(options_.group))
    return absl::AbortedError("this member cannot confirm that it leads");
  RETURN_IF_ERROR(failure);
  return ends;
}

absl::StatusOr<WallTime> ClusterLogs::LatestTime(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<replica::BackupGroup> groups, Groups(fiber));
  WallTime latest;
  for (const replica::BackupGroup& group : groups) {
    const auto read = [](Fiber&, replica::Replica& replica) {
      return replica.ReadTime().next_entry;
    };
    ASSIGN_OR_RETURN(const WallTime time,
                     main_.Of(group.id).Ask(fiber, fiber.now() + replica::kLocalTimeout, read));
    latest = std::max(latest, time);
  }
  return latest;
}

absl::StatusOr<std::string> ClusterLogs::CallShardOf(Fiber& fiber, GroupId group, NodeId node,
                                                     std::string request) {
  const MonoTime deadline = fiber.now() + kArchiveCallTimeout;
  return main_.Of(group).Ask(fiber, deadline,
                             [&directory = directory_, group, node, request = std::move(request),
                              deadline](Fiber& serving, replica::Replica&) {
                               return directory.slot(directory.ShardOf(group))
                                   .calls->Call(serving, node, replica::kArchiveMethod, request,
                                                deadline);
                             });
}

std::vector<NodeId> ClusterLogs::OtherMembers(Fiber& fiber) {
  std::vector<NodeId> others;
  const auto list = main_.Members(fiber, fiber.now() + replica::kLocalTimeout);
  if (!list.ok()) return others;
  for (const replica::Member& member : (*list)->members) {
    if (member.id != environment_.node) others.push_back(member.id);
  }
  return others;
}

absl::StatusOr<replica::ArchivePart> ClusterLogs::Read(
    Fiber& fiber, GroupId group, const std::optional<replica::LogPosition>& after, uint64_t bytes) {
  const auto ask = [&](NodeId node) -> absl::StatusOr<replica::ArchivePart> {
    ASSIGN_OR_RETURN(
        const std::string reply,
        CallShardOf(fiber, group, node, replica::ArchiveReadRequest(group, after, bytes)));
    replica::MemberReader in(reply);
    replica::ArchivePart part = replica::ArchivePart::Read(in);
    if (!in.done() || part.group != group || part.after != after.value_or(part.after))
      return absl::InternalError("a member has sent other entries than the archive asked for");
    return part;
  };
  absl::StatusOr<replica::ArchivePart> own = ask(environment_.node);
  if (!absl::IsNotFound(own.status())) return own;
  for (const NodeId node : OtherMembers(fiber)) {
    absl::StatusOr<replica::ArchivePart> part = ask(node);
    if (!part.ok() || part->is_empty()) continue;
    marks::Reach({"archive.read_from_peer"});
    return part;
  }
  return own;
}

void ClusterLogs::Keep(Fiber& fiber, const replica::ArchiveMarks& marks) {
  const auto groups = Groups(fiber);
  if (!groups.ok()) return;
  std::vector<NodeId> nodes = marks.empty() ? std::vector<NodeId>() : OtherMembers(fiber);
  nodes.push_back(environment_.node);
  std::set<ShardId> shards;
  std::vector<std::pair<GroupId, NodeId>> calls;
  for (const replica::BackupGroup& group : *groups) {
    if (!shards.insert(directory_.ShardOf(group.id)).second) continue;
    for (const NodeId node : nodes) calls.emplace_back(group.id, node);
  }
  const std::string request = replica::ArchiveKeepRequest(
      marks, options_.disk_reserve_bytes + kLogGrowthSegments * options_.log.segment_bytes);
  fiber::RunInParallel(fiber, "archive.keep", calls.size(), [&](Fiber& own, size_t i) {
    // A member that misses a mark only keeps more.
    CallShardOf(own, calls[i].first, calls[i].second, request).IgnoreError();
  });
}

}  // namespace lockstep::backups
