// Delivery::Post and Delivery::Fetch.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/http/outside_route.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/service/post_gate.h"
#include "lockstep/effects.h"
#include "lockstep/outside_network.h"

namespace lockstep {
namespace {

constexpr size_t kPostAnswerHeaderBytesMax = 60'000;
constexpr size_t kFetchedBodyBytesMax = size_t{1} << 20;

absl::Status CheckPostHeaders(const edge::HttpHeaders& headers) {
  for (const auto& [name, value] : headers.all()) {
    if (name.empty() || name.find_first_of(": ") != name.npos ||
        !edge::IsPrintableAscii(name + value)) {
      return absl::InvalidArgumentError("a header has a bad name or is not printable ASCII");
    }
  }
  return absl::OkStatus();
}

// With `reads_body`, only the statuses that ask for a retry are errors.
absl::StatusOr<edge::HttpResponse> Exchange(const Delivery& delivery, std::string_view method,
                                            std::string_view url, std::string body,
                                            const Delivery::PostOptions& options, bool reads_body) {
  Fiber& fiber = delivery.fiber;
  runtime::Environment& environment = delivery.environment;
  service::PostGate* const gate = delivery.gate;
  if (method.empty() || !std::ranges::all_of(method, absl::ascii_isupper) || method == "HEAD" ||
      method == "CONNECT")
    return absl::InvalidArgumentError("the method is not GET, POST, PUT, DELETE or the like");
  const std::optional<edge::HttpUrl> target = edge::ParseHttpUrl(url);
  if (!target) {
    // The message leaves the URL out, because that of a webhook is often a secret.
    return absl::InvalidArgumentError(
        "the URL is not http[s]://HOST[:PORT][/PATH] in printable ASCII without spaces");
  }
  edge::HttpRequest request{std::string(method), target->target, {}, std::move(body)};
  request.headers.Add("Content-Type", options.content_type);
  request.headers.Add("Idempotency-Key", delivery.key);
  request.headers.Add("Lockstep-Fencing-Token", absl::StrCat(delivery.fencing_token));
  if (delivery.slot > 0) request.headers.Add("Lockstep-Slot", absl::StrCat(delivery.slot));
  for (const auto& [name, value] : options.headers) request.headers.Add(name, value);
  RETURN_IF_ERROR(CheckPostHeaders(request.headers));
  if (gate != nullptr) gate->Enter(fiber, target->address(), url);
  if (target->is_https && options.trusted_pem.empty())
    return absl::InvalidArgumentError("an https:// URL needs PostOptions::trusted_pem");
  const auto network = OutsideNetwork(environment);
  ASSIGN_OR_RETURN(
      const auto route,
      edge::OutsideRoute::Open(
          fiber, {environment.scheduler, *network, environment.clock, environment.trace}, *target,
          {options.proxy, options.proxy, options.no_proxy}, options.trusted_pem));
  route->Prepare(request);
  edge::HttpClient client(*route, target->authority(),
                          {.limits = {.header_bytes_max = kPostAnswerHeaderBytesMax,
                                      .body_bytes_max = kFetchedBodyBytesMax}});
  const MonoTime deadline = fiber.now() + std::min(options.timeout, Seconds(60));
  ASSIGN_OR_RETURN(edge::HttpResponse response,
                   reads_body ? client.Send(fiber, request, deadline)
                              : client.SendIgnoringBody(fiber, std::move(request), deadline));
  if (response.status / 100 == 2) return response;
  RETURN_IF_ERROR(route->CheckPassed(response));
  if (reads_body && response.status < 500 && response.status != 408 && response.status != 429)
    return response;
  const Duration pause = edge::RetryAfter(response.headers, environment.clock.Wall());
  if (gate != nullptr) gate->NoteRetryAfter(url, pause);
  std::string text = absl::StrCat(route->Describe(), " answered HTTP ", response.status);
  if (pause >= Seconds(1)) absl::StrAppend(&text, " and asks to wait ", pause / Seconds(1), " s");
  return absl::UnavailableError(text);
}

}  // namespace

absl::Status Delivery::Post(std::string_view url, std::string body) const {
  return Post(url, std::move(body), PostOptions());
}

absl::Status Delivery::Post(std::string_view url, std::string body,
                            const PostOptions& options) const {
  return Exchange(*this, "POST", url, std::move(body), options, /*reads_body=*/false).status();
}

absl::StatusOr<Delivery::Response> Delivery::Fetch(std::string_view method, std::string_view url,
                                                   std::string body) const {
  return Fetch(method, url, std::move(body), PostOptions());
}

absl::StatusOr<Delivery::Response> Delivery::Fetch(std::string_view method, std::string_view url,
                                                   std::string body,
                                                   const PostOptions& options) const {
  ASSIGN_OR_RETURN(edge::HttpResponse response,
                   Exchange(*this, method, url, std::move(body), options, /*reads_body=*/true));
  return Response{response.status, std::move(response.body), response.headers.all()};
}

}  // namespace lockstep
