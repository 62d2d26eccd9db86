// Names of collections, indexes and documents that are used again after their deletion.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_NAMES_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_NAMES_UNIVERSE_H_

#include "workloads/documents/universe.h"

namespace lockstep::docs {

// Each client has a collection with four ids and one index name. It deletes, purges and inserts
// these ids, gives the index ever new definitions, and drops the collection, under power losses.
// The oracle compares scans, indexed finds, refusals and histories with a model, so nothing of a
// name's earlier use may show.
UniverseReport RunNamesUniverse(const UniverseOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_NAMES_UNIVERSE_H_
