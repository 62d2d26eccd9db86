// The command that carries out a write of the JSON API. It holds finished documents and the
// revisions they were computed from, so replicas never evaluate a filter or an update
// (docs/decisions/0048-writes-at-the-hub.md).
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_COMMIT_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_COMMIT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/hub/api_context.h"
#include "docs-memory/hub/api_request.h"
#include "docs-memory/hub/hub_change.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Older members do not know the commands "commit" and "catalog", and would ignore them. Propose
// them only after the members have agreed on this version of the peer protocol.
inline constexpr uint32_t kHubCommitVersion = 5;

struct CommitEdit final {
  Value id;
  std::optional<Document> document;  // canonical, with portable names; nullopt deletes
  // The live revision that the plan saw; Revision() if it saw none; nullopt if it did not look.
  std::optional<Revision> seen;
};

struct HubCommit final {
  std::string action;  // put, update or delete
  std::string tenant;
  std::string space;
  std::string collection;
  std::string request_id;  // empty: no receipt
  std::string fingerprint;
  std::string error;  // "E_CODE: ..." if planning has refused the write
  ApiWriteOptions options;
  std::vector<CommitEdit> edits;  // of distinct documents
  bool has_more = false;          // `limit` has left matching documents out
};
Document Encode(const HubCommit& commit);
// E_PARSE.
absl::StatusOr<HubCommit> DecodeHubCommit(const Document& body);

// Whether the token may do this. An update or a delete also reads. E_TENANT, E_FORBIDDEN.
absl::Status CheckCommitAccess(const Claims& claims, const HubCommit& commit);

// Applies all edits or none, writes the receipt and the audit record, and returns the body of the
// answer. Deterministic; suspends in the store. E_CONTENDED: a document has changed since the plan
// and nothing was written, so plan again. Other API errors are final.
absl::StatusOr<Document> ApplyCommit(Fiber& fiber, machine::StoreTransaction& store,
                                     HubChanges& changes, const ApiContext& context,
                                     const HubCommit& commit);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_COMMIT_H_
