#include "docs-memory/hub/hub_catalog.h"

#include <utility>

#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_merge.h"
#include "docs-memory/sync/definitions.h"
#include "framework/base/status_macros.h"
#include "framework/machine/machine_version.h"

namespace lockstep::docs {
namespace {

constexpr size_t kCatalogBytesMax = size_t{1} << 20;

struct CatalogRequest final {
  std::string space;
  std::string scope;
  Definitions changes;
  Definitions expected;
};

std::string DefinitionKey(std::string_view scope, const DefinitionName& name) {
  return DefinitionPrefix(scope) + name.collection + '\0' + name.index;
}

absl::Status CheckCatalogSize(size_t bytes) {
  if (bytes <= kCatalogBytesMax) return absl::OkStatus();
  return ApiError("E_TOO_LARGE", "a namespace shares at most 1 MiB of indexes and policies");
}

// A policy can refuse or expire what other stores write, so it takes more than an index.
absl::StatusOr<CatalogRequest> AdmitCatalogRequest(const Claims& claims, const Document& body) {
  RETURN_IF_ERROR(CheckCatalogSize(body.bytes().size() / 2));
  Fields fields(body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  CatalogRequest request{space, ScopeOf(tenant, space), DefinitionsIn(fields, "changes"),
                         DefinitionsIn(fields, "expected")};
  if (fields.Has("changes") && request.changes.empty()) fields.Fail("changes", "is empty");
  RETURN_IF_ERROR(fields.status());
  const bool is_admin = (claims.permissions & kMayAdmin) != 0;
  RETURN_IF_ERROR(CheckPermission(claims, is_admin ? kMayAdmin : kMayPull, tenant, space));
  for (const auto& [name, spec] : request.changes) {
    const Permission needed = is_admin || name.is_policy() ? kMayAdmin : kMayPush;
    RETURN_IF_ERROR(CheckPermission(claims, needed, tenant, space));
  }
  return request;
}

absl::StatusOr<Definitions> LoadDefinitions(Fiber& fiber, const machine::StoreView& view,
                                            std::string_view scope) {
  Definitions definitions;
  const std::string prefix = DefinitionPrefix(scope);
  const auto rows = view.NewIterator(machine::Column::kPrimary);
  for (rows->Seek(fiber, prefix); rows->Valid() && rows->key().starts_with(prefix);
       rows->Next(fiber)) {
    const std::string name(rows->key().substr(prefix.size()));
    const size_t end = name.find('\0');
    Document& spec = definitions[{name.substr(0, end), name.substr(end + 1)}];
    ASSIGN_OR_RETURN(spec, ParseDocument(rows->value()));
  }
  RETURN_IF_ERROR(rows->status());
  return definitions;
}

Document CatalogAnswer(const ApiContext& context, const Definitions& definitions) {
  const uint8_t permissions = context.claims.permissions;
  return Document{{"epoch", HexOf(context.epoch)},
                  {"definitions", EncodeDefinitions(definitions)},
                  {"may_change_indexes", (permissions & (kMayPush | kMayAdmin)) != 0},
                  {"may_change_policies", (permissions & kMayAdmin) != 0}};
}

}  // namespace

std::string DefinitionPrefix(std::string_view scope) { return std::string("k").append(scope); }

absl::StatusOr<Document> ReadHubCatalog(Fiber& fiber, const machine::StoreView& view,
                                        const ApiContext& context, const Document& body) {
  ASSIGN_OR_RETURN(const CatalogRequest request, AdmitCatalogRequest(context.claims, body));
  // Definitions apply to everybody's documents. Apply relies on this query for the check.
  if (!request.changes.empty() && !context.claims.filters.empty())
    return ApiError("E_FORBIDDEN",
                    "a token with registered filters cannot change shared definitions");
  for (const auto& [name, spec] : request.changes) {
    RETURN_IF_ERROR(NormalizeSpec(name, spec).status());
    if (!spec.Find("merge_fields")) continue;
    // Older replicas could not read the policy when they apply a write.
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    if (version < kHubMergeVersion)
      return ApiError("E_UPGRADE", "merge_fields needs `lockstep upgrade finish` at the hub");
  }
  ASSIGN_OR_RETURN(const Definitions definitions, LoadDefinitions(fiber, view, request.scope));
  return CatalogAnswer(context, definitions);
}

absl::StatusOr<Document> ChangeHubCatalog(Fiber& fiber, machine::StoreTransaction& store,
                                          const ApiContext& context, const Document& body) {
  ASSIGN_OR_RETURN(CatalogRequest request, AdmitCatalogRequest(context.claims, body));
  ASSIGN_OR_RETURN(Definitions definitions, LoadDefinitions(fiber, store, request.scope));
  for (const auto& [name, spec] : request.expected) {
    if (SpecIn(definitions, name) != spec) request.changes.erase(name);
  }
  for (const auto& [name, spec] : request.changes) SetSpec(definitions, name, spec);
  Document answer = CatalogAnswer(context, definitions);
  RETURN_IF_ERROR(CheckCatalogSize(answer.bytes().size()));
  AuditedAct act{context.now_ms, "token", context.token_hint,     "catalog",
                 request.space,  "",      request.changes.size(), {}};
  for (const auto& [name, spec] : request.changes) {
    const std::string key = DefinitionKey(request.scope, name);
    if (spec.empty()) {
      store.Delete(machine::Column::kPrimary, key);
    } else {
      store.Put(machine::Column::kPrimary, key, spec.bytes());
    }
    act.changes.push_back(
        {name.collection, name.index, {}, spec.empty() ? "delete" : "put", "", ""});
  }
  if (act.count > 0) RETURN_IF_ERROR(AppendAudit(fiber, store, context.claims.tenant, act));
  return answer;
}

absl::StatusOr<CollectionPolicy> ReadSharedPolicy(Fiber& fiber, const machine::StoreView& view,
                                                  std::string_view scope,
                                                  const std::string& collection) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary,
                                            DefinitionKey(scope, {collection, ""})));
  if (!row) return CollectionPolicy();
  ASSIGN_OR_RETURN(const Document spec, ParseDocument(*row));
  return ParsePolicySpec(spec);
}

absl::StatusOr<bool> HasSharedIndex(Fiber& fiber, const machine::StoreView& view,
                                    std::string_view scope, const std::string& collection,
                                    const std::string& index) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary,
                                            DefinitionKey(scope, {collection, index})));
  return row.has_value();
}

}  // namespace lockstep::docs
