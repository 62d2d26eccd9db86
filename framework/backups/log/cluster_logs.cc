#include "framework/backups/log/cluster_logs.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/backups/schedule.h"
#include "framework/base/marks.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/machine/history.h"
#include "framework/members/envelope.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/safety/census.h"
#include "framework/node/timeouts.h"
#include "framework/replica/group_build.h"

namespace lockstep::backups {
namespace {

using replica::kArchiveCatchUpTimeout;

// A member that does not answer may have entries that the others lack.
constexpr Duration kSilentMemberTimeout = Seconds(10);
// Between two checks of the free space, the log may grow by so many of its segments.
constexpr uint64_t kLogGrowthSegments = 8;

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
    RETURN_IF_ERROR(CheckMayArchiveLog(replica.agreed_version()));
    ASSIGN_OR_RETURN(const machine::History history,
                     machine::ReadHistory(serving, *replica.Snapshot()));
    if (history.has_begun()) return history.id;
    return absl::FailedPreconditionError("the log archive begins with the cluster's first command");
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

const replica::PlacedBackup* ClusterLogs::placed_backup() const {
  return replica::GroupModules::OfNode(main_).manager().placed_backup();
}

absl::StatusOr<std::vector<replica::BackupGroup>> ClusterLogs::UnplacedGroups(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<replica::GroupOptions> fixed, replica::GroupsOf(options_));
  ASSIGN_OR_RETURN(const std::vector<replica::HostedGroup> hosted,
                   main_.Hosted(fiber, fiber.now() + replica::kLocalTimeout));
  std::vector<replica::BackupGroup> groups;
  groups.reserve(fixed.size() + hosted.size());
  for (const replica::GroupOptions& one : fixed) groups.push_back({one.group, std::nullopt});
  for (const replica::HostedGroup& one : hosted) {
    if (!is_placed_.contains(one.group))
      is_placed_[one.group] = replica::IsPlacedGroup(options_, environment_, one);
    if (!is_placed_.at(one.group)) groups.push_back({one.group, one});
  }
  return groups;
}

absl::StatusOr<std::vector<replica::BackupGroup>> ClusterLogs::Groups(Fiber& fiber) {
  ASSIGN_OR_RETURN(std::vector<replica::BackupGroup> groups, UnplacedGroups(fiber));
  for (const auto& [id, placed] : placed_.groups()) groups.push_back({id, placed.hosted});
  return groups;
}

absl::StatusOr<bool> ClusterLogs::HasAll(Fiber& fiber,
                                         const std::vector<replica::BackupGroup>& groups) {
  const std::vector<NodeId> members = Members(fiber);
  std::vector<replica::GroupPlan> plans;
  RETURN_IF_ERROR(replica::GroupModules::OfNode(main_).manager().ListGroups(
      fiber, fiber.now() + kArchiveCatchUpTimeout, plans));
  const auto is_placed = [](const replica::GroupPlan& plan) { return plan.copies > 0; };
  if (placed_backup() != nullptr && std::ranges::any_of(plans, is_placed)) {
    std::vector<replica::PlacedGroup> located = placed_backup()->locate();
    std::erase_if(located, [&](const auto& one) { return one.hosted.group == options_.group; });
    for (replica::PlacedGroup& one : located) {
      if (one.nodes.empty()) one.nodes = members;
    }
    if (!placed_.Locate(located)) return false;
  }
  for (const replica::GroupPlan& plan : plans) {
    if (!std::ranges::contains(groups, plan.group, &replica::BackupGroup::id))
      return absl::FailedPreconditionError(plan.name + " is not open on this member yet");
  }
  return true;
}

bool ClusterLogs::IsStamped(GroupId group) const {
  return placed_.groups().contains(group) && placed_backup()->draw_stamp;
}

GroupId ClusterLogs::catalog() const {
  return placed_backup() != nullptr ? placed_backup()->catalog : GroupId();
}

void ClusterLogs::ReadClock(const replica::ArchivePart& part,
                            std::vector<replica::ClockReading>& readings) const {
  for (const raft::Entry& entry : part.Decode().value_or(replica::ArchivedEntries()).entries) {
    if (entry.kind != raft::EntryKind::kCommand) continue;
    const std::optional<replica::ClockReading> reading = placed_backup()->read_clock(
        replica::DecodeEnvelope(*entry.payload)->command, {entry.timestamp_ns});
    // The command of a deposed leader may arrive after that of the next.
    if (reading && (readings.empty() || reading->stamp > readings.back().stamp))
      readings.push_back(*reading);
  }
}

bool ClusterLogs::AreIdleAt(Fiber& fiber, const std::vector<replica::BackupGroup>& groups,
                            const replica::ArchiveMarks& marks) {
  const auto is_idle_here = [&](const replica::BackupGroup& group) {
    if (placed_.groups().contains(group.id)) return true;
    const auto status = main_.Of(group.id).Status(fiber, fiber.now() + replica::kLocalTimeout);
    return status.ok() && marks.contains(group.id) && status->leader != NodeId(0) &&
           status->applied == marks.at(group.id) && status->last_index == status->applied;
  };
  // A new leader does not know the slots or partitions before its first HasAll.
  return groups.size() == marks.size() && std::ranges::all_of(groups, is_idle_here) &&
         placed_.AreIdleAt(fiber, marks);
}

absl::StatusOr<raft::Index> ClusterLogs::CatchUpHere(Fiber& fiber, GroupId group) {
  const MonoTime deadline = fiber.now() + kArchiveCatchUpTimeout;
  auto applied = main_.Of(group).Ask(
      fiber, deadline,
      [deadline](Fiber& serving, replica::Replica& replica) -> absl::StatusOr<raft::Index> {
        RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
        return replica.status().applied;
      });
  if (applied.ok()) return applied;
  return absl::UnavailableError(
      absl::StrCat("group ", group.value(), " cannot be read: ", applied.status().message()));
}

absl::StatusOr<WallTime> ClusterLogs::ReadTime(Fiber& fiber, GroupId group) {
  const auto read = [](Fiber&, replica::Replica& replica) { return replica.ReadTime().next_entry; };
  return main_.Of(group).Ask(fiber, fiber.now() + replica::kLocalTimeout, read);
}

absl::StatusOr<LogEnds> ClusterLogs::CatchUp(Fiber& fiber,
                                             const std::vector<replica::BackupGroup>& groups,
                                             raft::Term term) {
  LogEnds ends;
  ASSIGN_OR_RETURN(ends.time, ReadTime(fiber, options_.group));
  // The stamp comes first, so that the group which lists the partitions has all that preceded it.
  if (IsStamped(groups.back().id)) {
    ASSIGN_OR_RETURN(ends.stamp,
                     placed_backup()->draw_stamp(fiber, fiber.now() + kArchiveCatchUpTimeout));
  }
  absl::Status failure;
  const size_t unplaced = groups.size() - placed_.groups().size();
  fiber::RunInParallel(fiber, "archive.catch_up", unplaced + 1, [&](Fiber& own, size_t i) {
    if (i == unplaced) return failure.Update(placed_.CatchUp(own, ends.stamp, ends.applied));
    const absl::StatusOr<raft::Index> applied = CatchUpHere(own, groups[i].id);
    failure.Update(applied.status());
    if (applied.ok()) ends.applied[groups[i].id] = *applied;
  });
  // So no later leader's branch begins before `ends.time`.
  ASSIGN_OR_RETURN(const std::optional<raft::Term> led, LedTerm(fiber));
  if (led != term || !ends.applied.contains(options_.group))
    return absl::AbortedError("this member cannot confirm that it leads");
  RETURN_IF_ERROR(failure);
  return ends;
}

bool ClusterLogs::MayHaveMore(GroupId group, raft::Index index) const {
  const auto placed = placed_.groups().find(group);
  return placed == placed_.groups().end() || placed->second.end > index;
}

absl::StatusOr<WallTime> ClusterLogs::LatestTime(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<replica::BackupGroup> groups, UnplacedGroups(fiber));
  WallTime latest;
  for (const replica::BackupGroup& group : groups) {
    ASSIGN_OR_RETURN(const WallTime time, ReadTime(fiber, group.id));
    latest = std::max(latest, time);
  }
  return latest;
}

