// The addresses in Member::peers. "host:port" uses the scheme of the node that reads it. Once
// members differ in scheme, every address starts with its own: "https://host:port" (protocol
// version 7).
#ifndef LOCKSTEP_FRAMEWORK_MEMBERS_PEER_ADDRESS_H_
#define LOCKSTEP_FRAMEWORK_MEMBERS_PEER_ADDRESS_H_

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

// "http://", "https://", or empty if the address names neither.
inline absl::string_view SchemeIn(absl::string_view address) {
  for (const absl::string_view scheme : {"http://", "https://"}) {
    if (absl::StartsWith(address, scheme)) return scheme;
  }
  return {};
}

inline runtime::Address WithoutScheme(const runtime::Address& address) {
  return address.substr(SchemeIn(address).size());
}

// Leaves Unix sockets, and addresses that have a scheme, as they are.
inline runtime::Address WithScheme(absl::string_view scheme, const runtime::Address& address) {
  if (!SchemeIn(address).empty() || absl::StartsWith(address, "unix:")) return address;
  return absl::StrCat(scheme, address);
}

inline bool IsSameSocket(const runtime::Address& one, const runtime::Address& other) {
  return WithoutScheme(one) == WithoutScheme(other);
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_MEMBERS_PEER_ADDRESS_H_
