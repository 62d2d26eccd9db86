// RangesRoutes: the partitioned keyspace as JSON over HTTP (docs/partition-clients.md).
#ifndef LOCKSTEP_KV_GATEWAY_RANGES_ROUTES_H_
#define LOCKSTEP_KV_GATEWAY_RANGES_ROUTES_H_

#include <cstddef>

#include "framework/gateway/gateway.h"

namespace lockstep::kv {

// Serves /v3/ranges/METHOD, in lower case, and passes other paths to `others`. Unlike etcd's routes
// it rejects unknown fields: a misspelled `read_keys` would commit without a check for conflicts.
class RangesRoutes final : public edge::HttpHandler {
 public:
  // The arguments are those of gateway::Gateway.
  RangesRoutes(edge::GrpcServer& server, edge::HttpHandler& others, size_t calls_max,
               const gateway::Authorizer& authorize);

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return gateway_.Refuse(refusal);
  }

 private:
  gateway::Gateway gateway_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_GATEWAY_RANGES_ROUTES_H_
