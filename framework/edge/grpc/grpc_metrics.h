// The metrics that every gRPC server in Go has, under the same names: grpc_server_started_total and
// the like.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_METRICS_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_METRICS_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/metric_text.h"

namespace lockstep::edge {

// Of all methods, also those that nobody has called: what begins with 0 can be watched for its
// first failure.
void WriteGrpcMetrics(const GrpcRegistry& registry, MetricText& text);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_METRICS_H_
