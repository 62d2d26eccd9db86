#include "framework/access/web_policy.h"

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/edge/host_names.h"

namespace lockstep::access {
namespace {

constexpr std::string_view kAll = "*";

std::string_view HeaderOf(const edge::HttpRequest& request, std::string_view name) {
  return request.headers.Find(name).value_or("");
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

}  // namespace

absl::StatusOr<Names> ParseOrigins(std::string_view typed) {
  if (typed.empty()) return Names();
  Names origins = absl::StrSplit(std::string(typed), ',');
  for (std::string& origin : origins) {
    absl::StripAsciiWhitespace(&origin);
    if (origin == kAll || IsOrigin(origin)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "--cors: '", origin, "' is no origin: write http://HOST:PORT, https://HOST:PORT or *"));
  }
  return origins;
}

bool AllowsHost(const Names& hosts, const edge::HttpRequest& request) {
  return request.is_encrypted || hosts.empty() || absl::c_linear_search(hosts, kAll) ||
         absl::c_linear_search(hosts, edge::WithoutPort(HeaderOf(request, "Host")));
}

bool HasLoopbackHost(const edge::HttpRequest& request) {
  return edge::IsLoopback(HeaderOf(request, "Host"));
}

bool IsFromPage(const edge::HttpRequest& request) {
  return request.headers.Find("Origin").has_value();
}

bool IsFromOwnPage(const edge::HttpRequest& request) {
  const std::string host(HeaderOf(request, "Host"));
  return HeaderOf(request, "Origin") == (request.is_encrypted ? "https://" : "http://") + host;
}

bool IsFromListedPage(const Names& origins, const edge::HttpRequest& request) {
  const std::string origin(HeaderOf(request, "Origin"));
  return absl::c_any_of(origins,
                        [&](const auto& one) { return absl::EqualsIgnoreCase(one, origin); });
}

std::string_view AllowedOrigin(const Names& origins, const edge::HttpRequest& request) {
  if (absl::c_linear_search(origins, kAll)) return kAll;
  return IsFromListedPage(origins, request) ? HeaderOf(request, "Origin") : "";
}

void AddCorsHeaders(const Names& origins, Preflight preflight, const edge::HttpRequest& request,
                    edge::HttpResponse& response) {
  if (origins.empty()) return;
  edge::HttpHeaders& headers = response.headers;
  headers.Add("Vary", "Origin");
  const std::string_view allowed = AllowedOrigin(origins, request);
  if (allowed.empty()) return;
  headers.Add("Access-Control-Allow-Origin", allowed);
  headers.Add("Access-Control-Expose-Headers", "Retry-After");
  if (request.method != "OPTIONS") return;
  headers.Add("Access-Control-Allow-Methods", preflight.methods);
  headers.Add("Access-Control-Allow-Headers", preflight.headers);
  headers.Add("Access-Control-Max-Age", "600");
}

}  // namespace lockstep::access
