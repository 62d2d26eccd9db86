// POST /v1/catalog: the indexes and policies that the stores of a namespace share. The body is
// {tenant, ns, changes?, expected?}. Errors are API errors (api_context.h) or failures of the
// store.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_CATALOG_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_CATALOG_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/hub/api_context.h"
#include "docs-memory/store/policy.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Of the keys of the scope's definitions.
std::string DefinitionPrefix(std::string_view scope);

// Validates `changes` without applying them. Returns {epoch, definitions, may_change_indexes,
// may_change_policies}.
absl::StatusOr<Document> ReadHubCatalog(Fiber& fiber, const machine::StoreView& view,
                                        const ApiContext& context, const Document& body);

// Applies each change, unless `expected` has a spec of that name that is not the current one.
// Returns what ReadHubCatalog would afterwards. Deterministic.
absl::StatusOr<Document> ChangeHubCatalog(Fiber& fiber, machine::StoreTransaction& store,
                                          const ApiContext& context, const Document& body);

// The default policy if the collection has none.
absl::StatusOr<CollectionPolicy> ReadSharedPolicy(Fiber& fiber, const machine::StoreView& view,
                                                  std::string_view scope,
                                                  const std::string& collection);

absl::StatusOr<bool> HasSharedIndex(Fiber& fiber, const machine::StoreView& view,
                                    std::string_view scope, const std::string& collection,
                                    const std::string& index);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_CATALOG_H_
