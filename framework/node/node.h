// RunNode: one shard of a node of a replicated service, from its data directory to its client port.
//
// The same function is what production runs on a real Environment and the simulator on its own. A
// service supplies a state machine and, if it wants its own API, gRPC handlers.
#ifndef LOCKSTEP_FRAMEWORK_NODE_NODE_H_
#define LOCKSTEP_FRAMEWORK_NODE_NODE_H_

#include <vector>

#include "absl/status/status.h"
#include "framework/fiber/sync.h"
#include "framework/node/group_client.h"
#include "framework/node/group_service.h"
#include "framework/node/node_options.h"  // IWYU pragma: export
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// What the shards of one node share. Owned by the composer, outlives them.
struct NodeShared final {
  explicit NodeShared(uint32_t shard_count) : directory(shard_count), drained(shard_count) {}
  ShardDirectory directory;
  // By shard, each its own: shard 0 has no client any more, who might need the others.
  std::vector<fiber::Event> drained;
};

// Runs this shard until `stop` is set (OK: leadership handed over, calls drained) or until
// something fails that the node must not survive; FAILED_PRECONDITION says that it must not come
// back as it is, and what to do (it was removed, say). Suspends.
absl::Status RunNode(Fiber& fiber, runtime::Environment& environment, const NodeOptions& options,
                     NodeShared& shared, fiber::Event& stop);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_NODE_H_
