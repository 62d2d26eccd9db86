#include "kv/cluster/backup.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/members/history_keeper.h"
#include "framework/recovery/restored_groups.h"
#include "kv/cluster/cluster_rows.h"
#include "kv/cluster/named_holds.h"
#include "kv/cluster/partition_restore.h"
#include "kv/partitions/coverage.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/kv_machine.h"

namespace lockstep::system {
namespace {

constexpr Duration kGroupOpenPause = Milliseconds(20);

absl::Status BumpKeyspace(Fiber& fiber, machine::GroupStore& rows, const RestoreOptions& restore) {
  auto transaction = rows.Begin();
  RETURN_IF_ERROR(kv::BumpRevision(fiber, *transaction, restore.revision_bump));
  if (restore.skips_to_clock) RETURN_IF_ERROR(kv::OpenRevisionGap(fiber, *transaction));
  // A token names the revision of users and roles, which the restore has set back. One from a
  // discarded revision would outlast the next changes of its password. The first login draws a key.
  ASSIGN_OR_RETURN(const std::string token_key, kv::ReadTokenKey(fiber, *transaction));
  if (!token_key.empty()) kv::WriteTokenKey("", *transaction);
  return replica::CommitWaiting(fiber, rows, std::move(transaction));
}

absl::Status FinishRestore(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                           RestoreOptions restore) {
  restore.skips_to_clock &=
      restore.revision_bump > 0 && groups.AgreedVersion(main) >= replica::kHistoriesVersion;
  const auto bump = [&](GroupId keyspace) {
    // After a planned switch, watches resume and tokens stay valid.
    return groups.is_lossless() ? absl::OkStatus()
                                : BumpKeyspace(fiber, groups.Rows(keyspace), restore);
  };
  RETURN_IF_ERROR(bump(main));
  if (!groups.Has(kSystemGroup)) return groups.SetHostedGroups(fiber, {});
  ASSIGN_OR_RETURN(const std::vector<SystemRow> rows,
                   RowsOfAnswer(groups.Query(fiber, kSystemGroup, RowsQuery(kRowsPrefix))));
  ASSIGN_OR_RETURN(const Catalog catalog, ParseCatalog(rows));
  std::vector<replica::HostedGroup> hosted = catalog.groups;
  hosted.push_back(SystemGroup({}));
  RETURN_IF_ERROR(groups.SetHostedGroups(fiber, hosted));
  RETURN_IF_ERROR(RestorePartitions(fiber, groups, catalog, restore));
  // Without this row the first leader replaces the rows about the old members.
  RETURN_IF_ERROR(
      TookEffect(groups.Apply(fiber, kSystemGroup, ChangeCommand({{}, {kMembersVersionKey}})))
          .status());
  // No chain of incremental backups continues in a new history.
  for (const SystemRow& row : rows) {
    if (!IsHoldOfChain(row)) continue;
    RETURN_IF_ERROR(
        TookEffect(groups.Apply(fiber, kSystemGroup, ChangeCommand({{}, {row.key}}))).status());
  }
  for (const auto& [name, group] : catalog.keyspaces) RETURN_IF_ERROR(bump(group));
  return absl::OkStatus();
}

}  // namespace

void ConfigureRestore(replica::NodeOptions& options, const RestoreOptions& restore) {
  if (!options.make_machine)
    options.make_machine = [] { return std::make_unique<kv::KvMachine>(); };
  if (!options.describe_hosted) options.describe_hosted = DescribeGroup;
  options.backup.service = kServiceName;
  options.backup.finish_restore = [main = options.group, restore](Fiber& fiber,
                                                                  replica::RestoredGroups& groups) {
    return FinishRestore(fiber, groups, main, restore);
  };
}

std::vector<replica::PlacedGroup> LocatePartitions(const Catalog& catalog) {
  std::vector<replica::PlacedGroup> groups;
  for (const replica::HostedGroup& one : catalog.groups) {
    if (DescriptorOf(one)) groups.push_back({one, catalog.layout.Of(one.group).Routes()});
  }
  return groups;
}

absl::StatusOr<std::string> DescribePinnedPartition(Fiber& fiber, const replica::HostedGroup& group,
                                                    const machine::StoreView& view) {
  const std::optional<ranges::Descriptor> first = DescriptorOf(group);
  if (!first) return absl::InvalidArgumentError("the group is not a partition");
  ASSIGN_OR_RETURN(const ranges::PartitionCopy copy,
                   ranges::ReadCopy(fiber, group.group, *first, view));
  return ranges::EncodeCopy(copy);
}

absl::Status CheckPinnedPartitions(const Catalog& catalog,
                                   const std::map<GroupId, std::string>& descriptions,
                                   int64_t timestamp) {
  std::vector<ranges::PartitionCopy> copies;
  for (const auto& [group, bytes] : descriptions) {
    ASSIGN_OR_RETURN(copies.emplace_back(), ranges::DecodeCopy(group, bytes));
  }
  return ranges::CheckCoverage(catalog.partitions, copies, timestamp);
}

absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, CatalogFollower& follower,
                                      ranges::Partitions& partitions, MonoTime deadline) {
  const absl::Status refreshed = follower.Refresh(fiber, deadline).status();
  if (absl::IsNotFound(refreshed)) return 0;
  RETURN_IF_ERROR(refreshed);
  const Catalog catalog = follower.catalog();
  for (const replica::HostedGroup& one : catalog.groups) {
    if (DescriptorOf(one)) continue;
    while (!follower.main().Of(one.group).Term(fiber, deadline).ok()) {
      if (fiber.now() >= deadline) {
        return absl::UnavailableError(absl::StrCat("group ", one.group.value(), " is not open"));
      }
      fiber.SleepFor(kGroupOpenPause);
    }
  }
  if (catalog.partitions.empty()) return 0;
  return partitions.Draw(fiber, deadline);
}

}  // namespace lockstep::system
