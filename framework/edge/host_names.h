// Hosts in addresses and Host headers. No name is resolved.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HOST_NAMES_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HOST_NAMES_H_

#include <string_view>

namespace lockstep::edge {

// Of HOST:PORT or [HOST]:PORT. Anything else is returned as it is.
std::string_view WithoutPort(std::string_view authority);
// Whether HOST or HOST:PORT is localhost, [::1] or an address in 127.0.0.0/8.
bool IsLoopback(std::string_view authority);
// The same, or a Unix socket.
bool IsOnThisHost(std::string_view address);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HOST_NAMES_H_
