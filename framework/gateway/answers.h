// What callers of the gateway are told in the words of grpc-gateway, which etcd 3.4 is built with.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_ANSWERS_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_ANSWERS_H_

#include <string>

#include "framework/edge/grpc/grpc_types.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::gateway {

int HttpStatusOf(edge::GrpcCode code);

edge::HttpResponse JsonAnswer(int status, std::string json);
// {"error":"...","message":"...","code":3}, with the code's HTTP status.
edge::HttpResponse ErrorAnswer(const edge::GrpcStatus& status);
// {"error":{"grpc_code":5,"http_code":404,"message":"...","http_status":"Not Found"}}: the end of a
// stream that failed.
std::string StreamError(const edge::GrpcStatus& status);

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_ANSWERS_H_
