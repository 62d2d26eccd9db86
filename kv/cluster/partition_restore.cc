#include "kv/cluster/partition_restore.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/restore.h"
#include "kv/cluster/lost_stamps.h"
#include "kv/cluster/stamp_clock.h"
#include "kv/partitions/restored_ranges.h"

namespace lockstep::system {
namespace {

using RestoredByGroup = std::map<GroupId, ranges::RestoredPartition>;
using SpanState = ranges::CoveredSpan::State;

absl::StatusOr<std::vector<ranges::PartitionCopy>> ReadCopies(Fiber& fiber,
                                                              replica::RestoredGroups& groups,
                                                              const Catalog& catalog,
                                                              const RestoredByGroup& partitions) {
  const replica::BackupManifest& manifest = groups.manifest();
  // Partitions that were created during the backup are rightly empty.
  const bool predates_all = !manifest.is_offline && manifest.timestamp == 0;
  std::vector<ranges::PartitionCopy> copies;
  for (const auto& [group, one] : partitions) {
    if (!predates_all && std::ranges::count(manifest.groups, group, &replica::BackupGroup::id) == 0)
      continue;
    ASSIGN_OR_RETURN(copies.emplace_back(),
                     ranges::ReadCopy(fiber, group, one.descriptor, *one.rows->Snapshot()));
    if (!manifest.is_offline) continue;
    ASSIGN_OR_RETURN(const std::set<NodeId> members,
                     replica::MembersWithCopy(fiber, groups, group));
    const std::vector<NodeId> serving = catalog.layout.Of(group).serving;
    copies.back().is_current = std::ranges::any_of(members, [&](NodeId node) {
      return serving.empty() || std::ranges::count(serving, node) > 0;
    });
  }
  return copies;
}

std::string DescribeHolders(const replica::MemberList& members, const Catalog& catalog,
                            GroupId group) {
  std::vector<std::string> names;
  for (const NodeId node : catalog.layout.Of(group).serving) {
    const replica::Member* const member = members.FindAny(node);
    names.push_back(member == nullptr || member->name.empty()
                        ? absl::StrCat(absl::Hex(node.value()))
                        : member->name);
  }
  return absl::StrCat("partition ", group.value(), " on ",
                      names.empty() ? "all members" : absl::StrJoin(names, ", "));
}

absl::Status CheckNothingIsMissing(const replica::RestoredGroups& groups, const Catalog& catalog,
                                   const std::vector<ranges::CoveredSpan>& spans, bool is_allowed) {
  const replica::MemberList& members = groups.manifest().members;
  std::vector<std::string> missing;
  for (const ranges::CoveredSpan& one : spans) {
    if (one.state == SpanState::kCurrent) continue;
    std::string holders = DescribeHolders(members, catalog, one.listed);
    const TransferRow* const row = catalog.layout.TransferOf(one.listed);
    if (row != nullptr && row->transfer.source == one.listed &&
        row->transfer.span.Overlaps(one.span))
      holders += ", or " + DescribeHolders(members, catalog, row->transfer.target);
    missing.push_back(absl::StrCat(ranges::Shown(one.span), " (", holders, ")"));
    if (!is_allowed) continue;
    groups.Report(absl::StrCat("the range ", missing.back(),
                               one.state == SpanState::kMissing
                                   ? " is lost, and starts empty"
                                   : " comes from an outdated copy, which ends at " +
                                         replica::FormatBackupTime(groups.LastTime(one.group)),
                               "; transactions that wrote to it may be partial"));
  }
  if (missing.empty() || is_allowed) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("key ranges are missing: ", absl::StrJoin(missing, "; "),
                   ". Run `lockstep backup create --data-dir` on every surviving member, and pass "
                   "all files to `lockstep backup restore`. If no member has these ranges, add "
                   "--allow-missing-ranges there to accept their loss"));
}

// A group without a placement is on all members, from where the planner takes it to its factor.
SystemChange RewriteLayout(const Catalog& catalog, const std::vector<ranges::Partition>& assigned) {
  SystemChange change;
  std::set<std::string> chosen_bounds;
  for (const ranges::Partition& one : catalog.partitions) {
    if (!catalog.automatic.contains(one.group)) chosen_bounds.insert(one.range.begin);
  }
  for (const ranges::Partition& one : assigned) {
    const ranges::Partition* const old = catalog.FindPartition(one.group);
    if (old == nullptr || old->range != one.range || old->epoch != one.epoch)
      SetRange(one, !chosen_bounds.contains(one.range.begin), change);
  }
  for (const auto& one : catalog.layout.placements)
    change.deletes.push_back(PlacementKey(one.first));
  for (const auto& one : catalog.layout.transfers) change.deletes.push_back(TransferKey(one.first));
  for (const auto& one : catalog.layout.nodes) change.deletes.push_back(NodeRowKey(one.first));
  return change;
}

// Up to here the restored partitions have every change that the old cluster had.
ranges::Stamp LastCompleteStamp(const RestoredByGroup& partitions,
                                const std::vector<ranges::CoveredSpan>& spans,
                                const ranges::RestoreCut& cut) {
  ranges::Stamp last = spans.empty() ? kFirstStamp : cut.stamp.value_or(ranges::kNewest);
  for (const ranges::CoveredSpan& one : spans) {
    if (one.state != SpanState::kCurrent) return kFirstStamp;
    if (!cut.is_complete) last = std::min(last, partitions.at(one.group).end);
  }
  return last;
}

}  // namespace

