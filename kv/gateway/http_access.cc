#include "kv/gateway/http_access.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/json_text.h"
#include "framework/edge/http/web_socket.h"

namespace lockstep::kv {
namespace {

using edge::HttpResponse;

constexpr char kAll[] = "*";

bool Has(const std::vector<std::string>& list, std::string_view one) {
  return absl::c_linear_search(list, one);
}
bool AllowsAll(const std::vector<std::string>& list) { return list.empty() || Has(list, kAll); }

std::vector<std::string> ListOf(std::string_view typed) {
  if (typed.empty()) return {};
  return absl::StrSplit(absl::string_view(typed.data(), typed.size()), ',');
}

// What browsers send as Origin: a scheme and a host, with a port or without. (The last two schemes
// are no pages', but etcd starts with them.)
bool IsOrigin(absl::string_view text) {
  const std::vector<absl::string_view> parts = absl::StrSplit(text, absl::MaxSplits("://", 1));
  constexpr absl::string_view kSchemes[] = {"http", "https", "unix", "unixs"};
  return parts.size() == 2 && absl::c_linear_search(kSchemes, parts[0]) && !parts[1].empty() &&
         absl::c_all_of(parts[1], [](char c) {
           return c > ' ' && c < 0x7F && c != '/' && c != '?' && c != '#';
         });
}

// Of a Host header, without the port.
std::string_view NameOf(std::string_view host) {
  const size_t colon = host.rfind(':');
  const bool is_bracketed = !host.empty() && host.front() == '[';
  if (is_bracketed) {
    const size_t end = host.find(']');
    return colon != host.npos && end + 1 == colon ? host.substr(1, end - 1) : host;
  }
  return host.substr(0, host.find(':') == colon ? colon : host.npos);
}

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
  HttpAccessPolicy policy{ListOf(cors), ListOf(host_whitelist)};
  for (std::string& origin : policy.origins) {
    absl::StripAsciiWhitespace(&origin);
    if (origin == kAll || IsOrigin(origin)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "--cors: '", origin, "' is no origin: write http://HOST:PORT, https://HOST:PORT or *"));
  }
  return policy;
}

HttpResponse HttpAccess::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  const std::string_view host = NameOf(request.headers.Find("Host").value_or(""));
  if (!request.is_encrypted && !AllowsAll(policy_.hosts) && !Has(policy_.hosts, host))
    return RefuseHost(host);
  const std::string_view origin = request.headers.Find("Origin").value_or("");
  const bool is_allowed = AllowsAll(policy_.origins) || Has(policy_.origins, origin);
  // (What comes by a WebSocket any page may read, whatever the headers say.)
  if (!is_allowed && !origin.empty() && edge::WantsWebSocket(request))
    return edge::PlainText(403, "--cors does not name the page that asks\n");
  HttpResponse response;
  if (request.method != "OPTIONS") response = inner_.Handle(fiber, request);
  if (is_allowed) {
    response.headers.Add("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    response.headers.Add("Access-Control-Allow-Origin", AllowsAll(policy_.origins) ? kAll : origin);
    response.headers.Add("Access-Control-Allow-Headers", "accept, content-type, authorization");
  }
  return response;
}

}  // namespace lockstep::kv
