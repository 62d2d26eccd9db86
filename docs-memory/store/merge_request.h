// What a pushed change tells the hub about merging it: {rules?, base?, resolved?, erased?,
// inserts?, restores?, upload?}.
//
// A store records it when it queues the change. By the time of the push, both the store and the hub
// may have trimmed the version that the change replaced.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_MERGE_REQUEST_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_MERGE_REQUEST_H_

#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/store/field_digest.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {

// Every release creates this index in a collection that it uses for memories.
inline constexpr char kMemoryScopeIndex[] = "memory_scope";

// The change replaces a tombstone, so it edits no purged version. Any collection sends this.
inline constexpr char kInsertsField[] = "inserts";
// {rev, erased?}: the change brings back this version, which a purge may have covered. `erased` is
// the last erasure that its author had carried out.
inline constexpr char kRestoresField[] = "restores";

// Nothing: the collection does not merge.
std::optional<MergeRules> MergeRulesOf(const CollectionInfo& info);

Document MakeMergeRequest(MergeRules rules, Head base, Head edited);
// Also describes those of the heads that the edit resolves.
Document WithResolvedVersions(const Document& request, MergeRules rules, const Heads& heads,
                              const Edit& edit);
// It has no rules if the change is not to be merged.
absl::StatusOr<Document> ReadMergeRequest(Fiber& fiber, const ReadState& state,
                                          const QueuedChange& change);

// These return nothing for a part that is missing or malformed.
std::optional<MergeRules> RulesOfRequest(const Document& request);
std::optional<Revision> RestoredOfRequest(const Document& request);
std::optional<FieldDigest> BaseOfRequest(const Document& request, const Head& edited);
std::optional<FieldDigest> ResolvedOfRequest(const Document& request, const Head& edited,
                                             const Revision& rev);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_MERGE_REQUEST_H_
