#include "docs-memory/sync/definitions.h"

#include <initializer_list>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/sync/lists.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

absl::Status CheckSpecFields(const Document& spec, std::initializer_list<std::string_view> known) {
  ElementReader reader(spec.view());
  for (Element element; reader.Next(&element);) {
    if (!absl::c_linear_search(known, element.name))
      return ParseError(element.name, "", "is not a setting that this version shares");
  }
  return absl::OkStatus();
}

}  // namespace

std::string DefinitionName::ToText() const {
  if (is_policy()) return "policy of " + collection;
  return absl::StrCat("index ", docs::ToText(Value(index)), " of ", collection);
}

Document SpecIn(const Definitions& definitions, const DefinitionName& name) {
  const auto found = definitions.find(name);
  return found == definitions.end() ? Document() : found->second;
}

void SetSpec(Definitions& definitions, const DefinitionName& name, const Document& spec) {
  if (spec.empty()) {
    definitions.erase(name);
  } else {
    definitions[name] = spec;
  }
}

Value EncodeDefinitions(const Definitions& definitions) {
  return EnvelopeArray(definitions, [](const auto& definition) {
    const auto& [name, spec] = definition;
    if (name.is_policy()) return Document{{"coll", name.collection}, {"spec", spec}};
    return Document{{"coll", name.collection}, {"index", name.index}, {"spec", spec}};
  });
}

Definitions DefinitionsIn(Fields& fields, std::string_view name) {
  Definitions definitions;
  fields.ForEach(name, [&](ValueRef value) {
    if (!value.is(Type::kDocument)) return ParseError(name, ToText(value), "is not an object");
    Fields one(value.bytes);
    const DefinitionName named{one.String("coll"), one.StringOr("index", "")};
    if (!one.Has("spec")) one.Fail("spec", "is missing; {} removes the definition");
    definitions[named] = one.DocumentOr("spec", {});
    return one.status().ok() ? CheckCollectionName(named.collection) : one.status();
  });
  return definitions;
}

std::string_view WhyNotShared(const IndexOptions& options) {
  if (options.unique) return "it is unique, and stores that write offline cannot enforce that";
  if (options.expire_after_seconds) return "it deletes documents; the deletions are synced instead";
  return {};
}

Document SpecOf(const IndexDefinition& index) {
  std::string bytes;
  Writer writer(bytes);
  writer.Append("fields", index.Key().ref());
  const IndexOptions& options = index.options;
  if (options.sparse) writer.AppendBool("sparse", true);
  if (options.words.is_stemmed) writer.AppendString("language", options.words.language_name());
  if (options.words.is_folded) writer.AppendBool("fold_accents", true);
  if (!options.only.empty()) writer.Append("only", options.only.ref());
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

Document SpecOf(const CollectionPolicy& policy) {
  CollectionPolicy shared = policy;
  shared.history_ms = shared.versions_max = std::nullopt;
  shared.is_dropped = false;
  return shared.Describe();
}

absl::StatusOr<IndexDefinition> ParseIndexSpec(const std::string& name, const Document& spec) {
  Fields fields(spec.view());
  IndexOptions options{.name = name, .unique = fields.BoolOr("unique", false)};
  if (fields.Has("expire_after_seconds")) options.expire_after_seconds = 0;
  if (const std::string_view why = WhyNotShared(options); !why.empty())
    return Error(ErrorCode::kIndex, "index", name, std::string("cannot be shared: ").append(why));
  RETURN_IF_ERROR(CheckSpecFields(spec, {"fields", "sparse", "language", "fold_accents", "only"}));
  options.sparse = fields.BoolOr("sparse", false);
  if (!options.words.SetLanguage(fields.StringOr("language", "none")))
    fields.Fail("language", "is not a language that this version stems");
  options.words.is_folded = fields.BoolOr("fold_accents", false);
  options.only = fields.DocumentOr("only", {});
  const Document keys = fields.DocumentOr("fields", {});
  RETURN_IF_ERROR(fields.status());
  return IndexDefinition::Make(keys, options);
}

absl::StatusOr<CollectionPolicy> ParsePolicySpec(const Document& spec) {
  RETURN_IF_ERROR(CheckSpecFields(
      spec, {"expire_after_ms", "append_only", "schema", "schema_warns", "merge_fields"}));
  Fields fields(spec.view());
  CollectionPolicy policy;
  if (fields.Has("expire_after_ms"))
    policy.expire_after_ms = static_cast<int64_t>(fields.Number("expire_after_ms"));
  policy.append_only = fields.BoolOr("append_only", false);
  policy.merge_fields = fields.BoolOr("merge_fields", false);
  policy.schema = fields.DocumentOr("schema", {});
  policy.schema_warns = fields.BoolOr("schema_warns", false);
  RETURN_IF_ERROR(fields.status());
  RETURN_IF_ERROR(policy.Check());
  return policy;
}

absl::StatusOr<Document> NormalizeSpec(const DefinitionName& name, const Document& spec) {
  if (spec.empty()) return spec;
  if (name.is_policy()) {
    ASSIGN_OR_RETURN(const CollectionPolicy policy, ParsePolicySpec(spec));
    return SpecOf(policy);
  }
  ASSIGN_OR_RETURN(const IndexDefinition index, ParseIndexSpec(name.index, spec));
  return SpecOf(index);
}

}  // namespace lockstep::docs
