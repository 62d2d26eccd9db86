#include "server/config/telemetry_settings.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/urls.h"
#include "server/config/serve_flags.h"

namespace lockstep::server {
namespace {

absl::StatusOr<runtime::Address> ParseCollector(const std::string& text) {
  if (text.empty()) return "localhost:4317";
  const auto bad = [&](const char* why) {
    return absl::InvalidArgumentError(
        absl::StrCat("--distributed-tracing-address '", text, "' ", why));
  };
  const std::string url = absl::StrContains(text, "://") ? text : "http://" + text;
  if (replica::IsHttps(url)) {
    return bad("needs TLS, which the exporter lacks: run a collector on this host that forwards");
  }
  auto address = replica::ParseUrl(url);
  if (!address.ok())
    return bad("is not HOST:PORT: name the collector's OTLP/gRPC port, such as localhost:4317");
  return address;
}

}  // namespace

void AddTelemetryFlags(ServeFlags& flags, const std::string& prefix) {
  TelemetrySettings& settings = flags.settings().telemetry;
  const auto add = [&](const char* name, ServeFlags::Target target, const char* help) {
    flags.Add({{prefix + name, target, std::holds_alternative<bool*>(target),
                prefix.empty() ? help : ""}},
              "config-file");
  };
  add("warning-unary-request-duration", &settings.slow_request,
      "Log a request that takes longer than this (default or 0: 300ms)");
  add("enable-distributed-tracing", &settings.enables_tracing,
      "Send OpenTelemetry traces of sampled requests to a collector");
  add("distributed-tracing-address", &settings.collector,
      "The collector's OTLP/gRPC port (default: localhost:4317)");
  add("distributed-tracing-service-name", &settings.service_name,
      "service.name of the traces (default: lockstep-SERVICE, such as lockstep-kv)");
  add("distributed-tracing-instance-id", &settings.instance_id,
      "service.instance.id of the traces (default: the member's id)");
  add("distributed-tracing-sampling-rate", &settings.sampling_rate,
      "Traces per million requests that have no traceparent header (default: 0)");
}

absl::StatusOr<telemetry::Options> TelemetryOptionsOf(const TelemetrySettings& settings) {
  telemetry::Options options;
  if (settings.slow_request < Duration(0)) {
    return absl::InvalidArgumentError(
        "--warning-unary-request-duration is negative: use a time such as 300ms");
  }
  if (settings.slow_request > Duration(0)) options.slow_request = settings.slow_request;
  if (!settings.enables_tracing) return options;
  if (settings.sampling_rate < 0 || settings.sampling_rate > telemetry::kSampleAll) {
    return absl::InvalidArgumentError(absl::StrCat("--distributed-tracing-sampling-rate ",
                                                   settings.sampling_rate, " is not between 0 and ",
                                                   telemetry::kSampleAll));
  }
  ASSIGN_OR_RETURN(const runtime::Address collector, ParseCollector(settings.collector));
  options.tracing =
      telemetry::TracingOptions{collector, settings.service_name, settings.instance_id,
                                static_cast<uint32_t>(settings.sampling_rate)};
  return options;
}

}  // namespace lockstep::server
