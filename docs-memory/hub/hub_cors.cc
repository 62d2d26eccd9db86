#include "docs-memory/hub/hub_cors.h"

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "docs-memory/hub/hub_request.h"

namespace lockstep::docs {

void AddCorsHeaders(const std::vector<std::string>& origins, const edge::HttpRequest& request,
                    edge::HttpResponse& response) {
  if (origins.empty()) return;
  edge::HttpHeaders& headers = response.headers;
  headers.Add("Vary", "Origin");
  const std::string origin(request.headers.Find("Origin").value_or(""));
  const auto named = absl::c_find_if(origins, [&](const std::string& one) {
    return one == "*" || absl::EqualsIgnoreCase(one, origin);
  });
  if (named == origins.end()) return;
  headers.Add("Access-Control-Allow-Origin", *named == "*" ? *named : origin);
  headers.Add("Access-Control-Expose-Headers", "Retry-After");
  if (request.method != "OPTIONS") return;
  headers.Add("Access-Control-Allow-Methods", MethodsOf(request.path()));
  headers.Add(
      "Access-Control-Allow-Headers",
      "Authorization, Content-Type, Last-Event-ID, X-Docs-Protocol, traceparent, tracestate");
  headers.Add("Access-Control-Max-Age", "600");
}

}  // namespace lockstep::docs
