#include "kv/gateway/http_access.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/access/web_policy.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "framework/edge/http/web_socket.h"

namespace lockstep::kv {
namespace {

using edge::HttpResponse;

HttpResponse RefuseHost(std::string_view host) {
  std::string quoted;
  base::AppendJsonString(quoted, host);
  return edge::PlainText(421, absl::StrCat(R"(
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist )",
                                           quoted, R"(

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).

)"));
}

}  // namespace

absl::StatusOr<HttpAccessPolicy> ParseHttpAccess(std::string_view cors,
                                                 std::string_view host_whitelist) {
  HttpAccessPolicy policy;
  ASSIGN_OR_RETURN(policy.origins, access::ParseOrigins(cors));
  if (!host_whitelist.empty()) policy.hosts = absl::StrSplit(std::string(host_whitelist), ',');
  return policy;
}

HttpResponse HttpAccess::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  if (!access::AllowsHost(policy_.hosts, request))
    return RefuseHost(edge::WithoutPort(request.headers.Find("Host").value_or("")));
  const std::string_view allowed =
      policy_.origins.empty() ? "*" : access::AllowedOrigin(policy_.origins, request);
  // (What comes by a WebSocket any page may read, whatever the headers say.)
  if (allowed.empty() && access::IsFromPage(request) && edge::WantsWebSocket(request))
    return edge::PlainText(403, "--cors does not name the page that asks\n");
  HttpResponse response;
  if (request.method != "OPTIONS") response = inner_.Handle(fiber, request);
  if (!allowed.empty()) {
    response.headers.Add("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    response.headers.Add("Access-Control-Allow-Origin", allowed);
    response.headers.Add("Access-Control-Allow-Headers", "accept, content-type, authorization");
  }
  return response;
}

}  // namespace lockstep::kv
