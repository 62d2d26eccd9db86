// The purge of a synced document is a deletion that also resolves kPurgeMark. So it has a number in
// the queue and is applied once, and older programs take it for a plain deletion.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_SYNCED_PURGE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_SYNCED_PURGE_H_

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "docs-memory/store/applier.h"
#include "docs-memory/store/heads.h"
#include "docs-memory/store/unit_of_work.h"

namespace lockstep::docs {

// No version has this revision.
inline constexpr Revision kPurgeMark{1, 0, UINT64_MAX};
// Of a purge that was queued when its store heard of a restore, so the lost hub may have applied
// it.
inline constexpr Revision kRepeatMark{2, 0, UINT64_MAX};
// The detail of the hub's verdict, if it has done more than delete.
inline constexpr std::string_view kPurgedDetail = "purged";
// The detail if it has only deleted, because the token's filters allow no more.
inline constexpr std::string_view kOnlyDeletedDetail = "only deleted";
// In the `update` of a kSyncApply, which then has no input: a number of the queue. The changes from
// there on exchange their numbers, so that those of FindWaitingPurges come first.
inline constexpr char kPurgesFirstField[] = "purges_first";

// An upload to a restored hub names the last erasure that its store knows in this way.
inline Revision MarkOfErasure(const Revision& erased) {
  return {erased.ms, erased.counter, kPurgeMark.node};
}

// Stores of 0.5.0 upload a purge's tombstone without kPurgeMark. The hub's own erasures, of node 0,
// are for the administrator to repeat.
inline bool RepeatsErasure(const Edit& edit) {
  return edit.head.deleted && edit.head.rev.node != 0 &&
         std::ranges::count(edit.resolves, MarkOfErasure(edit.head.rev)) > 0;
}

// Also of a purge that was still queued, which no hub may ever have allowed.
inline bool IsPurgeAfterRestore(const Edit& edit) {
  return RepeatsErasure(edit) || (edit.head.deleted && edit.head.rev.node != 0 &&
                                  std::ranges::count(edit.resolves, kRepeatMark) > 0);
}

inline bool IsPurge(const Edit& edit) {
  return (edit.head.deleted && std::ranges::count(edit.resolves, kPurgeMark) > 0) ||
         IsPurgeAfterRestore(edit);
}

// Another's erasure turns the queued changes of a document into deletions, which the hub rejects.
// Until then they have this note in place of a merge request, and do not count among the heads.
inline std::string NoteOfErasedChange(bool was_edit) {
  return Document{{"was_edit", was_edit}}.bytes();
}
inline bool IsErasedChange(std::string_view note) {
  return !note.empty() && FindField(note, "was_edit").has_value();
}

// None if no purge of the document is queued. `id`: as KeyOf gives it. Suspends in the store.
absl::StatusOr<Revision> ReadLastQueuedPurge(Fiber& fiber, const machine::StoreView& view,
                                             uint32_t collection, const std::string& id);

// Whether a purge has this or a greater number in the queue. Suspends.
absl::StatusOr<bool> HasQueuedPurge(Fiber& fiber, const machine::StoreView& view, uint64_t from);
// The numbers of the queued purges from `from` on, and of their documents' earlier changes. None
// if no other change is before any of them. Suspends.
absl::StatusOr<std::set<uint64_t>> FindWaitingPurges(Fiber& fiber, const machine::StoreView& view,
                                                     uint64_t from);
// See kPurgesFirstField. Suspends in the store.
absl::Status ReorderForPurges(Fiber& fiber, UnitOfWork& work, int64_t from, WriteResult& result);

// As CollectionFor, for the tombstone of a purge. That is no reason to list a collection, whose
// name may be mistyped, so a new one counts as dropped.
absl::StatusOr<const CollectionInfo*> CollectionForPurge(Fiber& fiber, UnitOfWork& work,
                                                         const std::string& name);

// Takes the content of the change's document out of the queue, its base and the dead letters.
// Suspends in the store.
absl::Status PurgeSyncRows(Fiber& fiber, const machine::StoreView& view, Change& change);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_SYNCED_PURGE_H_
