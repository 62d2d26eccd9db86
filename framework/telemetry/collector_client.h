// CollectorClient: carries export requests to an OpenTelemetry collector, over gRPC or HTTP.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_COLLECTOR_CLIENT_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_COLLECTOR_CLIENT_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/outside_route.h"
#include "framework/telemetry/options.h"

namespace lockstep::telemetry {

// How to reach a collector that takes OTLP over HTTP.
struct HttpCollector final {
  edge::HttpUrl url;
  edge::ProxySettings proxies{};
  std::string trusted_pem{};  // the CA certificates for https
};

// For one fiber at a time. It keeps its connection between exports.
class CollectorClient final {
 public:
  struct Result final {
    std::optional<std::string> failure{};
    bool should_retry = false;
    Duration retry_after{};  // what the collector has asked for
    std::string response{};
  };

  // `options` and what `devices` refers to are borrowed.
  CollectorClient(const edge::TlsDevices& devices, const TracingOptions& options)
      : devices_(devices), options_(options) {}

  // Suspends for at most 5 s.
  Result Export(Fiber& fiber, std::string request);

 private:
  struct SilentTrace final : runtime::Trace {
    bool enabled(runtime::TraceLevel /*level*/) const override { return false; }
    void Emit(runtime::TraceLevel /*level*/, std::string_view /*name*/,
              absl::Span<const runtime::TraceField> /*fields*/) override {}
  };

  Result ExportOverGrpc(Fiber& fiber, const std::string& request);
  Result ExportOverHttp(Fiber& fiber, std::string request);

  const edge::TlsDevices devices_;
  const TracingOptions& options_;
  // The route would log each refused handshake. The exporter logs an outage once.
  SilentTrace no_log_;
  std::optional<edge::GrpcChannel> channel_;
  std::unique_ptr<edge::OutsideRoute> route_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_COLLECTOR_CLIENT_H_
