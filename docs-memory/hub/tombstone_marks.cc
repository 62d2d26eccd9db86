#include "docs-memory/hub/tombstone_marks.h"

#include "docs-memory/hub/hub_keys.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::docs {
namespace {

using machine::Column;

std::string TombstoneMarksOf(std::string_view document_key) {
  return std::string(kTombstoneMarkPrefix) + ScopeOfKey(document_key) +
         edge::Sha256(document_key).substr(0, 8);
}

std::string SortableRevision(const Revision& rev) {
  std::string bytes;
  rev.AppendTo(bytes);
  return bytes;
}

}  // namespace

std::string UnmarkedTombstoneKey(std::string_view scope) { return std::string("U").append(scope); }

absl::Status MarkTombstone(Fiber& fiber, machine::StoreTransaction& store,
                           std::string_view document_key, const Revision& rev,
                           const Revision& grave, uint64_t deleted_ms) {
  const std::string key = UnmarkedTombstoneKey(ScopeOfKey(document_key));
  ASSIGN_OR_RETURN(const auto unmarked, store.Get(fiber, Column::kIndex, key));
  if (!unmarked) store.Put(Column::kIndex, key, SortableRevision(grave));
  const std::string mark = TombstoneMarksOf(document_key) + SortableRevision(rev);
  store.Put(Column::kIndex, mark, "");
  store.Put(Column::kIndex, std::string(kMarkTimePrefix) + BigEndian64(deleted_ms) + mark, "");
  return absl::OkStatus();
}

absl::Status DropTombstoneMark(Fiber& fiber, machine::StoreTransaction& store,
                               const std::string& key) {
  store.Delete(Column::kIndex, key);
  return NoteUnmarkedTombstone(fiber, store, ScopeOfKey(key), RevisionIn(key));
}

absl::Status NoteUnmarkedTombstone(Fiber& fiber, machine::StoreTransaction& store,
                                   std::string_view scope, const Revision& rev) {
  const std::string key = UnmarkedTombstoneKey(scope);
  ASSIGN_OR_RETURN(const auto unmarked, store.Get(fiber, Column::kIndex, key));
  if (unmarked && *unmarked < SortableRevision(rev))
    store.Put(Column::kIndex, key, SortableRevision(rev));
  return absl::OkStatus();
}

absl::StatusOr<bool> MayHaveDroppedTombstone(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view document_key, const Revision& rev) {
  ASSIGN_OR_RETURN(const auto unmarked,
                   view.Get(fiber, Column::kIndex, UnmarkedTombstoneKey(ScopeOfKey(document_key))));
  if (!unmarked || SortableRevision(rev) <= *unmarked) return true;
  const std::string prefix = TombstoneMarksOf(document_key);
  const auto mark = view.NewIterator(Column::kIndex);
  mark->Seek(fiber, prefix + SortableRevision(rev));
  RETURN_IF_ERROR(mark->status());
  return mark->Valid() && mark->key().starts_with(prefix);
}

}  // namespace lockstep::docs
