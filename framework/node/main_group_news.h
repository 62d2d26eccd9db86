// What a node's other shards and groups need to know of its main group: the agreed versions, and
// the removed members that are still handing over their replicas.
//
// The results borrow the arguments, and belong to the shard of `environment`.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MAIN_GROUP_NEWS_H_
#define LOCKSTEP_FRAMEWORK_NODE_MAIN_GROUP_NEWS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "framework/node/group_client.h"
#include "framework/node/node_options.h"
#include "framework/replica/founding.h"
#include "framework/replica/held_entry.h"

namespace lockstep::replica {

// What one shard has been told.
struct MainGroupNews final {
  // What the group has agreed on; 0 until that is known.
  uint32_t protocol_version = 0;
  uint32_t machine_version = 0;
  // Removed members that it still keeps. Only on its shard and on shard 0.
  std::set<NodeId> departing;
  ClusterBuild build;
  std::map<GroupId, ProgramNeed> needs;  // of all groups
  std::set<ShardId> opened;              // the shards whose groups are all in `needs`
  uint64_t history = 0;                  // its HistoryTag
  // Only on shard 0: where each shard's replicas are held (holds/held_groups.h).
  std::map<ShardId, std::vector<HeldEntry>> held;
  // Only on shard 0, while it runs. Slot::rivals is the same, but cannot fence the node.
  RivalWatch* rivals = nullptr;
};

std::shared_ptr<const FoundingOptions> MainGroupFounding(runtime::Environment& environment,
                                                         ShardDirectory& directory,
                                                         const NodeOptions& options);
std::shared_ptr<const FoundingOptions> FurtherGroupFounding(runtime::Environment& environment,
                                                            ShardDirectory& directory,
                                                            bool has_main_machine);
// Makes the leader's duty depend on what RivalWatch publishes in `id`.
void FollowRivalWatch(const PublicId& id, ReplicaOptions& replica);

// Before any group of the slot's shard is opened.
void InitializeMainVersions(const NodeOptions& options, ShardDirectory::Slot& slot);
// After they are opened. Until all shards have called this, the node counts as needing its program.
void AnnounceOpenedGroups(runtime::Environment& environment, ShardDirectory& directory);
// For a client's serializable read or watch. Suspends while this node has applied nothing of its
// cluster, because it would answer from an empty store. Errors as Replica::AwaitFounding.
absl::Status AwaitFirstState(Fiber& fiber, GroupClient& group, MonoTime deadline);

// Shard 0 carries the calls between nodes, so it must reach a removed member until the main group
// has released it, even if they share no group there. `main` is on the shard of `environment`.
void AnnounceDepartures(runtime::Environment& environment, ShardDirectory& directory,
                        const Replica& main);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MAIN_GROUP_NEWS_H_
