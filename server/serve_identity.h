// Who a node is, when the flags alone do not say it.
#ifndef LOCKSTEP_SERVER_SERVE_IDENTITY_H_
#define LOCKSTEP_SERVER_SERVE_IDENTITY_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "framework/node/config/node_config.h"
#include "server/serve.h"

namespace lockstep::server {

// The identity of shard 0; nothing if the directory has no data. DATA_LOSS. Blocks.
absl::StatusOr<std::optional<replica::Identity>> ReadIdentityBlocking(const std::string& data_dir);

// FAILED_PRECONDITION: the flags are those of another member than the directory's.
absl::Status CheckIsOwnDirectory(const replica::Identity& identity,
                                 const replica::NodeConfig& config);

// Fills in cluster, self and members. A data directory that is claimed has them, whatever the
// --initial flags say. A node without data that joins (--initial-cluster-state existing) asks the
// other members of --initial-cluster, which must have added it. With --join the node adds itself to
// that cluster first. CANCELLED: a signal ended the wait. Blocks.
absl::Status SettleIdentity(const std::string& data_dir, ServePlan& plan, runtime::Trace& trace);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_SERVE_IDENTITY_H_
