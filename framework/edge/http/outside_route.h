// OutsideRoute: the HTTP client for an outside server, such as S3, a webhook, a key server or an
// embedding endpoint.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_ROUTE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_ROUTE_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/http/outside_pool.h"
#include "framework/edge/http/proxy.h"
#include "framework/edge/tls/tls_network.h"

namespace lockstep::edge {

struct OutsideOptions final {
  HttpClientOptions http{};
  // Whether the server may get the request twice. Only then is a connection reused, because the
  // server may close it just as the request leaves, which is then sent again over a new one.
  bool may_repeat = false;
  // The response is returned without its body, which may have any size, be cut off or never end.
  bool ignores_body = false;
  // How long the connection is kept for the next request. NAT devices forget one after a minute.
  Duration idle_timeout = Seconds(30);
};

// With a proxy, https goes through a CONNECT tunnel, and the proxy forwards http requests. Any
// number of fibers of one loop may send at a time. Follows no redirect.
class OutsideRoute final {
 public:
  // `trusted_pem` has the CA certificates for https. Without a `pool`, the route has its own. Sends
  // nothing. Suspends.
  static absl::StatusOr<std::unique_ptr<OutsideRoute>> Open(
      Fiber& fiber, const TlsDevices& devices, const HttpUrl& url,
      const ProxySettings& proxies = {}, const std::string& trusted_pem = "",
      std::shared_ptr<OutsidePool> pool = nullptr);

  const HttpUrl& url() const { return url_; }
  // The server and its proxy, for messages.
  std::string Describe() const;

  // Adds a User-Agent and what the proxy needs to `request`, so send each object once. Its body
  // stays. Suspends.
  // UNAVAILABLE, DEADLINE_EXCEEDED: the server may or may not have acted.
  // RESOURCE_EXHAUSTED: the response exceeds the limits. PERMISSION_DENIED: the proxy refuses.
  absl::StatusOr<HttpResponse> Send(Fiber& fiber, HttpRequest& request, MonoTime deadline,
                                    const OutsideOptions& options = {});
  // Makes the next request dial again.
  void CloseIdle() { pool_->CloseIdle(key_); }

 private:
  OutsideRoute(const TlsDevices& devices, HttpUrl url, OutsidePool::Key key,
               std::shared_ptr<OutsidePool> pool);

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber, MonoTime deadline) const;
  void AddOwnHeaders(HttpRequest& request, const OutsideOptions& options) const;
  absl::StatusOr<HttpResponse> Transmit(Fiber& fiber, const HttpRequest& request, MonoTime deadline,
                                        const OutsideOptions& options);

  const TlsDevices devices_;
  const HttpUrl url_;
  const OutsidePool::Key key_;
  const std::shared_ptr<OutsidePool> pool_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_ROUTE_H_
