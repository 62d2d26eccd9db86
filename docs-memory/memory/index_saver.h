// IndexSaver: keeps the stored recall indexes of a store close to its documents.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_SAVER_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_SAVER_H_

#include <map>
#include <memory>
#include <optional>

#include "docs-memory/store/derived_rows.h"
#include "docs-memory/store/store.h"
#include "framework/fiber/sync.h"

namespace lockstep::docs::memory {

struct CollectionIndex;
struct SavedIndexes;
class Segment;

// Readers add what an index lacks, so no result depends on when or whether this runs. A store has
// at most one, on its own thread.
//
// Invariants:
//   1. The manifest names only segments whose rows were committed before it.
//   2. A segment is encrypted with the secret of the state that it was made from. So a later purge
//      makes it unreadable, even if that happens before the segment is written.
//   3. A segment is never reused under another secret. The old secret stays only in RAM, until the
//      index has been compacted, which leaves out what was purged.
class IndexSaver final {
 public:
  enum class Occasion : uint8_t { kMaintenance, kClosing };

  // Does nothing for a store that this process cannot write itself.
  IndexSaver(Store& store, const StoreOptions& options)
      : store_(store), rows_(dynamic_cast<DerivedRows*>(&store)), history_ms_(options.history_ms) {}

  // Call it before the first write. After an earlier purge, Save has to read all documents.
  absl::Status Start(Fiber& fiber);
  // Saves what is due, after any call that is running. Call it before the store's first maintenance
  // and then as often, because the oplog is not trimmed beyond what is saved.
  absl::Status Save(Fiber& fiber, Occasion occasion);

 private:
  absl::StatusOr<SavedIndexes> ReadAndKeep(Fiber& fiber, const ReadState& state);
  absl::Status SaveAll(Fiber& fiber, Sequence lag_max);
  absl::StatusOr<bool> IsDue(Fiber& fiber, const ReadState& state, const SavedIndexes& saved,
                             const CollectionInfo& collection, Sequence lag_max);
  absl::StatusOr<bool> IsLarge(Fiber& fiber, const ReadState& state, uint32_t collection);
  bool HasOutlivedHistory(const CollectionInfo& collection, int64_t clean_ms) const;
  absl::Status SaveCollection(Fiber& fiber, uint32_t id);
  // Returns nothing if the index has to be built from the documents.
  absl::StatusOr<std::optional<CollectionIndex>> Update(Fiber& fiber, const ReadState& state,
                                                        const SavedIndexes& saved,
                                                        const CollectionInfo& collection) const;
  absl::StatusOr<uint64_t> WriteSegment(Fiber& fiber, const SavedIndexes& saved,
                                        const Segment& segment);
  absl::Status DeleteUnusedRows(Fiber& fiber);
  uint64_t Draw() { return store_.environment().random.Draw("memory.index"); }

  Store& store_;
  DerivedRows* const rows_;
  const int64_t history_ms_;
  fiber::Semaphore turn_{1};
  // By collection: the last readable manifest that had its index. Its rows are kept.
  std::map<uint32_t, std::shared_ptr<const SavedIndexes>> known_;
  bool may_have_unused_rows_ = true;
  int bulk_calls_ = 0;  // until a bulk load counts as ended
  MonoTime retry_at_;
  Sequence last_sequence_ = store_.state()->state.sequence;
  std::weak_ptr<const ReadState> settled_;  // nothing was due in it
  int64_t settled_day_ = 0;
  std::map<uint32_t, Sequence> small_until_;  // by collection
};

// Reads every page. DATA_LOSS names a collection whose index is corrupt.
absl::Status VerifySavedIndexes(Fiber& fiber, const ReadState& state);

// For a host or a guest that has found an index corrupt: the saver then writes them anew.
absl::Status DiscardSavedIndexes(Fiber& fiber, Store& store);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_SAVER_H_
