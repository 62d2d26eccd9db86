// OutsideRoute: the way to one outside HTTP server, such as S3, a webhook or an embedding endpoint.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_ROUTE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_ROUTE_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_types.h"
#include "framework/edge/http/proxy.h"
#include "framework/edge/tls/tls_network.h"

namespace lockstep::edge {

// The network for the server's HttpClient: every Dial reaches that server, whatever its address.
// With a proxy, https goes through a CONNECT tunnel, and the proxy forwards http requests.
class OutsideRoute final : public runtime::Network {
 public:
  // `trusted_pem` has the CA certificates for https. Sends nothing. Suspends.
  static absl::StatusOr<std::unique_ptr<OutsideRoute>> Open(Fiber& fiber, const TlsDevices& devices,
                                                            const HttpUrl& url,
                                                            const ProxySettings& proxies = {},
                                                            const std::string& trusted_pem = "");

  const HttpUrl& url() const { return url_; }
  // The server and its proxy, for messages.
  std::string Describe() const;
  // Call this once for each request, after signing it.
  void Prepare(HttpRequest& request) const;
  // PERMISSION_DENIED if the proxy has answered in place of the server and wants a login.
  absl::Status CheckPassed(const HttpResponse& response) const;

  // PERMISSION_DENIED: the proxy refuses the tunnel.
  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& ignored,
                                                        MonoTime deadline) override;
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override;

 private:
  OutsideRoute(runtime::Network& network, HttpUrl url, std::optional<Proxy> proxy);

  const HttpUrl url_;
  const std::optional<Proxy> proxy_;
  runtime::Network& network_;
  std::unique_ptr<runtime::Network> tunnel_;  // only for https with a proxy
  std::unique_ptr<TlsNetwork> tls_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_OUTSIDE_ROUTE_H_
