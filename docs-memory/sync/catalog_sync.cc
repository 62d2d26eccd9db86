#include "docs-memory/sync/catalog_sync.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/store/collection.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

enum class MergeStep { kAgreed, kAdopt, kPublish, kConflict };

// A change wins over a removal.
MergeStep MergeStepOf(const Document& base, const Document& local, const Document& remote) {
  if (local == remote) return MergeStep::kAgreed;
  if (local == base) return MergeStep::kAdopt;
  if (remote == base || remote.empty()) return MergeStep::kPublish;
  return local.empty() ? MergeStep::kAdopt : MergeStep::kConflict;
}

bool NeedsNewerHub(const Document& spec) {
  const auto language = spec.Find("language");
  return (language && language->string() != "english") || spec.Find("merge_fields");
}

// Agent memory creates these in every store that needs them, so nobody misses them.
bool IsMemoryIndex(const DefinitionName& name) {
  constexpr std::string_view kNames[] = {
      "memory_text",          "memory_scope",        "memory_scope_agent", "memory_key",
      "memory_vector_length", "memory_vector_model", "memory_of"};
  return std::ranges::count(kNames, name.index) > 0;
}

class CatalogMerge final {
 public:
  CatalogMerge(Store& store, HubClient& hub, const SyncScope& scope, Duration timeout)
      : store_(store), hub_(hub), scope_(scope), timeout_(timeout) {}

  absl::StatusOr<std::vector<std::string>> Run(Fiber& fiber);

 private:
  // Loads the hub's definitions from the answer, or sets `refusal_`.
  absl::Status Call(Fiber& fiber, const Document& request);
  absl::Status LoadBase(Fiber& fiber);
  absl::Status SaveBase(Fiber& fiber);
  absl::Status Publish(Fiber& fiber, bool needs_newer_hub);
  absl::Status Settle(Fiber& fiber, const DefinitionName& name);
  absl::Status Adopt(Fiber& fiber, const DefinitionName& name, const Document& spec);
  void NoteLocalOnly();
  std::set<DefinitionName> Names() const;
  Document LocalSpec(const DefinitionName& name) const;
  bool MayPublish(const DefinitionName& name) const {
    return name.is_policy() ? may_change_policies_ : may_change_indexes_;
  }
  void Note(const DefinitionName& name, std::string_view why) {
    notes_.push_back(name.ToText().append(" is not synced: ").append(why));
  }

  Store& store_;
  HubClient& hub_;
  const SyncScope& scope_;
  const Duration timeout_;
  Definitions base_;
  Definitions remote_;
  std::string epoch_;
  bool may_change_indexes_ = false;
  bool may_change_policies_ = false;
  std::string refusal_;
  std::set<DefinitionName> local_only_;
  std::vector<std::string> notes_;
};

absl::StatusOr<std::vector<std::string>> CatalogMerge::Run(Fiber& fiber) {
  RETURN_IF_ERROR(Call(fiber, {{"tenant", scope_.tenant}, {"ns", scope_.space}}));
  NoteLocalOnly();
  if (!refusal_.empty()) {
    for (const DefinitionName& name : Names()) Note(name, refusal_);
    return notes_;
  }
  RETURN_IF_ERROR(LoadBase(fiber));
  const Definitions saved = base_;
  // A hub refuses a whole request for one definition that it does not know.
  for (const bool needs_newer_hub : {false, true}) RETURN_IF_ERROR(Publish(fiber, needs_newer_hub));
  for (const DefinitionName& name : Names()) RETURN_IF_ERROR(Settle(fiber, name));
  if (base_ != saved) RETURN_IF_ERROR(SaveBase(fiber));
  return notes_;
}

absl::Status CatalogMerge::Call(Fiber& fiber, const Document& request) {
  ASSIGN_OR_RETURN(const auto answer, hub_.ExchangeCatalog(fiber, request, fiber.now() + timeout_));
  if (const WireError& refusal = answer.refusal; !refusal.code.empty()) {
    refusal_ = refusal.status == 404 ? "the hub is too old to keep indexes and policies"
                                     : absl::StrCat(refusal.code, ": ", refusal.message);
    if (refusal.status < 500) return absl::OkStatus();
    hub_.TryNextNode();
    return HubFailure(absl::StatusCode::kUnavailable, refusal_);
  }
  Fields fields(answer.value.view());
  const std::string epoch = fields.String("epoch");
  if (std::exchange(epoch_, epoch) != epoch) base_.clear();
  may_change_indexes_ = fields.BoolOr("may_change_indexes", false);
  may_change_policies_ = fields.BoolOr("may_change_policies", false);
  remote_ = DefinitionsIn(fields, "definitions");
  return fields.status();
}

absl::Status CatalogMerge::LoadBase(Fiber& fiber) {
  const ReadStateRef read = store_.state();
  ASSIGN_OR_RETURN(const auto row,
                   read->view->Get(fiber, machine::Column::kHistory, kSharedCatalogKey));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Document saved, ParseDocument(*row));
  Fields fields(saved.view());
  // What a restored hub lacks was lost, not dropped.
  if (fields.String("epoch") == epoch_) base_ = DefinitionsIn(fields, "definitions");
  return fields.status();
}

absl::Status CatalogMerge::SaveBase(Fiber& fiber) {
  Operation operation;
  operation.kind = Operation::Kind::kSyncApply;
  operation.sync_input = std::make_shared<const SyncInput>(SyncInput{
      .shared_catalog = Document{{"epoch", epoch_}, {"definitions", EncodeDefinitions(base_)}}});
  return store_.Write(fiber, std::move(operation)).status();
}

