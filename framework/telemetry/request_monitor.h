// RequestMonitor: gives each client request a timeline, counts its load, logs slow ones and traces
// sampled ones.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_MONITOR_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_MONITOR_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_types.h"
#include "framework/edge/metric_text.h"
#include "framework/runtime/environment.h"
#include "framework/runtime/timeline.h"
#include "framework/telemetry/load_log.h"
#include "framework/telemetry/options.h"

namespace lockstep::telemetry {

// The metrics of a monitor, as a value that can cross threads.
struct RequestTotals final {
  uint64_t requests = 0;
  uint64_t slow_requests = 0;
  std::array<uint64_t, runtime::kStageCount> stage_ns{};
  uint64_t exported_spans = 0;
  uint64_t dropped_spans = 0;
  uint64_t queued_span_bytes = 0;
  uint64_t failed_requests = 0;

  void Add(const RequestTotals& other);
};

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

  // Names the service's method in a message of Propose, ProposeOnce or Query, for the load. An
  // empty name stands for the gRPC method.
  using MethodNamer = std::function<std::string_view(std::string_view message)>;
  void NameMethods(GroupId group, MethodNamer namer);
  struct MethodTraits final {
    bool is_poll = false;  // monitors call it all the time, so the charts leave it out
    NameKind key_kind = kKeyName;
  };
  // For the methods whose names begin with `prefix`. Call it before Observe.
  void DescribeMethods(GroupId group, std::string_view prefix, MethodTraits traits);
  // Says that a service's own handler has answered the fiber's request with this error. Unless it
  // is INTERNAL or DATA_LOSS, the node has worked, whatever the code means elsewhere.
  void NoteHandlerError(const Fiber& fiber, absl::StatusCode code);
  // Returns the load of each port since the last call.
  std::map<GroupId, Tally> TakeTallies();
  // The logs are for shard 0, which adds the tallies of all threads. No log is ever removed.
  void Log(std::map<GroupId, Tally> tallies);
  LoadLog& LoadLogOf(GroupId group);
  std::map<GroupId, LoadLog>& load_logs() { return load_logs_; }

  // See SpanExporter. Suspends.
  void Flush(Fiber& fiber, MonoTime deadline);
  RequestTotals totals() const;
  // Writes the sum of its own totals and those of the client threads.
  void WriteMetrics(edge::MetricText& text, RequestTotals others = {}) const;

 private:
  struct Port;
  struct Route;
  class Reporter;
  class Call;
  class HttpService;

  Port& PortOf(GroupId group);

  const std::unique_ptr<Reporter> reporter_;
  std::map<GroupId, std::unique_ptr<Port>> ports_;
  std::map<GroupId, LoadLog> load_logs_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_REQUEST_MONITOR_H_
