#include "workloads/cluster/admin_calls.h"

#include "framework/edge/grpc/grpc_client.h"
#include "kv/cluster/system_rows.h"
#include "sim/cluster/premises/replica_premises.h"

namespace lockstep::system {

void WatchDepartures(const replica::NodeOptions& options) {
  auto* const premises =
      dynamic_cast<sim::ReplicaPremises*>(replica::PremisesOf(options.observer, options.group));
  if (premises == nullptr) return;
  for (const GroupId group : {options.group, kSystemGroup})
    premises->departures().ExpectKeeping(group);
}

void ConfigureSimulatedNode(replica::NodeOptions& options, const SystemOptions& system) {
  WatchDepartures(options);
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
