// URLs as operators type them, and the addresses in them. Pure: no name is looked up.
#ifndef LOCKSTEP_FRAMEWORK_NODE_CONFIG_URLS_H_
#define LOCKSTEP_FRAMEWORK_NODE_CONFIG_URLS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

inline constexpr absl::string_view kHttp = "http://";
inline constexpr absl::string_view kHttps = "https://";
// A socket of this machine, without TLS: the path comes behind.
inline constexpr absl::string_view kUnix = "unix://";

using Urls = std::vector<std::string>;

// "http://10.0.0.1:2379" as "10.0.0.1:2379", "unix:///run/n1" as "unix:/run/n1". INVALID_ARGUMENT
// says what is wrong with the URL.
absl::StatusOr<runtime::Address> ParseUrl(const std::string& url);
// The same, but port 0 is allowed: a listener then gets a free port, and nobody can dial the URL.
absl::StatusOr<runtime::Address> ParseUrlWithAnyPort(const std::string& url);
bool HasPortZero(const runtime::Address& address);
// The URL of an address. `scheme` is used unless it has one or is a Unix socket.
std::string UrlOf(absl::string_view scheme, const runtime::Address& address);
// The URLs or addresses with their ports moved by `offset`. Left out: Unix sockets, and those whose
// port would not be from 1 to 65535.
std::vector<std::string> ShiftPorts(const std::vector<std::string>& places, int offset);
bool IsHttps(const std::string& url);
// Whether a host is an IP address and no name.
bool IsLiteralHost(absl::string_view host);
// The URL with its scheme in small letters: Go's clients accept large ones.
std::string WithPlainScheme(absl::string_view url);

// The URLs of a list with commas, each once, in its order. `if_empty`: the list that an empty one
// stands for.
Urls SplitUrls(const std::string& list, const char* if_empty);
// Their addresses, in their order. INVALID_ARGUMENT names the flag and the URL.
absl::StatusOr<std::vector<runtime::Address>> AddressesOf(const char* flag, const Urls& urls);
// The same for addresses to bind. As in etcd these are no names but "localhost", so that a typing
// error is found at once.
absl::StatusOr<std::vector<runtime::Address>> ListenAddressesOf(const char* flag, const Urls& urls);
// Of --listen-metrics-urls, "http://127.0.0.1:2381,...".
absl::StatusOr<std::vector<runtime::Address>> ParseMetricsUrls(const std::string& list);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_CONFIG_URLS_H_
