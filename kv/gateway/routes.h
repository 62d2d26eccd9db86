// Routes: which HTTP path calls which gRPC method.
#ifndef LOCKSTEP_KV_GATEWAY_ROUTES_H_
#define LOCKSTEP_KV_GATEWAY_ROUTES_H_

#include <string_view>

#include "absl/types/span.h"
#include "framework/gateway/gateway.h"

namespace lockstep::kv {

struct Route final {
  std::string_view path;    // "/kv/range", behind "/v3"
  std::string_view method;  // "/etcdserverpb.KV/Range"
};

// What etcd's protos say in `google.api.http`: a method of a new service is a line here.
absl::Span<const Route> Routes();

// The method behind a path of etcd's gateway ("/v3/kv/range", as /v3beta/ and /v3alpha/ too); "" if
// there is none.
std::string_view MethodAt(std::string_view path);
// Whether the path belongs to the gateway, with or without a method behind it.
bool IsGatewayPath(std::string_view path);

// These routes and their messages. As in etcd, unknown fields of a request are ignored.
gateway::Api GatewayApi(gateway::Authorizer authorize = nullptr);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_GATEWAY_ROUTES_H_
