// What a node of the key-value service answers over HTTP.
#ifndef LOCKSTEP_KV_HTTP_SIDE_H_
#define LOCKSTEP_KV_HTTP_SIDE_H_

#include <cstddef>
#include <memory>
#include <string>

#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/http/http_registry.h"
#include "framework/gateway/json_values.h"
#include "kv/gateway/http_access.h"

namespace lockstep::kv {

// GET /version, with etcd's version that the node speaks like, and a few words at /.
void AddPages(edge::HttpRegistry& pages, const std::string& version);

// Whether /v3/... is answered, and how many calls run there at a time (0: any number).
struct GatewayOptions final {
  bool is_there = true;
  size_t calls_max = 0;
  size_t values_max = gateway::kJsonValuesMax;  // of the JSON of one request
};

// Beside gRPC: the gateway, if there is one, in front of the pages. Borrows both.
std::unique_ptr<edge::HttpHandler> MakeHttpSide(edge::GrpcServer& server, edge::HttpHandler& pages,
                                                const GatewayOptions& gateway,
                                                const HttpAccessPolicy& access,
                                                const edge::GrpcRegistry::Guard& preview);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_HTTP_SIDE_H_
