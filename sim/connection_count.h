// For oracles that look for leaked connections.
#ifndef LOCKSTEP_SIM_CONNECTION_COUNT_H_
#define LOCKSTEP_SIM_CONNECTION_COUNT_H_

#include <cstddef>
#include <cstdint>

#include "sim/sim_network.h"

namespace lockstep::sim {

// Those between the two hosts that either side still holds. Changes nothing.
inline size_t CountConnections(SimNetwork& network, HostId a, HostId b) {
  size_t count = 0;
  network.ResetIf(a, b, [&](uint64_t) {
    ++count;
    return false;
  });
  return count;
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CONNECTION_COUNT_H_
