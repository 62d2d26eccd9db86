// How many client connections this process can hold.
#ifndef LOCKSTEP_NET_CONNECTION_CAPACITY_H_
#define LOCKSTEP_NET_CONNECTION_CAPACITY_H_

#include <cstddef>
#include <cstdint>

namespace lockstep::net {

// Raises the soft limit on open files to the hard one, as Go programs do. Returns how many
// connections fit into that, vm.max_map_count and the address space beside a node with so many
// shards; at least 1.
size_t RaiseConnectionCapacity(uint32_t shards);

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_CONNECTION_CAPACITY_H_
