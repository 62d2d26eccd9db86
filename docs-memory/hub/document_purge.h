// Purges that stores have pushed (docs-memory/store/synced_purge.h) before the hub took them.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_DOCUMENT_PURGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_DOCUMENT_PURGE_H_

#include "docs-memory/hub/hub_change.h"

namespace lockstep::docs {

// Erases the documents that such a purge has only deleted, unless they were written again since.
// Reads all documents. Deterministic. Suspends in the store.
absl::Status FinishEarlierPurges(Fiber& fiber, machine::StoreTransaction& store,
                                 HubChanges& changes);

// `purge` drops versions with greater revisions too. Among them may be a purge that was applied
// only as a deletion, or the erasure that has covered one. A copy of its store must not repeat it.
absl::Status NoteOvertakenPurges(Fiber& fiber, const machine::StoreView& view,
                                 const std::string& key, const Revision& purge,
                                 HubDocument& document);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_DOCUMENT_PURGE_H_
