// Queries by which a store finds out that the hub has lost changes, and which ones
// (docs/decisions/0059-stores-refill-a-hub.md).
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_LINEAGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_LINEAGE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/hub/hub_keys.h"

namespace lockstep::docs {

// Call it for each new audit row that may be trimmed. The hash of the first in each Raft term stays
// as an anchor. A term has one history, so its anchor vouches for the marks of trimmed records.
absl::Status AnchorLineage(Fiber& fiber, machine::StoreTransaction& store,
                           const machine::Row& audit_row, uint64_t term);

// Names the tenant's history so far: the number, the hash and any anchor of its last audit record.
absl::StatusOr<std::string> ReadLineageMark(Fiber& fiber, const machine::StoreView& view,
                                            std::string_view tenant);

// Checks the request's `lineage` and `acknowledged`. E_BEHIND: this replica has not come so far.
// E_EPOCH: it has another history. E_PARSE. No code: it has all that the client has seen.
absl::StatusOr<WireError> CheckLineage(Fiber& fiber, const machine::StoreView& view,
                                       const PullRequest& request);

// Whether the node has reported this checkpoint in the hub's present history.
absl::StatusOr<bool> KnowsCheckpoint(Fiber& fiber, const machine::StoreView& view,
                                     std::string_view scope, uint64_t node, uint64_t checkpoint);

// `key`: of the document's row. Adds the size of the rows that it reads to `bytes`.
absl::StatusOr<KnownVersions> ReadKnownVersions(Fiber& fiber, const machine::StoreView& view,
                                                std::string_view key, const HubDocument& document,
                                                const HubScope& scope, int64_t& bytes);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_LINEAGE_H_
