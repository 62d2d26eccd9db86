// A vector index under writes and power losses.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_VECTOR_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_VECTOR_UNIVERSE_H_

#include "workloads/documents/universe.h"

namespace lockstep::docs {

// Clients insert, move, pull, delete, purge and expire vectors, while the index follows with a
// delay. After a power loss it is restored from a saved graph that may be behind the rows or ahead
// of them. Searches on old and new snapshots must return what an exact search does: the vectors are
// so few and so short that the graph itself misses none. `checks` counts searches that the index
// answered.
UniverseReport RunVectorUniverse(const UniverseOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_VECTOR_UNIVERSE_H_
