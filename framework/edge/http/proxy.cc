#include "framework/edge/http/proxy.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::edge {
namespace {

// A proxy would reach its own host or its own cloud identity at these addresses.
bool IsLocalToCaller(const std::string& host) {
  constexpr std::string_view kRanges[] = {"0.0.0.0", "::", "169.254.0.0/16", "fe80::/10",
                                          "fd00:ec2::/32"};
  return IsLoopbackHost(host) || host == "metadata.google.internal" ||
         std::ranges::any_of(kRanges, [&](auto range) { return IsInIpRange(host, range); });
}

// `host` and `entry` are in lowercase.
bool MatchesNoProxy(const std::string& host, const std::string& port, absl::string_view entry) {
  if (entry == "*" || IsInIpRange(host, std::string(entry))) return true;
  absl::ConsumeSuffix(&entry, ":" + port);
  if (IsInIpRange(host, host)) return IsInIpRange(host, std::string(entry));
  absl::ConsumePrefix(&entry, "*");
  const std::string domain(absl::StripSuffix(absl::StripPrefix(entry, "."), "."));
  return !domain.empty() && (host == domain || host.ends_with("." + domain));
}

std::optional<Proxy> ParseProxy(std::string_view text) {
  if (text.starts_with("http://")) text.remove_prefix(text.find('/') + 2);
  if (text.find("://") != text.npos) return std::nullopt;
  // The last one, because passwords are often pasted without escaping.
  const size_t at = text.rfind('@');
  const auto url = ParseHttpUrl("http://" + std::string(text.substr(at + 1)));
  if (!url || url->target != "/") return std::nullopt;
  if (at == text.npos) return Proxy{url->address(), ""};
  std::string login(text.substr(0, at));
  if (login.find(':') == login.npos) login += ':';
  return Proxy{url->address(),
               "Basic " + absl::Base64Escape(PercentDecoded(login).value_or(login))};
}

}  // namespace

ProxySettings ProxySettingsOf(const VariableLookup& lookup) {
  const auto read = [&](const std::string& name) {
    const char* value = lookup(name.c_str());
    if (value == nullptr || *value == '\0') value = lookup(absl::AsciiStrToUpper(name).c_str());
    return std::string(absl::StripAsciiWhitespace(value == nullptr ? "" : value));
  };
  return {read("http_proxy"), read("https_proxy"), read("no_proxy")};
}

absl::StatusOr<std::optional<Proxy>> ChooseProxy(const ProxySettings& settings,
                                                 const HttpUrl& url) {
  const std::string& chosen = url.is_https ? settings.https : settings.http;
  const std::string host = absl::AsciiStrToLower(absl::StripSuffix(url.host, "."));
  if (chosen.empty() || IsLocalToCaller(host)) return std::optional<Proxy>();
  const std::vector<std::string> entries =
      absl::StrSplit(absl::AsciiStrToLower(settings.no_proxy), absl::ByAnyChar(", \t\n"));
  for (const std::string& entry : entries) {
    if (MatchesNoProxy(host, url.port, entry)) return std::optional<Proxy>();
  }
  if (std::optional<Proxy> proxy = ParseProxy(chosen)) return proxy;
  return absl::InvalidArgumentError(absl::StrCat(
      url.is_https ? "HTTPS_PROXY" : "HTTP_PROXY",
      " must be http://[USER:PASSWORD@]HOST[:PORT]; to go without it, add ", host, " to NO_PROXY"));
}

}  // namespace lockstep::edge
