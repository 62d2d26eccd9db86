#include "framework/recovery/restore.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/initial_cluster.h"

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
  members.version = manifest.members.version + 1;
  members.removed = std::move(removed);
  const auto is_hosted = [](const BackupGroup& group) { return group.hosted.has_value(); };
  if (!manifest.members.founders.empty() || std::ranges::any_of(manifest.groups, is_hosted)) {
    for (const Member& member : members.members) members.founders.push_back(member.id);
  }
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
  const auto self = options.members.find(environment.node);
  if (self == options.members.end() || self->second.empty()) {
    return absl::InvalidArgumentError("this node is not among the members of the new cluster");
  }
  RETURN_IF_ERROR(CheckHasNoMember(fiber, environment.disk));
  Identity identity;
  identity.node = environment.node;
  identity.shard_count = static_cast<uint32_t>(self->second.size());
  identity.initial = InitialMembers(options.members, options.names);
  // Members that start with different states must refuse each other.
  // A sole member has nobody to agree with, so it also differs from earlier restores of this file.
  const uint64_t nonce =
      identity.initial.size() == 1 ? environment.random.Draw("restore.cluster") : 0;
  identity.cluster = RestoredCluster(
      options.cluster,
      absl::StrCat(backup.manifest().id, "v", options.protocol_version_max,
                   options.make_machine ? "+" : "-", options.backup.holds_outbox ? "held" : "live",
                   EncodeMembers(identity.initial), nonce == 0 ? "" : absl::StrCat(nonce)));
  RETURN_IF_ERROR(ReplaceWithBackup(fiber, environment, options, identity, {}, backup, report));
  return ReadIdentity(fiber, environment.disk, ShardPath(ShardId(0)));
}

}  // namespace lockstep::replica
