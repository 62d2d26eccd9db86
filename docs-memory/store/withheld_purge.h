// A hub does not show another user's filters, so it withholds that user's purges. A store that once
// had a wider token may still hold what they cover. It erases all that its token no longer reaches.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_WITHHELD_PURGE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_WITHHELD_PURGE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/store/applier.h"

namespace lockstep::docs {

// In a pulled change, and in the progress mutation that carries out the purge.
inline constexpr char kWithheldPurgeField[] = "withheld_purge";

Document DescribeWithheldPurge(const WithheldPurge& purge);

// A wider token can push a document outside the store's filter, or pull one that has lost a
// conflict. This clears `has_first_filter` then.
void NoteHeldDocument(std::string_view document, SyncState& sync);

// The WithheldPurge::newest that the store has last carried out for a document, or none. `id` is
// from KeyOf. This and the next two suspend in the store.
absl::StatusOr<Revision> ReadWithheldPurge(Fiber& fiber, const machine::StoreView& view,
                                           uint32_t collection, const std::string& id);
// For a store that pulls everything again: a restored hub may send it the purged text once more.
absl::Status ForgetWithheldPurges(Fiber& fiber, const machine::StoreView& view, Change& change);
// Adds the writes that erase the document's old versions and dead letters, and sets
// `change.erases` if files may hold any. `purge` is from DescribeWithheldPurge.
absl::Status PrepareWithheldPurge(Fiber& fiber, const machine::StoreView& view,
                                  const StoreState& state, uint32_t collection,
                                  const std::string& id, std::string_view purge, Change& change);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_WITHHELD_PURGE_H_
