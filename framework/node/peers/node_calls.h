// NodeCalls: requests and replies between nodes, over their peer connections.
//
// A service uses them to reach groups that have no replica on this node. A request is delivered at
// most once. Only admitted peers can call, so a handler checks no user's permissions.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_NODE_CALLS_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_NODE_CALLS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/base/limits.h"
#include "framework/node/peers/peer_transport.h"

namespace lockstep::replica {

class WriteWindow;

inline constexpr size_t kNodeCallBytesMax = limits::kPeerFrameBytesMax - (size_t{1} << 20);

// Owned by a Shard and used on its thread. It reaches the same shard of other nodes.
class NodeCalls final {
 public:
  // May suspend, and should return by the deadline. Its error goes to the caller.
  using Handler =
      std::function<absl::StatusOr<std::string>(Fiber&, std::string request, MonoTime deadline)>;

  NodeCalls(runtime::Environment& environment, PeerTransport& transport)
      : environment_(environment), transport_(transport) {}

  // Runs the handler in a new fiber for each call of the method, until this fiber is unwound.
  // REQUIRES: no other fiber serves the method.
  void Serve(Fiber& fiber, uint8_t method, const Handler& handler);
  // `to` may be this node. UNAVAILABLE, RESOURCE_EXHAUSTED: the handler did not run, or said so
  // itself. DEADLINE_EXCEEDED: it may have run; a broken connection ends the wait early. Suspends.
  // REQUIRES: request and reply have at most kNodeCallBytesMax.
  absl::StatusOr<std::string> Call(Fiber& fiber, NodeId to, uint8_t method, std::string request,
                                   MonoTime deadline);
  // Call, for a request that `to` proposes to `group`. It first waits for its client's WriteWindow
  // here, so that a flood fills neither that log nor the connection.
  absl::StatusOr<std::string> CallToWrite(Fiber& fiber, NodeId to, GroupId group, uint8_t method,
                                          std::string request, MonoTime deadline);

  // The protocol version of a connected peer, or 0.
  uint32_t VersionOf(NodeId peer) const {
    return transport_.IsConnected(peer) ? transport_.VersionOf(peer) : 0;
  }

  // For the Shard. They do not suspend.
  void Receive(NodeId from, wire::NodeCall call);
  void OnConnectionLost(NodeId peer);

 private:
  struct Server final {
    const Handler& handler;
    fiber::Scope& fibers;
  };
  struct Pending final {
    NodeId to;
    absl::StatusOr<std::string> reply{};
    fiber::Event done{};
  };

  void Send(NodeId to, wire::NodeCall call);
  void Reply(NodeId to, uint64_t id, absl::StatusOr<std::string> reply);

  runtime::Environment& environment_;
  PeerTransport& transport_;
  std::map<uint8_t, Server> servers_;
  std::map<uint64_t, Pending*> pending_;
  std::map<std::pair<NodeId, GroupId>, std::shared_ptr<WriteWindow>> windows_;
  uint64_t last_id_ = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_NODE_CALLS_H_
