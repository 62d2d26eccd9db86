// Whether this process could listen at an address.
#ifndef LOCKSTEP_NET_BIND_PROBE_H_
#define LOCKSTEP_NET_BIND_PROBE_H_

#include "absl/status/status.h"
#include "framework/runtime/network.h"

namespace lockstep::net {

// Binds "host:port" without listening, so it keeps nobody from the port. The errors are those of
// TcpNetwork::Listen. Blocks.
absl::Status ProbeBindingBlocking(const runtime::Address& address);

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_BIND_PROBE_H_
