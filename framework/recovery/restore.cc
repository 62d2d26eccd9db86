#include "framework/recovery/restore.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/recovery/new_cluster.h"

namespace lockstep::replica {
namespace {

void ReportLogEnds(const BackupReader& backup, const RecoveryReport& report) {
  for (size_t i = 0; i < backup.summaries().size(); ++i) {
    const BackupGroupSummary& summary = backup.summaries()[i];
    report(absl::StrCat("group ", backup.manifest().groups[i].id.value(), " ends at index ",
                        summary.last_index.value(), " (", FormatBackupTime(summary.last_time),
                        "); later writes that only other members had are missing"));
  }
}

}  // namespace

std::string FormatBackupTime(WallTime time) {
  if (time.ns == 0) return "never written";
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixNanos(time.ns),
                          absl::UTCTimeZone());
}

absl::Status CheckCanRestore(runtime::Environment& environment, const NodeOptions& options,
                             const BackupManifest& manifest) {
  if (manifest.service != options.backup.service) {
    return absl::FailedPreconditionError(
        absl::StrCat("the backup is of the service '", absl::CEscape(manifest.service), "', not '",
                     options.backup.service, "'; restore it with the program of that service"));
  }
  for (const BackupGroup& group : manifest.groups) {
    if (!group.hosted) continue;
    if (!options.describe_hosted) {
      return absl::FailedPreconditionError(
          absl::StrCat("group ", group.id.value(),
                       " was opened at run time by another service; restore the backup with the "
                       "program of that service and its flag --restore-from"));
    }
    RETURN_IF_ERROR(options.describe_hosted(*group.hosted, environment).status());
  }
  return absl::OkStatus();
}

absl::Status ReplaceWithBackup(Fiber& fiber, runtime::Environment& environment,
                               const NodeOptions& options, const Identity& identity,
                               std::vector<RemovedMember> removed, BackupReader& backup,
                               const RecoveryReport& report) {
  const BackupManifest& manifest = backup.manifest();
  RETURN_IF_ERROR(CheckCanRestore(environment, options, manifest));
  MemberList members = InitialList(identity.initial);
  members.removed = std::move(removed);
  SucceedMembers(manifest, members);
  const auto fill = [&](Fiber& filling, const ShardStores& stores) {
    auto seeds = RestoredGroups::Restore(
        filling, {environment, options, stores, backup, identity.cluster, members, report});
    if (seeds.ok() && manifest.is_offline) ReportLogEnds(backup, report);
    return seeds;
  };
  return BuildDirectory(fiber, environment, options, identity, fill);
}

absl::StatusOr<Identity> RestoreBackup(Fiber& fiber, runtime::Environment& environment,
                                       const NodeOptions& options, BackupReader& backup,
                                       const RecoveryReport& report) {
  ASSIGN_OR_RETURN(const Identity identity,
                   NewIdentity(fiber, environment, options, backup.manifest().id));
  RETURN_IF_ERROR(ReplaceWithBackup(fiber, environment, options, identity, {}, backup, report));
  return ReadIdentity(fiber, environment.disk, ShardPath(ShardId(0)));
}

}  // namespace lockstep::replica
