#include "system/testing/admin_calls.h"

#include "framework/edge/grpc/grpc_client.h"

namespace lockstep::system {

void ConfigureSimulatedNode(replica::NodeOptions& options, const SystemOptions& system) {
  options.protocol_version_max = wire::kProtocolVersion;
  options.is_new_cluster = true;
  kv::KvNodeOptions kv;
  kv.cluster = options.cluster;
  Configure(options, std::move(kv), system);
}

bool InsistOnAdmin(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                   const std::string& method, const std::string& request) {
  for (size_t endpoint = plan.index; plan.go_on(); ++endpoint) {
    edge::GrpcChannel channel(environment.scheduler, environment.network,
                              plan.endpoints[endpoint % plan.endpoints.size()]);
    const edge::GrpcResult result = channel.Call(fiber, "/lockstep.admin.v1.Admin/" + method,
                                                 request, {fiber.now() + Seconds(2)});
    if (result.ok() || result.code == edge::GrpcCode::kAlreadyExists) return true;
    fiber.SleepFor(Milliseconds(50));
  }
  return false;
}

}  // namespace lockstep::system
