// A hash map for code whose results never depend on its order, which differs between runs.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_PROBE_MAP_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_PROBE_MAP_H_

#include "absl/container/flat_hash_map.h"  // lint: allow(hash_container) order is unused

namespace lockstep::docs::memory {

template <typename Key, typename Mapped>
using ProbeMap = absl::flat_hash_map<Key, Mapped>;  // lint: allow(hash_container) order is unused

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_PROBE_MAP_H_
