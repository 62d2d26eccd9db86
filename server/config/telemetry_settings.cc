#include "server/config/telemetry_settings.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/urls.h"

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

std::vector<Setting> TelemetryTable(TelemetrySettings& settings) {
  const auto check_rate = [&settings](const Setting& rate) {
    if (!settings.enables_tracing) return absl::OkStatus();
    return Setting::Between(0, telemetry::kSampleAll)(rate);
  };
  return {
      {"warning-unary-request-duration", &settings.slow_request,
       "Log a request that takes longer than this; 0: the default",
       Setting::NotNegative("use a time such as 300ms"), "300ms"},
      {"enable-distributed-tracing", &settings.enables_tracing,
       "Send OpenTelemetry traces of sampled requests to a collector"},
      {"distributed-tracing-address", &settings.collector, "The collector's OTLP/gRPC port",
       nullptr, "localhost:4317"},
      {"distributed-tracing-service-name", &settings.service_name, "service.name of the traces",
       nullptr, "lockstep-SERVICE, such as lockstep-kv"},
      {"distributed-tracing-instance-id", &settings.instance_id,
       "service.instance.id of the traces", nullptr, "the member's id"},
      {"distributed-tracing-sampling-rate", &settings.sampling_rate,
       "Traces per million requests that have no traceparent header", check_rate},
  };
}

absl::StatusOr<telemetry::Options> TelemetryOptionsOf(TelemetrySettings settings) {
  RETURN_IF_ERROR(CheckSettings(TelemetryTable(settings)));
  telemetry::Options options;
  if (settings.slow_request > Duration(0)) options.slow_request = settings.slow_request;
  if (!settings.enables_tracing) return options;
  ASSIGN_OR_RETURN(const runtime::Address collector, ParseCollector(settings.collector));
  options.tracing =
      telemetry::TracingOptions{collector, settings.service_name, settings.instance_id,
                                static_cast<uint32_t>(settings.sampling_rate)};
  return options;
}

}  // namespace lockstep::server
