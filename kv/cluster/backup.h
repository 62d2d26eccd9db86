// What keyspaces, the catalog and partitions add to backup and restore.
#ifndef LOCKSTEP_KV_CLUSTER_BACKUP_H_
#define LOCKSTEP_KV_CLUSTER_BACKUP_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/node_options.h"
#include "kv/backup/revision_bump.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/partitions/partitions.h"

namespace lockstep::system {

// BackupOptions::service of `lockstep serve`.
inline constexpr char kServiceName[] = "kv";

// All members of a new cluster must use the same.
struct RestoreOptions final {
  int64_t revision_bump = kv::kDefaultRevisionBump;  // of every etcd keyspace
  // Drops the partitions' transactions after this stamp.
  std::optional<ranges::Stamp> partitions_at{};
  // After the bump, revisions continue from the clock (kv/state/mvcc/revision_gap.h).
  bool skips_to_clock = true;
  // Key ranges without a current copy do not fail the restore. They get an outdated one, or start
  // empty.
  bool allows_missing_ranges = false;
};

// Sets all that a restore needs to know about the service.
void ConfigureRestore(replica::NodeOptions& options, const RestoreOptions& restore = {});

// For Module::PrepareBackup. Waits until this node has the newest catalog and has opened all
// keyspaces. Returns a new stamp, or 0 without partitions. Suspends.
absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, CatalogFollower& follower,
                                      ranges::Partitions& partitions, MonoTime deadline);

// For PlacedBackup::locate, ServePins and PlacedBackup::check.
std::vector<replica::PlacedGroup> LocatePartitions(const Catalog& catalog);
absl::StatusOr<std::string> DescribePinnedPartition(Fiber& fiber, const replica::HostedGroup& group,
                                                    const machine::StoreView& view);
absl::Status CheckPinnedPartitions(const Catalog& catalog,
                                   const std::map<GroupId, std::string>& descriptions,
                                   int64_t timestamp);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_BACKUP_H_
