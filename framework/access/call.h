// Call: what the gate and the methods behind it know of a request.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_CALL_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_CALL_H_

#include <string>
#include <string_view>

#include "framework/edge/grpc/grpc_service.h"

namespace lockstep::access {

// One call of a client. Borrowed while its method runs.
struct Call final {
  Fiber& fiber;
  const edge::GrpcRequest& request;
  // Serialized; filled by a method that returns OK. Null if the method streams.
  std::string* response;

  std::string_view method() const { return {request.method.data(), request.method.size()}; }
  std::string_view message() const { return {request.message.data(), request.message.size()}; }
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_CALL_H_
