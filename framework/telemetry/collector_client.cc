#include "framework/telemetry/collector_client.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/telemetry/otlp.h"

namespace lockstep::telemetry {
namespace {

constexpr Duration kExportTimeout = Seconds(5);
// It is shorter, so that a timeout tells whether the request may have been sent.
constexpr Duration kHttpDialTimeout = Seconds(3);
constexpr size_t kResponseBytesMax = size_t{64} << 10;

// The OTLP specification forbids a retry after any other status, also after 500.
bool IsRetryableOtlpStatus(int status) {
  return status == 429 || status == 502 || status == 503 || status == 504;
}

}  // namespace

CollectorClient::Result CollectorClient::Export(Fiber& fiber, std::string request) {
  return options_.http != nullptr ? ExportOverHttp(fiber, std::move(request))
                                  : ExportOverGrpc(fiber, request);
}

CollectorClient::Result CollectorClient::ExportOverGrpc(Fiber& fiber, const std::string& request) {
  if (!channel_) {
    edge::GrpcChannelOptions options;
    options.limits.message_bytes_max = kResponseBytesMax;
    channel_.emplace(devices_.scheduler, devices_.network, options_.collector, options);
  }
  edge::GrpcResult result =
      channel_->Call(fiber, kExportMethod, request, {fiber.now() + kExportTimeout});
  if (result.ok()) return {.response = std::move(result.response)};
  // A connection that hangs would keep its unsent bytes.
  channel_.reset();
  return {.failure = absl::StrCat(edge::GrpcCodeName(result.code), ": ", result.message),
          .should_retry = result.outcome == edge::GrpcOutcome::kNeverSent ||
                          (result.outcome == edge::GrpcOutcome::kAnswered &&
                           result.code == edge::GrpcCode::kUnavailable)};
}

CollectorClient::Result CollectorClient::ExportOverHttp(Fiber& fiber, std::string request) {
  const HttpCollector& collector = *options_.http;
  if (route_ == nullptr) {
    const edge::TlsDevices devices{devices_.scheduler, devices_.network, devices_.clock, no_log_};
    auto opened = edge::OutsideRoute::Open(fiber, devices, collector.url, collector.proxies,
                                           collector.trusted_pem);
    if (!opened.ok()) return {.failure = std::string(opened.status().message())};
    route_ = *std::move(opened);
  }
  edge::HttpRequest post{"POST", collector.url.target, {}, std::move(request)};
  post.headers.Add("Content-Type", "application/x-protobuf");
  // OTLP repeats a request whose connection broke, and accepts the duplicate.
  edge::OutsideOptions options{.may_repeat = true};
  options.http.limits.body_bytes_max = kResponseBytesMax;
  options.http.dial_timeout = kHttpDialTimeout;
  const MonoTime deadline = fiber.now() + kExportTimeout;
  auto response = route_->Send(fiber, post, deadline, options);
  if (!response.ok()) {
    const bool was_not_dialed =
        absl::IsDeadlineExceeded(response.status()) && fiber.now() < deadline;
    return {.failure = std::string(response.status().message()),
            .should_retry = was_not_dialed || absl::IsUnavailable(response.status())};
  }
  if (response->status / 100 == 2) return {.response = std::move(response->body)};
  std::string failure = absl::StrCat("the collector answered with HTTP status ", response->status);
  if (!IsRetryableOtlpStatus(response->status)) return {.failure = std::move(failure)};
  return {.failure = std::move(failure),
          .should_retry = true,
          .retry_after = edge::RetryAfter(response->headers, devices_.clock.Wall())};
}

}  // namespace lockstep::telemetry
