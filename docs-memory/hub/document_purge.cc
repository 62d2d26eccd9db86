#include "docs-memory/hub/document_purge.h"

#include <algorithm>
#include <optional>
#include <string>

#include "docs-memory/hub/user_erasure.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

absl::StatusOr<std::optional<Edit>> FindPurgeAmong(Fiber& fiber, const machine::StoreView& view,
                                                   const std::string& key, const Heads& heads) {
  for (const Head& head : heads.all) {
    if (!head.deleted) continue;
    ASSIGN_OR_RETURN(const auto row,
                     view.Get(fiber, Column::kHistory, HubVersionKey(key, head.rev)));
    if (!row) continue;
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(*row));
    if (Edit edit{head, version.base, version.resolves}; IsPurge(edit)) return edit;
  }
  return std::nullopt;
}

}  // namespace

absl::Status NoteOvertakenPurges(Fiber& fiber, const machine::StoreView& view,
                                 const std::string& key, const Revision& purge,
                                 HubDocument& document) {
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, HubVersionKey(key, purge) + '\0');
       row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    if (IsPurge({version.head, version.base, version.resolves}) ||
        version.head.rev == document.heads.erased)
      document.forgotten = std::max(document.forgotten, version.head.rev);
  }
  return row->status();
}

absl::Status FinishEarlierPurges(Fiber& fiber, machine::StoreTransaction& store,
                                 HubChanges& changes) {
  const std::string prefix = HubDocumentPrefix("");
  const auto row = store.NewIterator(Column::kPrimary);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    const std::string key(row->key());
    ASSIGN_OR_RETURN(HubDocument document, DecodeHubDocument(row->value()));
    ASSIGN_OR_RETURN(const auto purge, FindPurgeAmong(fiber, store, key, document.heads));
    if (!purge) continue;
    const std::string scope = ScopeOfKey(key);
    ASSIGN_OR_RETURN(HubScope counts, ReadScope(fiber, store, scope));
    RETURN_IF_ERROR(NoteOvertakenPurges(fiber, store, key, purge->head.rev, document));
    // It keeps its revision, on which a store may have queued a new version.
    RETURN_IF_ERROR(changes.Forget(fiber, scope, key, document));
    document.heads = Heads();
    RETURN_IF_ERROR(changes.Erase(fiber, scope, key, *purge, ++counts.last, document));
    store.Put(Column::kPrimary, ScopeKey(scope), EncodeHubScope(counts));
    RETURN_IF_ERROR(RequestFilePurge(fiber, store).status());
  }
  return row->status();
}

}  // namespace lockstep::docs
