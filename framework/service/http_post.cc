// Delivery::Post.
#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/service/post_gate.h"
#include "lockstep/effects.h"

namespace lockstep {
namespace {

constexpr size_t kPostAnswerHeaderBytesMax = 60'000;

struct PostTarget {
  bool is_https = false;
  runtime::Address address;
  std::string path;
};

// The message leaves the URL out, because that of a webhook is often a secret.
absl::StatusOr<PostTarget> ParsePostUrl(std::string_view url) {
  absl::Status malformed = absl::InvalidArgumentError(
      "the URL is not http[s]://HOST[:PORT][/PATH] in printable ASCII without spaces");
  PostTarget target;
  target.is_https = url.starts_with("https://");
  if (!target.is_https && !url.starts_with("http://")) return malformed;
  if (!edge::IsPrintableAscii(url) || url.find(' ') != url.npos) return malformed;
  url = url.substr(0, url.find('#')).substr(url.find('/') + 2);
  const std::string_view host = url.substr(0, url.find_first_of("/?"));
  // The network would take "unix:NAME" for a local socket.
  if (host.empty() || host.find('@') != host.npos || host.substr(0, host.find(':')) == "unix") {
    return malformed;
  }
  target.address = host;
  if (host.ends_with(']') || host.find(':') == host.npos) {
    target.address += target.is_https ? ":443" : ":80";
  }
  target.path = url.substr(host.size());
  if (!target.path.starts_with('/')) target.path.insert(0, "/");
  return target;
}

absl::Status CheckPostHeaders(const edge::HttpHeaders& headers) {
  for (const auto& [name, value] : headers.all()) {
    if (name.empty() || name.find_first_of(": ") != name.npos ||
        !edge::IsPrintableAscii(name + value)) {
      return absl::InvalidArgumentError("a header has a bad name or is not printable ASCII");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<edge::TlsNetwork>> OpenPostTls(const Delivery& delivery,
                                                              const std::string& trusted_pem) {
  if (trusted_pem.empty()) {
    return absl::InvalidArgumentError("an https:// URL needs PostOptions::trusted_pem");
  }
  edge::TlsOptions options;
  options.load = [&](Fiber&) { return edge::TlsCredentials{"", "", trusted_pem}; };
  runtime::Environment& host = delivery.environment;
  return edge::TlsNetwork::Open(
      delivery.fiber, {host.scheduler, host.network, host.clock, host.trace}, std::move(options));
}

}  // namespace

absl::Status Delivery::Post(std::string_view url, std::string body) const {
  return Post(url, std::move(body), PostOptions());
}

absl::Status Delivery::Post(std::string_view url, std::string body,
                            const PostOptions& options) const {
  ASSIGN_OR_RETURN(const PostTarget target, ParsePostUrl(url));
  edge::HttpRequest request{"POST", target.path, {}, std::move(body)};
  request.headers.Add("Content-Type", options.content_type);
  request.headers.Add("Idempotency-Key", key);
  request.headers.Add("Lockstep-Fencing-Token", absl::StrCat(fencing_token));
  for (const auto& [name, value] : options.headers) request.headers.Add(name, value);
  RETURN_IF_ERROR(CheckPostHeaders(request.headers));
  if (gate != nullptr) gate->Enter(fiber, target.address, url);
  std::unique_ptr<edge::TlsNetwork> tls;
  if (target.is_https) {
    ASSIGN_OR_RETURN(tls, OpenPostTls(*this, options.trusted_pem));
  }
  edge::HttpClient client(tls ? *tls : environment.network, target.address,
                          {.limits = {.header_bytes_max = kPostAnswerHeaderBytesMax}});
  const MonoTime deadline = fiber.now() + std::min(options.timeout, Seconds(60));
  ASSIGN_OR_RETURN(const edge::HttpResponse response,
                   client.SendIgnoringBody(fiber, std::move(request), deadline));
  if (response.status / 100 == 2) return absl::OkStatus();
  const Duration pause = edge::RetryAfter(response.headers, environment.clock.Wall());
  if (gate != nullptr) gate->NoteRetryAfter(url, pause);
  std::string text = absl::StrCat(target.address, " answered HTTP ", response.status);
  if (pause >= Seconds(1)) absl::StrAppend(&text, " and asks to wait ", pause / Seconds(1), " s");
  return absl::UnavailableError(text);
}

}  // namespace lockstep
