// Calls the Ranges service through its JSON routes.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_RANGES_JSON_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_RANGES_JSON_H_

#include <string>
#include <string_view>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "workloads/cluster/mixed/turn.h"

namespace lockstep::mixed {

// Stands in for a unary gRPC call, so the same oracles judge both. Suspends.
// REQUIRES: `http` is new, because it would repeat a request on a kept connection.
edge::GrpcResult CallRangesAsJson(Fiber& fiber, Stage& stage, edge::HttpClient& http,
                                  std::string_view method, const std::string& request,
                                  const edge::Metadata& metadata, MonoTime deadline);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_RANGES_JSON_H_
