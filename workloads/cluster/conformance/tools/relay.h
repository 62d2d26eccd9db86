// Relay: a gRPC proxy before a node, at which a script can disturb calls and streams.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_RELAY_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_RELAY_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "client/connection.h"
#include "framework/edge/grpc/grpc_server.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {

// Runs on the script's host, and knows the methods that key caches, live migrations and standbys
// call.
class Relay final {
 public:
  Relay(ApiScript& api, size_t node);

  const runtime::Address& address() const { return listener_->address(); }
  // To the relay.
  client::Connection& connection() { return connection_; }

  // Runs with null before a call is forwarded, and then with each response, which it may change. An
  // error ends the call instead. May suspend.
  std::function<edge::GrpcStatus(std::string_view method, std::string* response)> intercept =
      [](std::string_view, std::string*) { return edge::GrpcStatus(); };

 private:
  edge::GrpcStatus Forward(Fiber& fiber, const edge::GrpcRequest& request,
                           edge::GrpcServerStream& stream);

  edge::GrpcChannel upstream_;
  edge::GrpcRegistry methods_;
  const std::unique_ptr<runtime::Listener> listener_;
  edge::GrpcServer server_;
  fiber::Scope serving_;
  client::Connection connection_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_RELAY_H_
