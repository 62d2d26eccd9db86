// The peer network of a node that has not started yet.
#ifndef LOCKSTEP_SERVER_BOOTSTRAP_PEER_ACCESS_H_
#define LOCKSTEP_SERVER_BOOTSTRAP_PEER_ACCESS_H_

#include <functional>

#include "absl/status/status.h"
#include "framework/node/config/node_config.h"
#include "server/admin/command_loop.h"

namespace lockstep::server {

using PeerWork = std::function<absl::Status(Fiber&, runtime::Network& peers)>;

// Runs `work` on `loop`. Its network dials and listens with the node's peer certificates. Blocks.
absl::Status RunWithPeers(CommandLoop& loop, const replica::NodeConfig& config,
                          const PeerWork& work);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BOOTSTRAP_PEER_ACCESS_H_
