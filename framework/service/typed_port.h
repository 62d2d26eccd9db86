// The client port of a typed service: its gRPC methods, authentication, and calls that wait.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PORT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PORT_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/service/method_guard.h"
#include "framework/service/service_gate.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// Adds the rpcs and reflection, and restricts lockstep.Group's Propose and Query to the service's
// own methods. Borrows its arguments. REQUIRES: the registry has lockstep.Group.
void AddTypedMethods(ServiceGate& gate, ServiceGroups& groups, MethodGuard& guard,
                     edge::GrpcRegistry& registry);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PORT_H_
