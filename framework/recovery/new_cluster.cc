#include "framework/recovery/new_cluster.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/recovery/directory_builder.h"

namespace lockstep::replica {

absl::StatusOr<Identity> NewIdentity(Fiber& fiber, runtime::Environment& environment,
                                     const NodeOptions& options, uint64_t backup_id) {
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
      absl::StrCat(backup_id, "v", options.protocol_version_max, options.make_machine ? "+" : "-",
                   options.backup.holds_outbox ? "held" : "live", EncodeMembers(identity.initial),
                   nonce == 0 ? "" : absl::StrCat(nonce)));
  return identity;
}

void SucceedMembers(const BackupManifest& manifest, MemberList& members) {
  members.version = manifest.members.version + 1;
  const auto is_hosted = [](const BackupGroup& group) { return group.hosted.has_value(); };
  if (manifest.members.founders.empty() && std::ranges::none_of(manifest.groups, is_hosted)) return;
  for (const Member& member : members.members) members.founders.push_back(member.id);
}

}  // namespace lockstep::replica
