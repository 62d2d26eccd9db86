// Keeps a mistaken or forgotten --force-new-cluster from removing members that have newer writes.
#ifndef LOCKSTEP_SERVER_BOOTSTRAP_FORCE_CHECK_H_
#define LOCKSTEP_SERVER_BOOTSTRAP_FORCE_CHECK_H_

#include "absl/status/statusor.h"
#include "framework/node/node_options.h"

namespace lockstep::server {

struct ForcedMember final {
  replica::JoinInfo cluster;  // as its data directory knows it
  NodeId id;
  bool is_flag_left_on = false;  // its last start had the flag too
};

// Returns true if the recovery may go ahead, and false if the member should start as usual.
// FAILED_PRECONDITION names the way out. Uses the peer addresses of `node`. Suspends.
absl::StatusOr<bool> MayForceNewCluster(Fiber& fiber, runtime::Network& peers,
                                        const replica::NodeOptions& node,
                                        const ForcedMember& member);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BOOTSTRAP_FORCE_CHECK_H_
