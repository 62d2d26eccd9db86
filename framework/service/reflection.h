// gRPC server reflection (grpc.reflection.v1 and v1alpha), for clients without the .proto files.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_REFLECTION_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_REFLECTION_H_

#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_service.h"

namespace lockstep::service {

// Shows the files that declare these rpcs and their imports, and no other file of the program.
void AddReflection(edge::GrpcRegistry& registry, const std::vector<std::string>& rpcs);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_REFLECTION_H_
