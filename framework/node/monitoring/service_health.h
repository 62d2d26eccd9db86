// Answers gRPC's health service on a client port, by service name.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MONITORING_SERVICE_HEALTH_H_
#define LOCKSTEP_FRAMEWORK_NODE_MONITORING_SERVICE_HEALTH_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_types.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {

// The empty name is always SERVING. "liveness" follows /livez of `pages`. "readiness" and every
// service in `registry` follow /readyz. Without those pages, a port is live, and it is ready while
// `client` can serve a linearizable read. All arguments outlive the calls.
void AddServiceHealth(edge::GrpcRegistry& registry, edge::HttpHandler& pages, GroupClient& client);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MONITORING_SERVICE_HEALTH_H_