std::vector<NodeId> ClusterLogs::Members(Fiber& fiber) {
  std::vector<NodeId> nodes = {environment_.node};
  const auto list = main_.Members(fiber, fiber.now() + replica::kLocalTimeout);
  if (!list.ok()) return nodes;
  for (const replica::Member& member : (*list)->members) {
    if (member.id != environment_.node) nodes.push_back(member.id);
  }
  return nodes;
}

absl::StatusOr<replica::ArchivePart> ClusterLogs::Read(
    Fiber& fiber, GroupId group, const std::optional<replica::LogPosition>& after, uint64_t bytes) {
  const auto ask = [&](NodeId node) -> absl::StatusOr<replica::ArchivePart> {
    ASSIGN_OR_RETURN(const std::string reply,
                     calls_.Call(fiber, node, calls_.ShardOf(group),
                                 replica::ArchiveReadRequest(group, after, bytes)));
    replica::MemberReader in(reply);
    replica::ArchivePart part = replica::ArchivePart::Read(in);
    if (!in.done() || part.group != group || part.after != after.value_or(part.after))
      return absl::InternalError("a member has sent other entries than the archive asked for");
    return part;
  };
  const auto placed = placed_.groups().find(group);
  const bool is_placed = placed != placed_.groups().end();
  absl::StatusOr<replica::ArchivePart> first =
      ask(is_placed ? placed->second.nodes.front() : environment_.node);
  const bool is_missing = absl::IsNotFound(first.status());
  if (first.ok()) missing_since_.erase(group);
  if (!is_missing && (!is_placed || first.ok() || absl::IsAborted(first.status()))) return first;
  const std::vector<NodeId> nodes = is_placed ? placed->second.nodes : Members(fiber);
  absl::Status silence;
  for (const NodeId node : nodes | std::views::drop(1)) {
    absl::StatusOr<replica::ArchivePart> part = ask(node);
    if (MayPass(part.status())) silence = part.status();
    if (!part.ok() || (part->is_empty() && is_missing)) continue;
    marks::Reach({"archive.read_from_peer"});
    missing_since_.erase(group);
    return part;
  }
  if (!is_missing || silence.ok()) return first;
  const MonoTime since = missing_since_.try_emplace(group, fiber.now()).first->second;
  return fiber.now() < since + kSilentMemberTimeout ? silence : first.status();
}

void ClusterLogs::Keep(Fiber& fiber, const replica::ArchiveMarks& marks) {
  const std::vector<NodeId> nodes = marks.empty() ? std::vector{environment_.node} : Members(fiber);
  const std::string request = replica::ArchiveKeepRequest(
      marks, options_.disk_reserve_bytes + kLogGrowthSegments * options_.log.segment_bytes);
  fiber::RunInParallel(fiber, "archive.keep", nodes.size() * shard_count_,
                       [&](Fiber& own, size_t i) {
                         const ShardId shard(static_cast<uint32_t>(i % shard_count_));
                         // A member that misses a mark only keeps more.
                         calls_.Call(own, nodes[i / shard_count_], shard, request).IgnoreError();
                       });
}

}  // namespace lockstep::backups
