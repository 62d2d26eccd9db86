#include "docs-memory/memory/index_saver.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "docs-memory/memory/saved_indexes.h"
#include "docs-memory/store/merge_request.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

// A smaller collection is read about as fast as its index.
constexpr limits::Tunable<uint64_t> kSavedRowsMin{"memory.saved_rows_min", 256, 1, 8};
// In changes of the store. The next process indexes them again for its first recall.
constexpr limits::Tunable<Sequence> kUnsavedChanges{"memory.unsaved_changes", 128, 0, 8};
constexpr Sequence kClosingLagDivisor = 4;
// So many changes between two calls are a bulk load, which is cheaper to index at its end.
constexpr limits::Tunable<Sequence> kBulkChanges{"memory.bulk_changes", 512, 16, 64};
constexpr int kCalmCalls = 4;
constexpr Sequence kAnyLag = UINT64_MAX;
constexpr limits::Tunable<size_t> kPagesPerCommit{"memory.pages_per_commit", 256, 8, 64};
constexpr Duration kSaveRetryPause = Seconds(60);

absl::StatusOr<SavedIndexes> ReadSavedIndexes(Fiber& fiber, const ReadState& state) {
  ASSIGN_OR_RETURN(const SavedIndexes::Root root, SavedIndexes::ReadRoot(fiber, state));
  return SavedIndexes(root);
}

bool HoldsMemories(const CollectionInfo* collection) {
  return collection != nullptr && collection->Index(kMemoryScopeIndex) != nullptr;
}

// A flush that fails would stop all writes, and fail the Close of a caller that has only read. A
// compaction needs the space twice.
absl::Status CheckRoomForIndex(Fiber& fiber, Store& store, uint64_t bytes = 0) {
  const auto space = store.environment().disk.FreeSpace(fiber);
  if (space.ok() && space->free_bytes < (uint64_t{1} << 20) + 2 * bytes)
    return absl::ResourceExhaustedError("the disk has no room for the recall index");
  return absl::OkStatus();
}

