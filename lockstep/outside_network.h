// The network with which a module reaches servers that are not members of its cluster.
#ifndef LOCKSTEP_LOCKSTEP_OUTSIDE_NETWORK_H_
#define LOCKSTEP_LOCKSTEP_OUTSIDE_NETWORK_H_

#include <memory>

#include "framework/runtime/environment.h"

namespace lockstep {

// A node's own network speaks the peers' TLS to every address. This one dials plain TCP. It borrows
// the environment.
std::unique_ptr<runtime::Network> OutsideNetwork(runtime::Environment& environment);

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_OUTSIDE_NETWORK_H_
