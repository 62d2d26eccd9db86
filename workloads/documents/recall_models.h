// Plain models of how agent memory reads and ranks texts. Each call draws one case.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_RECALL_MODELS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_RECALL_MODELS_H_

#include "docs-memory/store/store.h"
#include "framework/base/random.h"

namespace lockstep::docs {

// Spells a period, which must read back.
absl::Status CheckNamedDate(base::SequentialRandom& random);
// Words two claims, which must contradict exactly if their meanings do.
absl::Status CheckContradiction(base::SequentialRandom& random);
// Of an imported memory, exactly the fields that recall would misread must be named.
absl::Status CheckImportWarnings(base::SequentialRandom& random);
// Writes a small scope into the collection "ranked", and computes its scores in floating point.
// REQUIRES: one call at a time.
absl::Status CheckRecallScores(Fiber& fiber, Store& store, base::SequentialRandom& random);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_RECALL_MODELS_H_
