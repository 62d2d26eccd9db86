// The client port of a typed service: its gRPC methods, and calls that wait.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PORT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PORT_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/node/group_client.h"
#include "framework/service/handlers.h"
#include "framework/service/service_gate.h"

namespace lockstep::service {

// Adds the rpcs and reflection, and restricts lockstep.Group's Propose and Query to the service's
// own methods. REQUIRES: the registry has lockstep.Group.
void AddTypedMethods(Handlers handlers, ServiceGate& gate, bool is_new_cluster,
                     edge::GrpcRegistry& registry, replica::GroupClient& client,
                     runtime::Environment& environment);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PORT_H_
