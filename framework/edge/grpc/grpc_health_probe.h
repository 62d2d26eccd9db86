// grpc.health.v1.Health with a probe that does real work.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_HEALTH_PROBE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_HEALTH_PROBE_H_

#include <functional>

#include "framework/edge/grpc/grpc_health.h"

namespace lockstep::edge {

using SuspendingHealthProbe = std::function<GrpcHealth(Fiber& fiber, absl::string_view service)>;

// As AddHealthService, but the probe may suspend.
void AddSuspendingHealthService(GrpcRegistry& registry, SuspendingHealthProbe probe,
                                Duration watch_period = Seconds(1));

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_HEALTH_PROBE_H_
