#include "framework/node/config/urls.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/base/status_macros.h"
#include "framework/members/peer_address.h"

namespace lockstep::replica {
namespace {

constexpr absl::string_view kUnixAddress = "unix:";

// Errors reach logs and doctor, so they must not quote such a URL.
absl::Status CheckHasNoUser(const std::string& url) {
  const bool has_user = !absl::StartsWith(url, kUnix) && absl::StrContains(url, '@');
  return has_user ? absl::InvalidArgumentError(
                        "URL must not contain a user or a password; write http://HOST:PORT")
                  : absl::OkStatus();
}

}  // namespace

std::string WithPlainScheme(absl::string_view url) {
  const size_t colon = std::min(url.find(':'), url.size());
  return absl::StrCat(absl::AsciiStrToLower(url.substr(0, colon)), url.substr(colon));
}

Urls SplitUrls(const std::string& list, const char* if_empty) {
  Urls urls;
  for (auto part : absl::StrSplit(list.empty() ? std::string(if_empty) : list, ',')) {
    std::string url = WithPlainScheme(absl::StripAsciiWhitespace(part));
    if (std::find(urls.begin(), urls.end(), url) == urls.end()) urls.push_back(std::move(url));
  }
  return urls;
}

absl::StatusOr<std::vector<runtime::Address>> AddressesOf(const char* flag, const Urls& urls) {
  std::vector<runtime::Address> addresses;
  std::set<std::string> seen;
  // A comma cuts a password in two, and only the second part has the '@'.
  absl::Status has_no_user;
  for (const std::string& url : urls) has_no_user.Update(CheckHasNoUser(url));
  for (const std::string& url : urls) {
    const auto address = has_no_user.ok() ? ParseUrlWithAnyPort(url) : has_no_user;
    if (!address.ok())
      return absl::InvalidArgumentError(absl::StrCat(flag, ": ", address.status().message()));
    if (!seen.insert(*address).second) {
      return absl::InvalidArgumentError(
          absl::StrCat(flag, ": ", url, " is named twice; name it once"));
    }
    addresses.push_back(*address);
  }
  return addresses;
}

bool IsLiteralHost(absl::string_view host) {
  if (absl::StartsWith(host, "[")) return true;
  const std::vector<absl::string_view> parts = absl::StrSplit(host, '.');
  return parts.size() == 4 && std::all_of(parts.begin(), parts.end(), [](absl::string_view part) {
           int number = 0;
           return absl::SimpleAtoi(part, &number) && number >= 0 && number <= 255;
         });
}

absl::StatusOr<std::vector<runtime::Address>> ListenAddressesOf(const char* flag,
                                                                const Urls& urls) {
  ASSIGN_OR_RETURN(std::vector<runtime::Address> addresses, AddressesOf(flag, urls));
  for (size_t i = 0; i < addresses.size(); ++i) {
    const size_t colon = addresses[i].rfind(':');
    const std::string host = addresses[i].substr(0, colon);
    if (absl::StartsWith(addresses[i], kUnixAddress)) continue;
    if (host == "localhost") {
      addresses[i] = absl::StrCat("127.0.0.1", addresses[i].substr(colon));
    } else if (!host.empty() && !IsLiteralHost(host)) {
      return absl::InvalidArgumentError(
          absl::StrCat(flag, ": expected IP in URL for binding (", urls[i],
                       "): use an address of this machine, or 0.0.0.0 for all"));
    }
  }
  return addresses;
}

std::string UrlOf(absl::string_view scheme, const runtime::Address& address) {
  if (!absl::StartsWith(address, kUnixAddress)) return WithScheme(scheme, address);
  return absl::StrCat(kUnix, address.substr(kUnixAddress.size()));
}

std::vector<std::string> ShiftPorts(const std::vector<std::string>& places, int offset) {
  constexpr int kPortMax = 65'535;
  std::vector<std::string> shifted;
  for (const std::string& place : places) {
    const size_t colon = place.rfind(':');
    int port = 0;
    if (colon == std::string::npos || absl::StartsWith(place, "unix:") ||
        !absl::SimpleAtoi(absl::StripSuffix(absl::string_view(place).substr(colon + 1), "/"),
                          &port) ||
        port < 1 || port > kPortMax || port + offset < 1 || port + offset > kPortMax) {
      continue;
    }
    shifted.push_back(absl::StrCat(place.substr(0, colon + 1), port + offset));
  }
  return shifted;
}

bool IsHttps(const std::string& url) { return absl::StartsWith(url, kHttps); }

namespace {

absl::StatusOr<runtime::Address> AddressInUrl(const std::string& url, int port_min) {
  if (absl::StartsWith(url, kUnix) && url.size() > kUnix.size()) {
    return absl::StrCat(kUnixAddress, url.substr(kUnix.size()));
  }
  RETURN_IF_ERROR(CheckHasNoUser(url));
  const absl::string_view scheme = IsHttps(url) ? kHttps : kHttp;
  if (!absl::StartsWith(url, scheme)) {
    return absl::InvalidArgumentError(absl::StrCat("URL scheme must be http, https or unix: '", url,
                                                   "'; write http://HOST:PORT"));
  }
  std::string address = url.substr(scheme.size());
  if (address.find_first_of("/?# ") != std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("URL must not contain a path: '", url, "'; write http://HOST:PORT"));
  }
  const size_t colon = address.rfind(':');
  int port = 0;
  const bool has_port = colon != std::string::npos &&
                        absl::SimpleAtoi(address.substr(colon + 1), &port) && port >= port_min &&
                        port <= 65'535;
  const std::string host = has_port ? address.substr(0, colon) : "";
  const bool is_bracketed = absl::StartsWith(host, "[") && absl::EndsWith(host, "]");
  const bool has_colon = host.find(':') != std::string::npos;
  if (!has_port || has_colon != is_bracketed) {
    return absl::InvalidArgumentError(
        absl::StrCat("URL address does not have the form \"host:port\": '", url,
                     "'; write http://HOST:PORT, or http://[IPV6]:PORT"));
  }
  return address;
}

}  // namespace

absl::StatusOr<runtime::Address> ParseUrl(const std::string& url) { return AddressInUrl(url, 1); }

absl::StatusOr<runtime::Address> ParseUrlWithAnyPort(const std::string& url) {
  return AddressInUrl(url, 0);
}

bool HasPortZero(const runtime::Address& address) {
  return absl::EndsWith(address, ":0") && !absl::StartsWith(address, kUnixAddress);
}

absl::StatusOr<std::vector<runtime::Address>> ParseMetricsUrls(const std::string& list) {
  const Urls urls = SplitUrls(list, "");
  ASSIGN_OR_RETURN(auto addresses, ListenAddressesOf("--listen-metrics-urls", urls));
  for (const std::string& url : urls) {
    if (!IsHttps(url)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--listen-metrics-urls: ", url,
                     ": figures are served in the clear: use http and an address "
                     "that only those reach who may read them"));
  }
  return addresses;
}

}  // namespace lockstep::replica
