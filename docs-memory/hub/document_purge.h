// Purges that stores have pushed (docs-memory/store/synced_purge.h), when they come late or again.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_DOCUMENT_PURGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_DOCUMENT_PURGE_H_

#include <optional>
#include <string>
#include <vector>

#include "docs-memory/hub/hub_change.h"

namespace lockstep::docs {

// Erases the documents that such a purge has only deleted, unless they were written again since, or
// a token's filters may not have allowed it. Reads all documents. Deterministic. Suspends in the
// store.
absl::Status FinishEarlierPurges(Fiber& fiber, machine::StoreTransaction& store,
                                 HubChanges& changes);

// Whether the document's row may also note `erasure`, which every pull of it then carries.
// `own_filters`: of the token that pushes it. Any others are the client's choice and get less room.
bool HasRoomForErasure(const HubDocument& document, const Erasure& erasure,
                       const std::vector<Document>& own_filters);

// Completes `erasure` from the versions that it will take, so call it while those are there.
// Suspends in the store.
absl::Status DescribeErasedVersions(Fiber& fiber, const machine::StoreView& view,
                                    const std::string& key, Erasure& erasure);

// After a restore, another user's document may return to the hub before the purge that had freed
// its id. Returns the versions that this purge takes beside that document. Nothing if the hub has
// no such document, or if that may have been made of them. Suspends in the store.
absl::StatusOr<std::optional<std::vector<Revision>>> FindVersionsBeforeReuse(
    Fiber& fiber, const machine::StoreView& view, const std::string& key, const Erasure& erasure,
    const Heads& heads);

// `purge` drops versions with greater revisions too. Among them may be a purge that was applied
// only as a deletion, or the erasure that has covered one. A copy of its store must not repeat it.
absl::Status NoteOvertakenPurges(Fiber& fiber, const machine::StoreView& view,
                                 const std::string& key, const Revision& purge,
                                 HubDocument& document);

// Whether a purge that is repeated after a restore would erase a version that may have been written
// after it. False for other purges. Suspends in the store.
absl::StatusOr<bool> WouldEraseLaterWrite(Fiber& fiber, const machine::StoreView& view,
                                          const std::string& key, const Edit& purge);

// Whether the document is alive, and was first inserted after the purge. It would also have stayed
// if it had arrived second. Suspends in the store.
absl::StatusOr<bool> PrecedesDocument(Fiber& fiber, const machine::StoreView& view,
                                      const std::string& key, const Edit& purge,
                                      const Heads& heads);

// The store of a refused purge has erased its copy of the document. The next sequence of the scope
// makes it pull the document again.
void ResendDocument(machine::StoreTransaction& store, const std::string& key, HubScope& counts,
                    HubDocument& document);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_DOCUMENT_PURGE_H_
