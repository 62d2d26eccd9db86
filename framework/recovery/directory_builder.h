// Builds the data directory of a member of a new cluster. After a crash at any step, the directory
// is as it was, or complete, or marked as an unfinished restore on which no node starts.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_DIRECTORY_BUILDER_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_DIRECTORY_BUILDER_H_

#include <functional>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/node/backup/seed.h"
#include "framework/node/directory/identity.h"
#include "framework/node/node_options.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// The file in the data directory that holds a member's data while ForceNewCluster rebuilds it.
inline constexpr char kRescueFileName[] = "force-new-cluster.backup";

// The stores of a node, by shard.
struct ShardStores final {
  machine::OrderedStore& Of(GroupId group) const { return *stores[group.value() % stores.size()]; }

  std::vector<std::unique_ptr<machine::OrderedStore>> stores;
};

// Writes the groups' states into the empty stores. May suspend; is unwound if a disk fills up.
using FillStores =
    std::function<absl::StatusOr<std::vector<GroupSeed>>(Fiber&, const ShardStores&)>;

// FAILED_PRECONDITION: the directory has a member's data. What an unfinished restore left does not
// count. Suspends.
absl::Status CheckHasNoMember(Fiber& fiber, runtime::Disk& disk);

// Deletes the data of all shards and builds them anew. Takes cluster, node, shard count and initial
// members from `identity` (the cluster only after `fill`), and `open_store` and `store_name` from
// `options`. One call builds all shards. Durable on return. RESOURCE_EXHAUSTED: a disk is full.
// Suspends.
absl::Status BuildDirectory(Fiber& fiber, runtime::Environment& environment,
                            const NodeOptions& options, const Identity& identity,
                            const FillStores& fill);

// Frees the space that a failed BuildDirectory took. The directory stays marked. Suspends.
absl::Status ClearUnfinishedDirectory(Fiber& fiber, runtime::Disk& disk, const NodeOptions& options,
                                      uint32_t shards);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_DIRECTORY_BUILDER_H_
