#include "cli/console/origin.h"

#include <string>

#include "framework/node/config/urls.h"

namespace lockstep::console {

bool IsLoopback(std::string_view authority) {
  const std::string host(authority.ends_with(']') ? authority
                                                  : authority.substr(0, authority.rfind(':')));
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && replica::IsLiteralHost(host));
}

absl::Status CheckOrigin(const edge::HttpRequest& request) {
  const std::string host(request.headers.Find("Host").value_or(""));
  // With TLS, a rebound name fails the browser's check of the certificate. Any port is accepted,
  // because an SSH tunnel may have another.
  if (!request.is_encrypted && !IsLoopback(host)) {
    return absl::PermissionDeniedError(
        "without TLS, the console answers only at localhost, 127.0.0.1 or [::1]");
  }
  const std::string own = (request.is_encrypted ? "https://" : "http://") + host;
  if (request.headers.Find("Origin").value_or(own) != own) {
    return absl::PermissionDeniedError("the console refuses requests from other origins");
  }
  return absl::OkStatus();
}

edge::HttpResponse WithSecurityHeaders(edge::HttpResponse response) {
  response.headers.Add("Content-Security-Policy",
                       "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                       "connect-src 'self'; base-uri 'none'; form-action 'none'; "
                       "frame-ancestors 'none'; require-trusted-types-for 'script'");
  response.headers.Add("Cross-Origin-Opener-Policy", "same-origin");
  response.headers.Add("Cross-Origin-Resource-Policy", "same-origin");
  response.headers.Add("X-Content-Type-Options", "nosniff");
  response.headers.Add("Referrer-Policy", "same-origin");
  response.headers.Add("Cache-Control", "no-store");
  return response;
}

}  // namespace lockstep::console
