#include "framework/edge/http/outside_route.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_message.h"
#include "framework/edge/http/retry_policy.h"

namespace lockstep::edge {
namespace {

constexpr int kProxyLoginRequired = 407;

absl::Status ProxyRefusal(const Proxy& proxy, int status) {
  const std::string text = absl::StrCat("the proxy ", proxy.address, " answered HTTP ", status);
  if (IsTransientHttpStatus(status)) return absl::UnavailableError(text);
  return absl::PermissionDeniedError(
      text + (status == kProxyLoginRequired ? ": check USER:PASSWORD in its URL"
                                            : ": allow the host there, or add it to NO_PROXY"));
}

// Reaches each address through a CONNECT tunnel [RFC 9110 9.3.6].
class TunnelNetwork final : public runtime::Network {
 public:
  TunnelNetwork(runtime::Network& below, Proxy proxy) : below_(below), proxy_(std::move(proxy)) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    ASSIGN_OR_RETURN(auto stream, below_.Dial(fiber, proxy_.address, deadline));
    std::string request = absl::StrCat("CONNECT ", address, " HTTP/1.1\r\nHost: ", address, "\r\n");
    if (!proxy_.authorization.empty())
      absl::StrAppend(&request, "Proxy-Authorization: ", proxy_.authorization, "\r\n");
    stream->SetWriteDeadline(deadline);
    stream->SetReadDeadline(deadline);
    RETURN_IF_ERROR(stream->Write(fiber, request + "\r\n"));
    ASSIGN_OR_RETURN(const int status, ReadStatus(fiber, *stream));
    if (status / 100 != 2) return ProxyRefusal(proxy_, status);
    stream->SetWriteDeadline(kNoDeadline);
    stream->SetReadDeadline(kNoDeadline);
    return stream;
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return below_.Listen(address);
  }

 private:
  // Cannot read too far, because a TLS server is silent until its client has spoken.
  absl::StatusOr<int> ReadStatus(Fiber& fiber, runtime::Stream& stream) const {
    HttpReader reader(HttpReader::Side::kClient, {});
    reader.ExpectNoBody();
    while (!reader.has_header() && !reader.is_done()) {
      char buffer[1024];
      ASSIGN_OR_RETURN(const size_t count, stream.Read(fiber, absl::MakeSpan(buffer)));
      if (count > 0) reader.Feed({buffer, count});
      if (count == 0 || reader.refusal()) {
        return absl::UnavailableError(
            absl::StrCat("the proxy ", proxy_.address, " sent no HTTP response to CONNECT"));
      }
    }
    return reader.status();
  }

  runtime::Network& below_;
  const Proxy proxy_;
};

}  // namespace

OutsideRoute::OutsideRoute(runtime::Network& network, HttpUrl url, std::optional<Proxy> proxy)
    : url_(std::move(url)), proxy_(std::move(proxy)), network_(network) {}

absl::StatusOr<std::unique_ptr<OutsideRoute>> OutsideRoute::Open(Fiber& fiber,
                                                                 const TlsDevices& devices,
                                                                 const HttpUrl& url,
                                                                 const ProxySettings& proxies,
                                                                 const std::string& trusted_pem) {
  ASSIGN_OR_RETURN(const std::optional<Proxy> proxy, ChooseProxy(proxies, url));
  std::unique_ptr<OutsideRoute> route(new OutsideRoute(devices.network, url, proxy));
  if (!url.is_https) return route;
  if (proxy) route->tunnel_ = std::make_unique<TunnelNetwork>(devices.network, *proxy);
  TlsOptions options;
  options.policy.protocols = {"http/1.1"};
  options.load = [trusted_pem](Fiber&) { return TlsCredentials{"", "", trusted_pem}; };
  const TlsDevices below{devices.scheduler, proxy ? *route->tunnel_ : devices.network,
                         devices.clock, devices.trace};
  ASSIGN_OR_RETURN(route->tls_, TlsNetwork::Open(fiber, below, std::move(options)));
  return route;
}

std::string OutsideRoute::Describe() const {
  return proxy_ ? absl::StrCat(url_.address(), " via ", proxy_->address) : url_.address();
}

void OutsideRoute::Prepare(HttpRequest& request) const {
  if (!proxy_ || url_.is_https) return;
  request.target.insert(0, "http://" + url_.authority());
  if (!proxy_->authorization.empty())
    request.headers.Add("Proxy-Authorization", proxy_->authorization);
}

absl::Status OutsideRoute::CheckPassed(const HttpResponse& response) const {
  return proxy_ && response.status == kProxyLoginRequired ? ProxyRefusal(*proxy_, response.status)
                                                          : absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<runtime::Stream>> OutsideRoute::Dial(Fiber& fiber,
                                                                    const runtime::Address&,
                                                                    MonoTime deadline) {
  if (tls_ != nullptr) return tls_->Dial(fiber, url_.address(), deadline);
  return network_.Dial(fiber, proxy_ ? proxy_->address : url_.address(), deadline);
}

absl::StatusOr<std::unique_ptr<runtime::Listener>> OutsideRoute::Listen(const runtime::Address&) {
  return absl::UnimplementedError("a route to an outside server only dials");
}

}  // namespace lockstep::edge
