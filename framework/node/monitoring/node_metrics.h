// NodeMetrics: what a node tells monitors over HTTP: its figures as Prometheus text, and whether it
// lives.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MONITORING_NODE_METRICS_H_
#define LOCKSTEP_FRAMEWORK_NODE_MONITORING_NODE_METRICS_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_registry.h"
#include "framework/edge/metric_registry.h"
#include "framework/node/group_client.h"
#include "framework/node/monitoring/node_health.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

struct NodeOptions;

// GET /metrics: figures of the node's main group and of all its shards. GET /health and the like:
// see NodeHealth. Answering suspends; all is borrowed.
class NodeMetrics final : public edge::HttpRegistry {
 public:
  NodeMetrics(GroupClient& client, runtime::Environment& environment, const NodeOptions& options);
  // For a node with default options.
  NodeMetrics(GroupClient& client, runtime::Environment& environment);

  // For whoever else counts something on this shard.
  edge::MetricRegistry& metrics() { return metrics_; }
  NodeHealth& health() { return health_; }
  // Adds the figures of the group's client port, whose `calls` are borrowed, and of its service.
  void AddService(const edge::GrpcRegistry& calls);
  // Reports the limit, which is borrowed, at /metrics and /health.
  void AddConnections(const edge::ConnectionLimit& limit);

 private:
  void Write(Fiber& fiber, edge::MetricText& text);

  GroupClient& client_;
  runtime::Environment& environment_;
  const NodeOptions& options_;
  edge::MetricRegistry metrics_;
  NodeHealth health_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MONITORING_NODE_METRICS_H_
