// RequestMonitor: gives each client request a timeline, logs slow ones and traces sampled ones.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_MONITOR_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_MONITOR_H_

#include <memory>

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_types.h"
#include "framework/edge/metric_text.h"
#include "framework/runtime/environment.h"
#include "framework/telemetry/options.h"

namespace lockstep::telemetry {

// Belongs to one shard, and outlives the calls that it observes.
class RequestMonitor final {
 public:
  // All arguments are borrowed. It dials the collector on `network`.
  RequestMonitor(runtime::Environment& environment, runtime::Network& network,
                 const Options& options);
  ~RequestMonitor();

  // Wraps the methods that the registry has now, including their guards.
  void Observe(GroupId group, edge::GrpcRegistry& registry);
  // Wraps a service that speaks only HTTP. A streamed response is timed until it begins.
  std::unique_ptr<edge::HttpHandler> Observe(GroupId group,
                                             std::unique_ptr<edge::HttpHandler> service);

  // See SpanExporter. Suspends.
  void Flush(Fiber& fiber, MonoTime deadline);
  void WriteMetrics(edge::MetricText& text) const;

 private:
  class Reporter;
  class Call;
  class HttpService;

  const std::unique_ptr<Reporter> reporter_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_MONITOR_H_