absl::Status RestorePartitions(Fiber& fiber, replica::RestoredGroups& groups,
                               const Catalog& catalog, const RestoreOptions& restore) {
  RestoredByGroup partitions;
  ranges::Stamp newest = 0;
  for (const replica::HostedGroup& one : catalog.groups) {
    const std::optional<ranges::Descriptor> descriptor = DescriptorOf(one);
    if (!descriptor) continue;
    partitions[one.group] = {*descriptor, &groups.Rows(one.group), groups.LastTime(one.group).ns};
    ASSIGN_OR_RETURN(const ranges::Head head,
                     ranges::ReadHead(fiber, *groups.Rows(one.group).Snapshot()));
    newest = std::max({newest, head.time, groups.LastTime(one.group).ns});
  }
  const replica::BackupManifest& manifest = groups.manifest();
  ranges::RestoreCut cut{restore.partitions_at, !manifest.is_offline};
  if (cut.is_complete)
    cut.stamp = std::min(manifest.timestamp, cut.stamp.value_or(ranges::kNewest));
  ASSIGN_OR_RETURN(const auto copies, ReadCopies(fiber, groups, catalog, partitions));
  const std::vector<ranges::CoveredSpan> spans =
      ranges::Cover(catalog.partitions, copies, cut.is_complete);
  RETURN_IF_ERROR(CheckNothingIsMissing(groups, catalog, spans, restore.allows_missing_ranges));

  std::set<GroupId> seen;
  std::vector<ranges::RestoredPartition> suppliers;
  for (const ranges::CoveredSpan& one : spans) {
    if (one.state != SpanState::kMissing && seen.insert(one.group).second)
      suppliers.push_back(partitions.at(one.group));
  }
  const auto report = [&](const std::string& text) { groups.Report(text); };
  RETURN_IF_ERROR(ranges::ReconcilePartitions(fiber, suppliers, cut, report).status());
  ASSIGN_OR_RETURN(const auto assigned, ranges::AssignRanges(fiber, partitions, spans, newest));

  SystemChange change = RewriteLayout(catalog, assigned);
  AddLostStamps(LastCompleteStamp(partitions, spans, cut), ranges::kNewest, change);
  change.puts.emplace_back(kCatalogKey, "");
  RETURN_IF_ERROR(TookEffect(groups.Apply(fiber, kSystemGroup, ChangeCommand(change))).status());
  if (newest == 0) return absl::OkStatus();
  // The member's system group may lag behind its partitions.
  return TookEffect(groups.Apply(fiber, kSystemGroup, RaiseBoundCommand(newest + 1))).status();
}

}  // namespace lockstep::system
