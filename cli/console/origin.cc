#include "cli/console/origin.h"

#include "framework/access/web_policy.h"

namespace lockstep::console {

absl::Status CheckOrigin(const edge::HttpRequest& request) {
  if (!request.is_encrypted && !access::HasLoopbackHost(request)) {
    return absl::PermissionDeniedError(
        "without TLS, the console answers only at localhost, 127.0.0.1 or [::1]");
  }
  if (access::IsFromPage(request) && !access::IsFromOwnPage(request)) {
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
