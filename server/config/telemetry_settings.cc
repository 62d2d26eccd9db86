#include "server/config/telemetry_settings.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/urls.h"
#include "framework/telemetry/collector_client.h"

namespace lockstep::server {
namespace {

absl::StatusOr<std::shared_ptr<const telemetry::HttpCollector>> HttpCollectorAt(
    const edge::HttpUrl& url, const HostInputs& host) {
  telemetry::HttpCollector collector{url, edge::ProxySettingsOf(host.variable)};
  RETURN_IF_ERROR(edge::ChooseProxy(collector.proxies, url).status());
  if (url.is_https) {
    ASSIGN_OR_RETURN(collector.trusted_pem, host.ReadFile(host.trust_file()));
  }
  return std::make_shared<const telemetry::HttpCollector>(std::move(collector));
}

// A path selects OTLP over HTTP. etcd's flag takes none, and means gRPC.
absl::Status SetCollector(const std::string& text, const HostInputs& host,
                          telemetry::TracingOptions& tracing) {
  // The query may have a secret, and this goes to the log.
  const std::string shown = text.substr(0, text.find('?'));
  if (absl::StrContains(shown, '@') && absl::StartsWith(shown, "http")) {
    return absl::InvalidArgumentError(
        "--distributed-tracing-address has a user or a password, but the exporter sends no "
        "credentials: run a collector that adds them");
  }
  const auto bad = [&](const char* why) {
    return absl::InvalidArgumentError(
        absl::StrCat("--distributed-tracing-address '", shown, "' ", why));
  };
  const std::string url = absl::StrContains(text, "://") ? text : "http://" + text;
  const std::optional<edge::HttpUrl> http = edge::ParseHttpUrl(text);
  if (http && http->target != "/") {
    tracing.collector = shown;
    ASSIGN_OR_RETURN(tracing.http, HttpCollectorAt(*http, host));
    return absl::OkStatus();
  }
  if (replica::IsHttps(url))
    return bad("needs TLS, which takes OTLP over HTTP: write https://HOST:4318/v1/traces");
  const auto address = replica::ParseUrl(url);
  if (!address.ok()) {
    return bad(
        "is not HOST:PORT: name the collector's OTLP/gRPC port, such as localhost:4317, or its "
        "OTLP/HTTP URL, such as http://localhost:4318/v1/traces");
  }
  tracing.collector = *address;
  return absl::OkStatus();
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
      {"distributed-tracing-address", &settings.collector,
       "The collector: HOST:PORT for OTLP/gRPC, or a URL with a path for OTLP/HTTP", nullptr,
       "localhost:4317"},
      {"distributed-tracing-service-name", &settings.service_name, "service.name of the traces",
       nullptr, "lockstep-SERVICE, such as lockstep-kv"},
      {"distributed-tracing-instance-id", &settings.instance_id,
       "service.instance.id of the traces", nullptr, "the member's id"},
      {"distributed-tracing-sampling-rate", &settings.sampling_rate,
       "Traces per million requests that have no traceparent header", check_rate},
  };
}

absl::StatusOr<telemetry::Options> TelemetryOptionsOf(TelemetrySettings settings,
                                                      const HostInputs& host) {
  RETURN_IF_ERROR(CheckSettings(TelemetryTable(settings)));
  telemetry::Options options;
  if (settings.slow_request > Duration(0)) options.slow_request = settings.slow_request;
  if (!settings.enables_tracing) return options;
  options.tracing = telemetry::TracingOptions{"", settings.service_name, settings.instance_id,
                                              static_cast<uint32_t>(settings.sampling_rate)};
  RETURN_IF_ERROR(SetCollector(settings.collector.empty() ? "localhost:4317" : settings.collector,
                               host, *options.tracing));
  return options;
}

}  // namespace lockstep::server