absl::Status CatalogMerge::Publish(Fiber& fiber, bool needs_newer_hub) {
  Definitions changes;
  Definitions expected;
  for (const DefinitionName& name : Names()) {
    const Document local = LocalSpec(name);
    const Document remote = SpecIn(remote_, name);
    const auto known = NormalizeSpec(name, remote);
    if (!known.ok() || !MayPublish(name) || NeedsNewerHub(local) != needs_newer_hub) continue;
    if (MergeStepOf(SpecIn(base_, name), local, *known) != MergeStep::kPublish) continue;
    changes[name] = local;
    expected[name] = remote;
  }
  if (changes.empty()) return absl::OkStatus();
  RETURN_IF_ERROR(Call(fiber, {{"tenant", scope_.tenant},
                               {"ns", scope_.space},
                               {"changes", EncodeDefinitions(changes)},
                               {"expected", EncodeDefinitions(expected)}}));
  // The store may have changed them again during the call.
  for (const auto& [name, spec] : changes) {
    if (SpecIn(remote_, name) == spec) SetSpec(base_, name, spec);
  }
  return absl::OkStatus();
}

absl::Status CatalogMerge::Settle(Fiber& fiber, const DefinitionName& name) {
  const auto remote = NormalizeSpec(name, SpecIn(remote_, name));
  if (!remote.ok()) {
    Note(name, absl::StrCat("the hub's needs a newer program: ", remote.status().message()));
    return absl::OkStatus();
  }
  switch (MergeStepOf(SpecIn(base_, name), LocalSpec(name), *remote)) {
    case MergeStep::kAdopt:
      if (absl::Status adopted = Adopt(fiber, name, *remote); !adopted.ok()) {
        if (!Is(adopted, ErrorCode::kIndex)) return adopted;
        Note(name, absl::StrCat("this store cannot take it: ", adopted.message()));
        break;
      }
      [[fallthrough]];
    case MergeStep::kAgreed:
      SetSpec(base_, name, *remote);
      break;
    case MergeStep::kPublish:
      if (IsMemoryIndex(name) && (!MayPublish(name) || refusal_.starts_with("E_FORBIDDEN"))) break;
      if (!MayPublish(name)) {
        Note(name,
             absl::StrCat("the token lacks the permission ", name.is_policy() ? "admin" : "push"));
      } else {
        Note(name, refusal_.empty() ? "it changed during this sync" : refusal_);
      }
      break;
    case MergeStep::kConflict:
      base_.erase(name);
      Note(name, "the hub has a different one; remove this one to get the hub's");
      break;
  }
  return absl::OkStatus();
}

absl::Status CatalogMerge::Adopt(Fiber& fiber, const DefinitionName& name, const Document& spec) {
  Collection collection(store_, name.collection);
  if (name.is_policy()) {
    ASSIGN_OR_RETURN(CollectionPolicy policy, ParsePolicySpec(spec));
    policy.history_ms = collection.policy().history_ms;
    policy.versions_max = collection.policy().versions_max;
    return collection.SetPolicy(fiber, policy);
  }
  if (!LocalSpec(name).empty()) RETURN_IF_ERROR(collection.DropIndex(fiber, name.index));
  if (spec.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const IndexDefinition index, ParseIndexSpec(name.index, spec));
  return collection.CreateIndex(fiber, index.Key(), index.options);
}

void CatalogMerge::NoteLocalOnly() {
  for (const auto& [collection, info] : store_.state()->catalog->collections) {
    if (!scope_.Covers(collection)) continue;
    if (info->policy.history_ms || info->policy.versions_max) {
      notes_.push_back(absl::StrCat("history limit of ", collection,
                                    " is not synced: each store sets it for its own disk"));
    }
    for (const IndexDefinition& index : info->indexes) {
      const std::string_view why = WhyNotShared(index.options);
      if (!why.empty()) Note(*local_only_.insert({collection, index.options.name}).first, why);
    }
  }
}

std::set<DefinitionName> CatalogMerge::Names() const {
  std::set<DefinitionName> names;
  const Definitions local = ShareableDefinitions(*store_.state()->catalog, scope_);
  for (const Definitions* const side : {&base_, &local, &remote_}) {
    for (const auto& [name, spec] : *side) {
      if (scope_.Covers(name.collection) && !local_only_.contains(name)) names.insert(name);
    }
  }
  return names;
}

Document CatalogMerge::LocalSpec(const DefinitionName& name) const {
  const CollectionInfo* const info = store_.state()->catalog->Find(name.collection);
  if (info == nullptr) return {};
  if (name.is_policy()) return SpecOf(info->policy);
  const IndexDefinition* const index = info->Index(name.index);
  return index == nullptr ? Document() : SpecOf(*index);
}

}  // namespace

Definitions ShareableDefinitions(const Catalog& catalog, const SyncScope& scope) {
  Definitions definitions;
  for (const auto& [collection, info] : catalog.collections) {
    if (!scope.Covers(collection)) continue;
    SetSpec(definitions, {collection, ""}, SpecOf(info->policy));
    for (const IndexDefinition& index : info->indexes) {
      if (WhyNotShared(index.options).empty())
        definitions[{collection, index.options.name}] = SpecOf(index);
    }
  }
  return definitions;
}

absl::StatusOr<std::vector<std::string>> SyncCatalog(Fiber& fiber, Store& store, HubClient& hub,
                                                     const SyncScope& scope, Duration timeout) {
  return CatalogMerge(store, hub, scope, timeout).Run(fiber);
}

}  // namespace lockstep::docs
