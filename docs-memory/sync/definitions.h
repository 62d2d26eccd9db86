// The indexes and policies that stores share through the hub, and their form on the wire
// (docs/operations/docs-sync.md, "Indexes and policies").
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_DEFINITIONS_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_DEFINITIONS_H_

#include <compare>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/index/definition.h"
#include "docs-memory/store/policy.h"
#include "docs-memory/sync/fields.h"

namespace lockstep::docs {

struct DefinitionName final {
  std::string collection;
  std::string index;  // empty: the collection's policy

  auto operator<=>(const DefinitionName&) const = default;
  bool is_policy() const { return index.empty(); }
  // For messages.
  std::string ToText() const;
};

// The spec of each definition. Everywhere, the spec {} means that there is none.
using Definitions = std::map<DefinitionName, Document>;
Document SpecIn(const Definitions& definitions, const DefinitionName& name);
void SetSpec(Definitions& definitions, const DefinitionName& name, const Document& spec);

// An array of {coll, index?, spec}. Errors are left in `fields`.
Value EncodeDefinitions(const Definitions& definitions);
Definitions DefinitionsIn(Fields& fields, std::string_view name);

// Why this index cannot be shared; empty if it can.
std::string_view WhyNotShared(const IndexOptions& options);

Document SpecOf(const IndexDefinition& index);
// Leaves out the limits of the history, which each store chooses for its own disk.
Document SpecOf(const CollectionPolicy& policy);

// These take any input. They refuse fields that this version does not know, and indexes that
// cannot be shared. E_PARSE, E_INDEX, E_POLICY, E_SCHEMA and the like.
absl::StatusOr<IndexDefinition> ParseIndexSpec(const std::string& name, const Document& spec);
absl::StatusOr<CollectionPolicy> ParsePolicySpec(const Document& spec);
// The spec as SpecOf writes it.
absl::StatusOr<Document> NormalizeSpec(const DefinitionName& name, const Document& spec);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_DEFINITIONS_H_
