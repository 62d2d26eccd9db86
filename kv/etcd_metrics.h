// A node's figures under the names, units and buckets that etcd has, so that dashboards and alerts
// which were made for etcd go on working. Those that every service has are in member_metrics.h.
#ifndef LOCKSTEP_KV_ETCD_METRICS_H_
#define LOCKSTEP_KV_ETCD_METRICS_H_

#include <cstddef>

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/metric_text.h"
#include "framework/fiber/scheduler.h"
#include "kv/api/caller.h"
#include "kv/api/options.h"

namespace lockstep::kv {

class Services;

// Adds what the node can tell just now. `calls` and `services` are those of its client port.
// Suspends.
void WriteEtcdMetrics(Fiber& fiber, Caller& caller, const ServiceOptions& options,
                      const edge::GrpcRegistry& calls, Services& services, edge::MetricText& text);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_ETCD_METRICS_H_
