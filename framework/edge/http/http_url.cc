#include "framework/edge/http/http_url.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <cstdint>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"

namespace lockstep::edge {
namespace {

constexpr uint32_t kUrlPortMax = 65'535;
// With a final dot. The DNS has no longer name, and TLS could not send one.
constexpr size_t kUrlHostBytesMax = 254;

// 4 or 16 bytes, or none if the text is not an IP address.
std::string IpBytesOf(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  // Some versions of OpenSSL ignore what follows an address.
  const bool is_v6 = text.find(':') != text.npos;
  if (text.find_first_not_of(is_v6 ? "0123456789abcdefABCDEF:." : "0123456789.") != text.npos)
    return "";
  const std::unique_ptr<ASN1_OCTET_STRING, decltype(&ASN1_OCTET_STRING_free)> parsed(
      a2i_IPADDRESS(std::string(text).c_str()), &ASN1_OCTET_STRING_free);
  if (parsed == nullptr) return "";
  std::string bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(parsed.get())),
                    static_cast<size_t>(ASN1_STRING_length(parsed.get())));
  const std::string mapped_v4 = std::string(10, '\0') + "\xff\xff";
  return bytes.starts_with(mapped_v4) ? bytes.substr(mapped_v4.size()) : bytes;
}

bool IsUrlHost(std::string_view host) {
  if (host.starts_with('[')) return host.find(':') != host.npos && !IpBytesOf(host).empty();
  if (host.size() > kUrlHostBytesMax) return false;
  // The network would take "unix:80" for a local socket.
  return !host.empty() && host != "unix" && std::ranges::all_of(host, [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
  });
}

}  // namespace

std::optional<HttpUrl> ParseHttpUrl(std::string_view text) {
  HttpUrl url{.is_https = text.starts_with("https://")};
  if (!url.is_https && !text.starts_with("http://")) return std::nullopt;
  if (!std::ranges::all_of(text, absl::ascii_isgraph)) return std::nullopt;
  text = text.substr(0, text.find('#')).substr(text.find('/') + 2);
  const std::string_view authority = text.substr(0, text.find_first_of("/?"));
  const size_t colon = authority.ends_with(']') ? authority.npos : authority.rfind(':');
  url.host = authority.substr(0, colon);
  url.port = url.is_https ? "443" : "80";
  if (colon != authority.npos) url.port = authority.substr(colon + 1);
  uint32_t port = 0;
  if (!IsUrlHost(url.host) || !std::ranges::all_of(url.port, absl::ascii_isdigit) ||
      !absl::SimpleAtoi(url.port, &port) || port > kUrlPortMax) {
    return std::nullopt;
  }
  url.target = text.substr(authority.size());
  if (!url.target.starts_with('/')) url.target.insert(0, "/");
  return url;
}

bool IsLoopbackHost(std::string_view host) {
  const std::string name = absl::AsciiStrToLower(std::string(host));
  return name == "localhost" || name == "localhost." || IsInIpRange(host, "127.0.0.0/8") ||
         IsInIpRange(host, "::1");
}

bool IsInIpRange(std::string_view host, std::string_view range) {
  const size_t slash = range.find('/');
  const std::string address = IpBytesOf(host);
  const std::string first = IpBytesOf(range.substr(0, slash));
  size_t bits = 8 * first.size();
  if (slash != range.npos && !absl::SimpleAtoi(std::string(range.substr(slash + 1)), &bits))
    return false;
  if (address.empty() || address.size() != first.size() || bits > 8 * first.size()) return false;
  for (size_t bit = 0; bit < bits; ++bit) {
    if (((address[bit / 8] ^ first[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
  }
  return true;
}

}  // namespace lockstep::edge