absl::Status VerifyPages(Fiber& fiber, const ReadState& state, const SavedIndexes& saved,
                         const SavedIndex& entry) {
  ASSIGN_OR_RETURN(const CollectionIndex index, saved.Open(fiber, state, entry));
  for (const auto& segment : index.segments) {
    const SegmentRows rows{segment->id(), saved.cipher};
    for (uint32_t page = 0; page < segment->header().FirstPageOf(kSegmentTables); ++page)
      RETURN_IF_ERROR(rows.Read(fiber, *state.view, page).status());
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status IndexSaver::Start(Fiber& fiber) {
  turn_.Acquire(fiber);
  const absl::Cleanup leave = [this] { turn_.Release(); };
  return ReadAndKeep(fiber, *ReadStateRef(store_.state())).status();
}

absl::StatusOr<SavedIndexes> IndexSaver::ReadAndKeep(Fiber& fiber, const ReadState& state) {
  ASSIGN_OR_RETURN(SavedIndexes saved, ReadSavedIndexes(fiber, state));
  const auto kept = std::make_shared<const SavedIndexes>(saved);
  for (const auto& [collection, index] : saved.manifest) known_[collection] = kept;
  return saved;
}

absl::Status IndexSaver::Save(Fiber& fiber, Occasion occasion) {
  turn_.Acquire(fiber);
  const absl::Cleanup leave = [this] { turn_.Release(); };
  if (rows_ == nullptr || fiber.now() < retry_at_ || !store_.status().health.ok())
    return absl::OkStatus();
  const Sequence sequence = store_.state()->state.sequence;
  if (sequence - std::exchange(last_sequence_, sequence) > kBulkChanges()) bulk_calls_ = kCalmCalls;
  const bool is_bulk = bulk_calls_ > 0;
  if (is_bulk) --bulk_calls_;
  Sequence lag_max = is_bulk ? kAnyLag : kUnsavedChanges();
  if (occasion == Occasion::kClosing) {
    lag_max = kUnsavedChanges() / kClosingLagDivisor;
  } else if (settled_.lock() == store_.state() && settled_day_ == store_.now_ms() / kDayMs) {
    return absl::OkStatus();
  }
  if (!is_bulk) settled_ = store_.state();
  settled_day_ = store_.now_ms() / kDayMs;
  absl::Status status = SaveAll(fiber, lag_max);
  if (status.ok()) return status;
  rows_->KeepOplogFrom(UINT64_MAX);
  settled_.reset();
  retry_at_ = fiber.now() + kSaveRetryPause;
  store_.environment().trace.Emit(runtime::TraceLevel::kWarning, "docs.recall_index_not_saved",
                                  {{"error", std::string(status.message())}});
  return status;
}

absl::Status IndexSaver::SaveAll(Fiber& fiber, Sequence lag_max) {
  const ReadStateRef state = store_.state();
  ASSIGN_OR_RETURN(SavedIndexes saved, ReadAndKeep(fiber, *state));
  const auto is_dropped = [&](const auto& one) {
    return !HoldsMemories(state->catalog->Find(one.first));
  };
  std::erase_if(saved.manifest, is_dropped);
  if (std::erase_if(known_, is_dropped) > 0 || saved.is_unreadable) {
    RETURN_IF_ERROR(CheckRoomForIndex(fiber, store_));
    may_have_unused_rows_ = true;
    RETURN_IF_ERROR(rows_->WriteDerived(fiber, {saved.ManifestRow(Draw())}));
  }
  std::vector<uint32_t> due;
  for (const auto& [name, collection] : state->catalog->collections) {
    if (!HoldsMemories(collection.get())) continue;
    ASSIGN_OR_RETURN(const bool is_due, IsDue(fiber, *state, saved, *collection, lag_max));
    if (is_due) due.push_back(collection->id);
  }
  if (!due.empty()) RETURN_IF_ERROR(CheckRoomForIndex(fiber, store_));
  if (!due.empty() && saved.cipher == nullptr) {
    std::string secret;
    while (secret.size() < crypto::kKeyBytes) secret += BigEndian64(Draw());
    RETURN_IF_ERROR(rows_->WriteDerived(fiber, RowsOfDerivedSecret(secret)));
  }
  for (const uint32_t collection : due) RETURN_IF_ERROR(SaveCollection(fiber, collection));
  Sequence needed_from = UINT64_MAX;
  for (const auto& [collection, known] : known_)
    needed_from = std::min(needed_from, known->manifest.at(collection).sequence + 1);
  rows_->KeepOplogFrom(needed_from);
  return may_have_unused_rows_ ? DeleteUnusedRows(fiber) : absl::OkStatus();
}

absl::StatusOr<bool> IndexSaver::IsDue(Fiber& fiber, const ReadState& state,
                                       const SavedIndexes& saved, const CollectionInfo& collection,
                                       Sequence lag_max) {
  const SavedIndex* const index = saved.Find(state, collection);
  if (index == nullptr) {
    if (lag_max == kAnyLag) return false;
    if (known_.contains(collection.id)) return true;
    return IsLarge(fiber, state, collection.id);
  }
  const Sequence lag = state.state.sequence - index->sequence;
  const bool delays_trim = index->sequence < state.state.history_from;
  return lag > lag_max || (lag > 0 && delays_trim) ||
         HasOutlivedHistory(collection, index->clean_ms);
}

absl::StatusOr<bool> IndexSaver::IsLarge(Fiber& fiber, const ReadState& state,
                                         uint32_t collection) {
  if (state.state.sequence < std::max(kSavedRowsMin(), small_until_[collection])) return false;
  const std::string prefix = DocumentKey(collection, "");
  uint64_t missing = kSavedRowsMin();
  const auto row = state.view->NewIterator(machine::Column::kPrimary);
  for (row->Seek(fiber, prefix); missing > 0 && row->Valid() && row->key().starts_with(prefix);
       row->Next(fiber))
    --missing;
  RETURN_IF_ERROR(row->status());
  small_until_[collection] = state.state.sequence + missing;
  return missing == 0;
}

// The words of a forgotten memory must not stay much longer than its versions.
bool IndexSaver::HasOutlivedHistory(const CollectionInfo& collection, int64_t clean_ms) const {
  return std::abs(store_.now_ms() - clean_ms) >
         std::max(kDayMs, collection.policy.history_ms.value_or(history_ms_));
}

absl::Status IndexSaver::SaveCollection(Fiber& fiber, uint32_t id) {
  rows_->KeepOplogFrom(0);
  const ReadStateRef state = store_.state();
  ASSIGN_OR_RETURN(SavedIndexes saved, ReadSavedIndexes(fiber, *state));
  if (saved.cipher == nullptr) return absl::OkStatus();  // a purge came in between
  const CollectionInfo& collection = *state->catalog->Find(id);
  const auto updated = Update(fiber, *state, saved, collection);
  if (!absl::IsDataLoss(updated.status())) RETURN_IF_ERROR(updated.status());
  const std::optional<CollectionIndex> reused = updated.value_or(std::nullopt);
  ASSIGN_OR_RETURN(const CollectionIndex index,
                   reused ? *reused : BuildCollectionIndex(fiber, *state, collection));
  CHECK_EQ(index.sequence, state->state.sequence);
  SavedIndex& entry = saved.manifest[id];
  entry = {IndexRules(collection), index.sequence,
           index.CountRemoved() == 0 ? store_.now_ms() : entry.clean_ms};
  may_have_unused_rows_ = true;
  for (const auto& segment : index.segments) {
    entry.segments.push_back(segment->id());
    if (segment->is_saved()) continue;
    ASSIGN_OR_RETURN(entry.segments.back(), WriteSegment(fiber, saved, *segment));
  }
  marks::Reach({"memory.index_saved"});
  RETURN_IF_ERROR(rows_->WriteDerived(fiber, {saved.ManifestRow(Draw())}));
  known_[id] = std::make_shared<const SavedIndexes>(std::move(saved));
  return absl::OkStatus();
}

absl::StatusOr<std::optional<CollectionIndex>> IndexSaver::Update(
    Fiber& fiber, const ReadState& state, const SavedIndexes& saved,
    const CollectionInfo& collection) const {
  const auto known = known_.find(collection.id);
  const SavedIndex* const old =
      known == known_.end() ? nullptr : known->second->Find(state, collection);
  if (old == nullptr) return std::nullopt;
  ASSIGN_OR_RETURN(CollectionIndex opened, known->second->Open(fiber, state, *old));
  if (state.state.sequence - opened.sequence > opened.slots() + kBulkChanges()) return std::nullopt;
  ASSIGN_OR_RETURN(auto index,
                   ExtendIndex(fiber, state, collection, std::move(opened), /*fixed=*/0));
  if (!index) return index;
  const bool has_lost_secret = !saved.manifest.contains(collection.id);
  marks::Sometimes(has_lost_secret, {"memory.index_outlived_secret"});
  const size_t removed_max = HasOutlivedHistory(collection, old->clean_ms) ? 0 : index->slots() / 2;
  if (!has_lost_secret && index->CountRemoved() <= removed_max) return index;
  return CompactIndex(fiber, state, *index);
}

absl::StatusOr<uint64_t> IndexSaver::WriteSegment(Fiber& fiber, const SavedIndexes& saved,
                                                  const Segment& segment) {
  const std::vector<std::string>& pages = segment.unsaved_pages();
  uint64_t size = 0;
  for (const std::string& page : pages) size += page.size();
  RETURN_IF_ERROR(CheckRoomForIndex(fiber, store_, size));
  const SegmentRows rows{Draw(), saved.cipher};
  std::vector<Change::Write> writes;
  const auto add = [&](uint32_t page, std::string_view bytes) {
    writes.push_back({machine::Column::kIndex, rows.Key(page), rows.Encrypt(page, bytes)});
  };
  for (uint32_t page = 0; page < pages.size(); ++page) {
    add(page, pages[page]);
    if (writes.size() == kPagesPerCommit())
      RETURN_IF_ERROR(rows_->WriteDerived(fiber, std::exchange(writes, {})));
  }
  add(SegmentRows::kHeaderPage, segment.header().Encode());
  RETURN_IF_ERROR(rows_->WriteDerived(fiber, std::move(writes)));
  return rows.id;
}

absl::Status IndexSaver::DeleteUnusedRows(Fiber& fiber) {
  const ReadStateRef state = store_.state();
  const std::string prefix = SegmentRows::Prefix();
  std::set<std::string> used;
  for (const auto& [collection, known] : known_) {
    for (const uint64_t id : known->manifest.at(collection).segments)
      used.insert(prefix + BigEndian64(id));
  }
  std::vector<Change::Write> writes;
  const auto row = state->view->NewIterator(machine::Column::kIndex);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix);) {
    if (const std::string segment(row->key().substr(0, prefix.size() + 8));
        used.contains(segment)) {
      row->Seek(fiber, KeyAfterPrefix(segment));
      continue;
    }
    if (writes.empty()) RETURN_IF_ERROR(CheckRoomForIndex(fiber, store_));
    writes.push_back({machine::Column::kIndex, std::string(row->key()), std::nullopt});
    if (writes.size() == kPagesPerCommit())
      RETURN_IF_ERROR(rows_->WriteDerived(fiber, std::exchange(writes, {})));
    row->Next(fiber);
  }
  RETURN_IF_ERROR(row->status());
  if (!writes.empty()) RETURN_IF_ERROR(rows_->WriteDerived(fiber, std::move(writes)));
  may_have_unused_rows_ = false;
  return absl::OkStatus();
}

absl::Status VerifySavedIndexes(Fiber& fiber, const ReadState& state) {
  ASSIGN_OR_RETURN(const SavedIndexes saved, ReadSavedIndexes(fiber, state));
  for (const auto& [name, collection] : state.catalog->collections) {
    const SavedIndex* const index = saved.Find(state, *collection);
    if (index == nullptr) continue;
    const absl::Status status = VerifyPages(fiber, state, saved, *index);
    if (status == CorruptIndex())
      return absl::DataLossError(
          "the recall index of " + name +
          " is corrupt, which only slows recall down; the command tidyMemories repairs it");
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::Status DiscardSavedIndexes(Fiber& fiber, Store& store) {
  store.environment().trace.Emit(runtime::TraceLevel::kWarning, "docs.recall_index_corrupt", {});
  RETURN_IF_ERROR(CheckRoomForIndex(fiber, store));
  Operation drop;
  drop.index = kDropDerivedMark;
  return store.Write(fiber, std::move(drop)).status();
}

}  // namespace lockstep::docs::memory
