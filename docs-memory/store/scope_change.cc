#include "docs-memory/store/scope_change.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/error.h"

namespace lockstep::docs {
namespace {

absl::Status BoundTo(const char* field, const std::string& current, const std::string& wanted) {
  return Error(ErrorCode::kSynced, field, wanted,
               absl::StrCat("the store is bound to the ", field, " \"", current,
                            "\". Sync with that one, or sync a new store and move documents into "
                            "it with `lockstep docs export` and `import`"));
}

}  // namespace

bool IsAcceptedByHub(const SyncState& sync) {
  return sync.epoch != 0 || sync.lineage != HubLineage() || !sync.seen.none();
}

bool IsErasedStore(const SyncState& sync) { return sync.lineage.mark == kErasedLineage; }

absl::Status ErasedStoreError() {
  return absl::PermissionDeniedError(
      "E_ERASED: the user of this store was erased at the hub, so its synced documents were "
      "removed here too. It cannot be used again: delete its directory");
}

absl::Status CheckScopeChange(const SyncState& sync, const Catalog& catalog,
                              const SyncScope& wanted) {
  if (sync.scope == nullptr) return absl::OkStatus();
  const SyncScope& current = *sync.scope;
  if (IsErasedStore(sync) && (current.tenant != wanted.tenant || current.space != wanted.space))
    return ErasedStoreError();
  if (IsAcceptedByHub(sync)) {
    if (current.tenant != wanted.tenant) return BoundTo("tenant", current.tenant, wanted.tenant);
    if (current.space != wanted.space) return BoundTo("ns", current.space, wanted.space);
  }
  const std::string names = absl::StrJoin(current.collections, ",");
  // A forgotten flag must not upload private collections.
  if (wanted.collections.empty() && !current.collections.empty()) {
    return Error(ErrorCode::kSynced, "collections", "",
                 absl::StrCat("the store syncs only ", names,
                              ", not all. Name these, and any that you want to add"));
  }
  for (const auto& [name, info] : catalog.collections) {
    if (!current.Covers(name) || wanted.Covers(name)) continue;
    return Error(ErrorCode::kSynced, "collections", absl::StrJoin(wanted.collections, ","),
                 absl::StrCat("the store syncs ", names.empty() ? "all collections" : names,
                              " and cannot stop syncing ", name,
                              ". Include it, or sync a new store with fewer collections"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
