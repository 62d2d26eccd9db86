// Delivery::Post and Delivery::Fetch.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/outside_route.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/service/call_keys.h"
#include "framework/service/post_gate.h"
#include "lockstep/effects.h"
#include "lockstep/outside_network.h"

namespace lockstep {
namespace {

constexpr size_t kPostAnswerHeaderBytesMax = 60'000;
constexpr size_t kFetchedBodyBytesMax = size_t{1} << 20;
// Below the 5 s after which Apache and Node close a connection, and short enough for a receiver
// with one thread that other members call too.
constexpr Duration kReceiverIdleTimeout = Seconds(4);
constexpr char kCallKeyHeader[] = "Idempotency-Key";

bool IsCallKeyHeader(const std::string& name) {
  return absl::EqualsIgnoreCase(name, kCallKeyHeader);
}
bool IsBlankHeader(const std::string& value) { return absl::StripAsciiWhitespace(value).empty(); }

// All that a handler can put into a header.
absl::Status CheckPostHeaders(const Delivery& delivery, const Delivery::PostOptions& options) {
  const auto is_valid = [](const std::pair<std::string, std::string>& header) {
    const auto& [name, value] = header;
    return !name.empty() && name.find_first_of(": ") == std::string::npos &&
           edge::IsPrintableAscii(name) && edge::IsPrintableAscii(value);
  };
  if (std::ranges::all_of(options.headers, is_valid) &&
      edge::IsPrintableAscii(options.content_type) && edge::IsPrintableAscii(delivery.key))
    return absl::OkStatus();
  return absl::InvalidArgumentError("a header has a bad name or is not printable ASCII");
}

absl::StatusOr<edge::HttpUrl> CheckPostTarget(std::string_view method, std::string_view url) {
  if (method.empty() || !std::ranges::all_of(method, absl::ascii_isupper) || method == "HEAD" ||
      method == "CONNECT")
    return absl::InvalidArgumentError("the method is not GET, POST, PUT, DELETE or the like");
  if (std::optional<edge::HttpUrl> target = edge::ParseHttpUrl(url)) return *std::move(target);
  // The message leaves the URL out, because that of a webhook is often a secret.
  return absl::InvalidArgumentError(
      "the URL is not http[s]://HOST[:PORT][/PATH] in printable ASCII without spaces");
}

// `shares_key`: the message has no call keys. An older program may have sent its key in front of
// the handler's own, and the receiver must recognize the repeat.
edge::HttpHeaders PostHeaders(const Delivery& delivery, const Delivery::PostOptions& options,
                              const std::string& key, bool shares_key) {
  edge::HttpHeaders own;
  for (const auto& [name, value] : options.headers) {
    // All messages would have the same key.
    const bool is_blank_key = IsCallKeyHeader(name) && IsBlankHeader(value);
    // The client writes these, and a receiver may refuse a second one.
    const bool is_framing = absl::EqualsIgnoreCase(name, "Content-Length") ||
                            absl::EqualsIgnoreCase(name, "Transfer-Encoding");
    if (!is_framing && (!is_blank_key || shares_key)) own.Add(name, value);
  }
  edge::HttpHeaders headers;
  if (!own.Find("Content-Type")) headers.Add("Content-Type", options.content_type);
  if (!own.Find(kCallKeyHeader) || shares_key) headers.Add(kCallKeyHeader, key);
  headers.Add("Lockstep-Fencing-Token", absl::StrCat(delivery.fencing_token));
  if (delivery.slot > 0) headers.Add("Lockstep-Slot", absl::StrCat(delivery.slot));
  for (const auto& [name, value] : own.all()) headers.Add(name, value);
  return headers;
}

bool HasOwnKey(const Delivery& delivery, const Delivery::PostOptions& options,
               const service::CallKeys& keys) {
  const auto is_key = [](const auto& header) {
    return IsCallKeyHeader(header.first) && !IsBlankHeader(header.second);
  };
  return delivery.key != keys.message_key() || std::ranges::any_of(options.headers, is_key);
}

// With `reads_body`, only the statuses that ask for a retry are errors.
absl::StatusOr<edge::HttpResponse> SendToReceiver(
    const Delivery& delivery, const edge::HttpUrl& target, edge::HttpRequest& request,
    const Delivery::PostOptions& options, bool reads_body, const service::PostGate::Terms& terms) {
  runtime::Environment& environment = delivery.environment;
  const auto network = OutsideNetwork(environment);
  ASSIGN_OR_RETURN(
      const auto route,
      edge::OutsideRoute::Open(
          delivery.fiber, {environment.scheduler, *network, environment.clock, environment.trace},
          target, {options.proxy, options.proxy, options.no_proxy}, options.trusted_pem,
          terms.pool));
  const edge::OutsideOptions sending{
      .http = {.limits = {.header_bytes_max = kPostAnswerHeaderBytesMax,
                          .body_bytes_max = kFetchedBodyBytesMax}},
      .may_repeat = terms.may_repeat,
      .ignores_body = !reads_body,
      .idle_timeout = kReceiverIdleTimeout};
  const MonoTime deadline = delivery.fiber.now() + std::min(options.timeout, Seconds(60));
  ASSIGN_OR_RETURN(edge::HttpResponse response,
                   route->Send(delivery.fiber, request, deadline, sending));
  if (response.status / 100 == 2) return response;
  if (reads_body && response.status < 500 && response.status != 408 && response.status != 429)
    return response;
  const Duration pause = edge::RetryAfter(response.headers, environment.clock.Wall());
  std::string text = absl::StrCat(route->Describe(), " answered HTTP ", response.status);
  if (pause >= Seconds(1)) absl::StrAppend(&text, " and asks to wait ", pause / Seconds(1), " s");
  return edge::WithRetryAfter(absl::UnavailableError(text), pause);
}

absl::StatusOr<edge::HttpResponse> Exchange(const Delivery& delivery, std::string_view method,
                                            std::string_view url, std::string body,
                                            const Delivery::PostOptions& options, bool reads_body) {
  ASSIGN_OR_RETURN(const edge::HttpUrl target, CheckPostTarget(method, url));
  RETURN_IF_ERROR(CheckPostHeaders(delivery, options));
  if (target.is_https && options.trusted_pem.empty())
    return absl::InvalidArgumentError("an https:// URL needs PostOptions::trusted_pem");
  // A Delivery that a test has made has no gate.
  service::PostGate* const gate = delivery.gate;
  if (gate != nullptr) gate->Enter(delivery.fiber, target.address(), url);
  const auto terms = gate != nullptr ? gate->terms() : service::PostGate::Terms();
  service::CallKeys* const keys = terms.keys;

  std::optional<std::string> key;
  std::optional<size_t> call;
  if (keys != nullptr && !HasOwnKey(delivery, options, *keys)) {
    key = keys->KeyOfLookup(method, target, body);
    if (!key) {
      const absl::StatusOr<size_t> begun = keys->Begin(method, target, body);
      // Otherwise the next leader could give this key to another call.
      if (keys->TakeChange()) gate->StoreCalls(delivery.fiber);
      ASSIGN_OR_RETURN(call, begun);
      key = keys->KeyOf(*call);
    }
  }
  edge::HttpRequest request{std::string(method), target.target,
                            PostHeaders(delivery, options, key.value_or(delivery.key),
                                        /*shares_key=*/gate != nullptr && keys == nullptr),
                            std::move(body)};
  if (keys != nullptr) request.headers.Add(service::kMessageKeyHeader, keys->message_key());

  auto response = SendToReceiver(delivery, target, request, options, reads_body, terms);
  if (call && response.ok() && response->status / 100 == 2) {
    keys->NoteSuccess(*call);
  } else if (call) {
    keys->NoteFailure(*call, absl::IsDeadlineExceeded(response.status()));
  }
  if (response.ok()) return response;
  if (gate != nullptr) gate->NoteRetryAfter(url, edge::RetryAfter(response.status()));
  // Without the payload, which a handler's log would show.
  return absl::Status(response.status().code(), response.status().message());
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
