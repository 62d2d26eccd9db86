// The part of the JSON API that runs on a snapshot of one node. All functions with a Fiber suspend;
// their errors are API errors (api_context.h) or failures of the store.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_API_QUERIES_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_API_QUERIES_H_

#include "absl/status/statusor.h"
#include "docs-memory/hub/api_context.h"
#include "docs-memory/hub/api_request.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Returns {documents, next, checkpoint}.
absl::StatusOr<Document> ApiFind(Fiber& fiber, const machine::StoreView& view,
                                 const ApiContext& context, const ApiRequest& request);

// Returns {documents}.
absl::StatusOr<Document> ApiAggregate(Fiber& fiber, const machine::StoreView& view,
                                      const ApiContext& context, const ApiRequest& request);

// Evaluates a put, update or delete, and returns the encoded HubCommit that carries it out. A
// write that must be refused also becomes a commit, for its receipt and its audit record.
absl::StatusOr<Document> PlanApiWrite(Fiber& fiber, const machine::StoreView& view,
                                      const ApiContext& context, const ApiRequest& request);

// Appends rev, updated_at, and expires_at and conflicts if there are any. REQUIRES: a winner.
void AppendVersionFields(const Heads& heads, Writer& writer);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_API_QUERIES_H_
