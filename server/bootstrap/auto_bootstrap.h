// --initial-cluster-state auto: the same flags create a cluster, add a member and replace a member
// that has lost its data (docs/decisions/0083).
#ifndef LOCKSTEP_SERVER_BOOTSTRAP_AUTO_BOOTSTRAP_H_
#define LOCKSTEP_SERVER_BOOTSTRAP_AUTO_BOOTSTRAP_H_

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "framework/node/config/node_config.h"
#include "framework/node/directory/identity.h"
#include "framework/runtime/trace.h"
#include "server/admin/client.h"

namespace lockstep::server {

// ParseNodeConfig for that state: this member need not be in --initial-cluster. The cluster id and
// the members of the result describe --initial-cluster until Bootstrap replaces them.
absl::StatusOr<replica::NodeConfig> ParseAutoConfig(const replica::NodeSettings& settings);

// Whether another cluster runs that was created without data, at an address where this node's
// cluster began. Suspends.
bool IsSupplanted(Fiber& fiber, runtime::Network& peers, const replica::Identity& identity,
                  const replica::NodeConfig& config);

struct BootstrapDevices final {
  runtime::Network& peers;
  runtime::Random& random;
  runtime::Trace& trace;
  fiber::Event& interrupted;
  // Returns a new connection to the URLs of --join.
  std::function<absl::StatusOr<std::unique_ptr<client::Connection>>(Fiber&)> connect;
};

// For a node without data. Waits until it has been added to the cluster or may create it, and puts
// its new identity into `config`. CANCELLED: it was interrupted. Suspends.
absl::Status Bootstrap(Fiber& fiber, const BootstrapDevices& devices, replica::NodeConfig& config);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BOOTSTRAP_AUTO_BOOTSTRAP_H_
