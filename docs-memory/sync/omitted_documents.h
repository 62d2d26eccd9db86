// A store pulls every change that it has pushed, to learn the document's state at the hub. The hub
// leaves out the documents of those changes, and the store takes them from its own rows.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_OMITTED_DOCUMENTS_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_OMITTED_DOCUMENTS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/sync/protocol.h"

namespace lockstep::docs {

// At the hub: replaces each document whose only head `node` wrote by its hash.
void OmitOwnDocuments(uint64_t node, PullAnswer& page);

// Makes the page what it would have been without PullRequest::omits_own. False if the store lacks
// one of the documents: the page must then be pulled in full. Suspends.
absl::StatusOr<bool> FillInOmitted(Fiber& fiber, const ReadState& state, PullAnswer& page);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_OMITTED_DOCUMENTS_H_
