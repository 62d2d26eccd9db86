#include "framework/node/storage/older_store.h"

#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/machine/unlisted_files.h"
#include "framework/node/directory/group_records.h"
#include "framework/node/directory/identity.h"
#include "framework/replica/state_gap.h"

namespace lockstep::replica {
namespace {

// The groups that a start opens and that may have a single voter, each with this node's id in it.
absl::StatusOr<std::map<GroupId, ReplicaId>> ReplicasToCheck(Fiber& fiber,
                                                             runtime::Environment& environment,
                                                             const NodeOptions& options,
                                                             const ShardInDoubt& shard,
                                                             RecoveredLog& log) {
  std::map<GroupId, ReplicaId> replicas;
  for (const GroupId group : shard.groups) replicas[group] = environment.node;
  GroupRecords records(environment.disk, ShardPath(environment.shard));
  RETURN_IF_ERROR(records.Load(fiber));
  for (const HostedGroup& hosted : records.groups()) {
    if (log.groups[hosted.group].snapshot.configuration.voters.size() != 1) continue;
    replicas[hosted.group] = environment.node;
    if (!options.describe_hosted) continue;
    ASSIGN_OR_RETURN(const HostedService service, options.describe_hosted(hosted, environment));
    replicas[hosted.group] = service.ids.ReplicaAt(environment.node);
  }
  return replicas;
}

}  // namespace

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenStoreIfInDoubt(
    Fiber& fiber, runtime::Environment& environment, const NodeOptions& options) {
  if (!options.store_reader.open) return nullptr;
  auto store = options.store_reader.open(fiber, environment,
                                         PathIn(ShardPath(environment.shard), options.store_name));
  if (absl::IsNotFound(store.status())) return nullptr;
  RETURN_IF_ERROR(store.status());
  ASSIGN_OR_RETURN(const bool is_in_doubt, machine::StoreHasUnlistedFiles(**store));
  if (!is_in_doubt) return nullptr;
  return store;
}

absl::Status CheckUnlistedFilesMayGo(Fiber& fiber, runtime::Environment& environment,
                                     const NodeOptions& options, const ShardInDoubt& shard,
                                     machine::OrderedStore& store) {
  const std::string directory = ShardPath(environment.shard);
  auto log = ExamineLog(fiber, environment.disk, PathIn(directory, "log"),
                        {shard.cluster, environment.node, environment.shard}, options.log.cipher);
  if (absl::IsDataLoss(log.status()) || absl::IsNotFound(log.status())) {
    if (shard.has_other_voter) return absl::OkStatus();
    return absl::DataLossError(
        absl::StrCat(log.status().message(),
                     "; there is no other member to mend it from: restore the data from a backup"));
  }
  RETURN_IF_ERROR(log.status());
  ASSIGN_OR_RETURN(const auto replicas, ReplicasToCheck(fiber, environment, options, shard, *log));
  SnapshotStore snapshots(environment.disk, PathIn(directory, "snapshots"));
  for (const auto& [group, self] : replicas) {
    const RecoveredGroup& logged = log->groups[group];
    const absl::Status gap = CheckGapCanBeFilled(
        fiber, {group, self, logged.snapshot, logged.entries}, *store.Group(group), snapshots);
    if (absl::IsDataLoss(gap))
      return absl::DataLossError(absl::StrCat(gap.message(), machine::kUnlistedFilesAdvice));
    RETURN_IF_ERROR(gap);
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
