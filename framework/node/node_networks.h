// NodeNetworks: how a shard reaches its peers and is reached by clients, encrypted or not.
#ifndef LOCKSTEP_FRAMEWORK_NODE_NODE_NETWORKS_H_
#define LOCKSTEP_FRAMEWORK_NODE_NODE_NETWORKS_H_

#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "framework/edge/connection_limit.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/node.h"
#include "framework/node/peers/peer_schemes.h"
#include "framework/node/wildcard_network.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// Owned by RunNode; outlives everything that the shard opens.
class NodeNetworks final {
 public:
  // Loads the credentials that the options ask for. INVALID_ARGUMENT or what loading them says,
  // with whose they are. Suspends.
  static absl::StatusOr<std::unique_ptr<NodeNetworks>> Open(Fiber& fiber,
                                                            runtime::Environment& environment,
                                                            const NodeOptions& options);
  NodeNetworks(const NodeNetworks&) = delete;
  NodeNetworks& operator=(const NodeNetworks&) = delete;

  // The shard's environment, whose network is the one between peers.
  runtime::Environment& environment() { return *environment_; }
  // For clients, in the clear.
  runtime::Network& plain() { return plain_; }
  runtime::Network& clients() { return client_tls_ ? *client_tls_ : plain(); }
  // In the clear, and outside the limit on clients' connections.
  runtime::Network& monitors() { return sockets_; }
  // The same with TLS. REQUIRES: shard 0, and the options have `metrics_listen_tls`.
  runtime::Network& secure_monitors() { return *metrics_tls_; }
  // Adds the expiry times of the certificates in use.
  void WriteMetrics(edge::MetricText& text) const;
  const edge::ConnectionLimit& connections() const { return plain_; }
  // Keeps the credentials fresh, in fibers of the scope.
  void Spawn(fiber::Scope& scope);

 private:
  NodeNetworks(const runtime::Environment& environment, const NodeOptions& options);
  absl::Status OpenPeers(Fiber& fiber, runtime::Environment& given, const NodeOptions& options);

  WildcardNetwork sockets_;
  edge::ConnectionLimit plain_;
  std::unique_ptr<edge::TlsNetwork> peer_tls_;
  // Both are null unless peers are dialed with another certificate than they are served with.
  std::unique_ptr<edge::TlsNetwork> peer_client_tls_;
  std::unique_ptr<runtime::Network> split_peer_tls_;
  std::unique_ptr<edge::TlsNetwork> client_tls_;
  std::optional<NodeTls> metrics_options_;  // metrics_tls_ borrows them
  std::unique_ptr<edge::TlsNetwork> metrics_tls_;
  std::optional<PeerNetwork> peers_;
  std::optional<runtime::Environment> environment_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_NODE_NETWORKS_H_
