// A quota may trim a tombstone that is seconds old. A small mark then stays, so that the hub can
// still tell a copied store's new insert from a repetition of one that was deleted (decision 135).
// Retention leaves one too, so that no late change undoes a deletion unseen.
//
// Marks are rows of Column::kIndex. The functions suspend in the store.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_TOMBSTONE_MARKS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_TOMBSTONE_MARKS_H_

#include <string>
#include <string_view>

#include "docs-memory/store/revision.h"
#include "framework/base/tunable.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

inline constexpr std::string_view kTombstoneMarkPrefix = "G";
// The row of Column::kPrimary with the quota of the last command.
inline constexpr std::string_view kSpaceLimitKey = "B";
// The bytes that the marks of a namespace may take, however small the quota is.
inline constexpr limits::Tunable<uint64_t> kMarkShareMin{"hub.mark_share", 1 << 20, 1, 2000};
// The newest tombstone that may have no mark. The row exists from the scope's first mark on.
std::string UnmarkedTombstoneKey(std::string_view scope);

// `grave`: the scope's, before this tombstone was dropped. Beyond half of the quota the oldest
// marks go.
absl::Status MarkTombstone(Fiber& fiber, machine::StoreTransaction& store,
                           std::string_view document_key, const Revision& rev,
                           const Revision& grave);
// The tick of the document's newest dropped tombstone, or 0 if it has no mark.
absl::StatusOr<uint64_t> ReadTombstoneMark(Fiber& fiber, const machine::StoreView& view,
                                           std::string_view document_key);
// False only if the marks prove that no dropped tombstone of the document was as new as `rev`.
absl::StatusOr<bool> MayHaveDroppedTombstone(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view document_key, const Revision& rev);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_TOMBSTONE_MARKS_H_
