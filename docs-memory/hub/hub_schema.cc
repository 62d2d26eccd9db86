#include "docs-memory/hub/hub_schema.h"

#include <utility>

#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

std::string SchemaKey(std::string_view scope, std::string_view collection) {
  return std::string("j").append(scope).append(collection);
}

absl::StatusOr<const Schema*> HubSchemas::Of(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view scope,
                                             const std::string& collection) {
  auto known = known_.find(collection);
  if (known == known_.end()) {
    ASSIGN_OR_RETURN(const auto row,
                     view.Get(fiber, machine::Column::kPrimary, SchemaKey(scope, collection)));
    std::optional<Schema> schema;
    if (row) {
      ASSIGN_OR_RETURN(const Document rules, ParseDocument(*row));
      ASSIGN_OR_RETURN(schema, Schema::Parse(rules.view()));
    }
    known = known_.emplace(collection, std::move(schema)).first;
  }
  return known->second ? &*known->second : nullptr;
}

}  // namespace lockstep::docs
