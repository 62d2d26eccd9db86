// A data directory that begins with a state, as if the member had been there when it was written:
// how a cluster is made from a backup. All its members must begin with the same state.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_SEED_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_SEED_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/ids.h"
#include "framework/machine/ordered_store.h"
#include "framework/node/directory/identity.h"
#include "framework/node/group_host.h"
#include "framework/raft/entry.h"
#include "framework/runtime/environment.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// The cluster that begins with these bytes. A member that begins with others, or with none, belongs
// to another cluster, and is refused by its peers.
ClusterId SeededCluster(ClusterId cluster, std::string_view content);

// How one group of a new cluster starts.
struct GroupSeed final {
  GroupId group;
  raft::SnapshotMeta applied;  // as in the group's store
  // Committed entries that the node applies when it starts.
  std::vector<raft::Entry> entries{};
  std::optional<HostedGroup> hosted{};
  uint32_t agreed_version = wire::kProtocolVersion;
};

// Commits, and waits while the store pushes back. Suspends.
absl::Status CommitWaiting(Fiber& fiber, machine::GroupStore& store,
                           std::unique_ptr<machine::StoreTransaction> transaction);

// Adds the framework's rows to a group that has only its service's rows, and flushes. Suspends.
absl::StatusOr<GroupSeed> SeedState(Fiber& fiber, const Identity& identity, GroupId group,
                                    machine::OrderedStore& store);

// Creates the log of the environment's shard in the shard's `directory`. Durable on return.
// RESOURCE_EXHAUSTED: the disk is full. Suspends.
absl::Status SeedLog(Fiber& fiber, runtime::Environment& environment, const std::string& directory,
                     ClusterId cluster, const std::vector<GroupSeed>& groups);

// Claims the shard's directory for `identity`, which has no data yet, and gives it a log that
// begins behind the group's state in `store`: the rows of the service alone, to which those of the
// framework are added. The members have agreed on this program's protocol. Durable on return.
// Suspends. REQUIRES: identity.initial is who the cluster begins with.
absl::Status SeedGroup(Fiber& fiber, runtime::Environment& environment,
                       const std::string& directory, const Identity& identity, GroupId group,
                       machine::OrderedStore& store);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_SEED_H_
