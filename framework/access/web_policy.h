// Which web pages may call a server.
//
// Any page can make a browser post to a local port, by DNS rebinding even under the page's own
// name. It cannot choose the headers Host and Origin. Browsers send Origin with every POST and
// WebSocket handshake.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_WEB_POLICY_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_WEB_POLICY_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::access {

using Names = std::vector<std::string>;

inline constexpr char kUnknownHost[] =
    "--host-whitelist does not have this Host header: add the name, or use TLS";

// Of --cors, separated by commas. INVALID_ARGUMENT names the flag and the entry.
absl::StatusOr<Names> ParseOrigins(std::string_view typed);

// An empty list and "*" allow all. So does TLS, where a rebound name fails the browser's check of
// the certificate.
bool AllowsHost(const Names& hosts, const edge::HttpRequest& request);
// At any port, because an SSH tunnel may have another.
bool HasLoopbackHost(const edge::HttpRequest& request);

bool IsFromPage(const edge::HttpRequest& request);
// Whether its Origin is the server that it calls. Check the Host too.
bool IsFromOwnPage(const edge::HttpRequest& request);
// "*" has no special meaning here.
bool IsFromListedPage(const Names& origins, const edge::HttpRequest& request);
// The value for Access-Control-Allow-Origin: "*" if it is listed, a listed Origin, or else "".
std::string_view AllowedOrigin(const Names& origins, const edge::HttpRequest& request);

// What a preflight request is told that pages may send.
struct Preflight final {
  std::string_view methods;
  std::string_view headers;
};
// Cookies are never allowed: only tokens give access. [Fetch Standard, 3.2]
void AddCorsHeaders(const Names& origins, Preflight preflight, const edge::HttpRequest& request,
                    edge::HttpResponse& response);

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_WEB_POLICY_H_
