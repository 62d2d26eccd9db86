#include "docs-memory/mcp/http_endpoint.h"

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/strip.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/mcp/server.h"
#include "framework/access/credentials.h"
#include "framework/access/web_policy.h"

namespace lockstep::docs::mcp {
namespace {

// Empty if it is missing.
std::string HeaderOf(const edge::HttpRequest& request, std::string_view name) {
  const std::string_view value = request.headers.Find(name).value_or("");
  return std::string(IsUtf8(value) ? value : "?");
}

// Undoes the form =?base64?...?= of a header's value.
std::string DecodeHeader(const std::string& value) {
  absl::string_view encoded = value;
  std::string decoded;
  const bool is_encoded = absl::ConsumePrefix(&encoded, "=?base64?") &&
                          absl::ConsumeSuffix(&encoded, "?=") &&
                          absl::Base64Unescape(encoded, &decoded);
  return is_encoded ? decoded : value;
}

bool HasJsonBody(const edge::HttpRequest& request) {
  const std::string type = HeaderOf(request, "Content-Type");
  return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(type.substr(0, type.find(';'))),
                                "application/json");
}

edge::HttpResponse ToHttp(Response response) {
  edge::HttpResponse http;
  http.status = response.http_status;
  if (!response.json.empty()) http.headers.Add("Content-Type", "application/json");
  http.body = std::move(response.json);
  return http;
}

}  // namespace

std::optional<edge::HttpRefusal> HttpEndpoint::CheckAccess(const edge::HttpRequest& request) const {
  const bool is_loopback = access::HasLoopbackHost(request);
  if (access_.token.empty() && !is_loopback)
    return edge::HttpRefusal{403, "Host must be localhost unless the server has --token-file"};
  const bool is_own = is_loopback && access::IsFromOwnPage(request);
  if (access::IsFromPage(request) && !is_own && !access::IsFromListedPage(access_.origins, request))
    return edge::HttpRefusal{403, "this Origin is not allowed; see --allow-origin"};
  if (!access_.token.empty() && !access::MatchesSecret(access::BearerToken(request), access_.token))
    return edge::HttpRefusal{401, "send the server's token as Authorization: Bearer TOKEN"};
  return std::nullopt;
}

edge::HttpResponse HttpEndpoint::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  if (const auto refusal = CheckAccess(request)) return Refuse(*refusal);
  if (request.path() != "/mcp" && request.path() != "/mcp/")
    return Refuse({404, "the MCP endpoint is /mcp"});
  if (request.method != "POST")
    return Refuse({405, "use POST; this server has no event stream and no sessions"});
  if (!HasJsonBody(request)) return Refuse({415, "Content-Type must be application/json"});
  const MirroredHeaders headers{HeaderOf(request, "MCP-Protocol-Version"),
                                HeaderOf(request, "Mcp-Method"),
                                DecodeHeader(HeaderOf(request, "Mcp-Name"))};
  Response response;
  offload_.Run(fiber, runtime::Lane::kGeneral,
               [&] { response = HandleMessage(tools_, request.body, &headers); });
  return ToHttp(std::move(response));
}

edge::HttpResponse HttpEndpoint::Refuse(const edge::HttpRefusal& refusal) {
  edge::HttpResponse response =
      ToHttp(Request().Fail(refusal.status, RpcError::kInvalidRequest, refusal.reason));
  if (refusal.status == 401) response.headers.Add("WWW-Authenticate", "Bearer");
  if (refusal.status == 405) response.headers.Add("Allow", "POST");
  return response;
}

}  // namespace lockstep::docs::mcp
