#include "docs-memory/memory/segment_cache.h"

#include <algorithm>
#include <utility>

#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

// A call costs a little for each segment, which shows only in a smaller scope. A call after a write
// also builds a segment. A scope gets an index in RAM once its calls have lost as much as reading
// it takes, unless that would be a pause of seconds.
constexpr limits::Tunable<uint64_t> kRamScopeMax{"memory.ram_scope_max", 65'536, 0, 8};
constexpr uint64_t kUnchangedRamScopeMax = 16'384;
constexpr uint64_t kMemoriesReadPerUse = 32;
constexpr limits::Tunable<uint64_t> kReadsPerEviction{"memory.reads_per_eviction", 16, 1, 4};

}  // namespace

absl::StatusOr<bool> SegmentCache::Read(Fiber& fiber, const MemoryView& view,
                                        const CollectionInfo& collection, Owners owners,
                                        absl::FunctionRef<void(const IndexReader&)> read) {
  absl::StatusOr<bool> is_read =
      TryRead(fiber, view, collection, ScopeTerm(view.scope, owners == Owners::kWithoutUser), read);
  const SegmentLock lock(mutex_);
  if (++reads_ % kReadsPerEviction() == 0) Evict();
  if (!absl::IsDataLoss(is_read.status())) return is_read;
  has_met_corruption_ = true;
  return false;
}

bool SegmentCache::TakeCorruption() {
  const SegmentLock lock(mutex_);
  return std::exchange(has_met_corruption_, false);
}

absl::StatusOr<bool> SegmentCache::TryRead(Fiber& fiber, const MemoryView& view,
                                           const CollectionInfo& collection,
                                           const std::string& scope,
                                           absl::FunctionRef<void(const IndexReader&)> read) {
  const ReadState& state = *view.state;
  ASSIGN_OR_RETURN(LoadedRef loaded, Load(fiber, state, collection));
  if (loaded == nullptr) return false;
  const CollectionIndex* index =
      loaded->newest.sequence <= state.state.sequence ? &loaded->newest : &loaded->saved;
  SegmentReader known(fiber, *state.view, index->segments);
  const uint64_t memories = known.SlotsOfScope(scope).back()->memories;
  RETURN_IF_ERROR(known.status());
  const Sequence lag = state.state.sequence - index->sequence;
  const bool loses_time = lag > 0 || memories < kUnchangedRamScopeMax;
  if (lag > memories || (loses_time && IsBetterInRam(collection.id, scope, memories))) return false;
  if (lag > 0) {
    ASSIGN_OR_RETURN(auto extended,
                     ExtendIndex(fiber, state, collection, *index, loaded->saved.segments.size()));
    if (!extended) return false;
    loaded = std::make_shared<const Loaded>(
        Loaded{loaded->root, loaded->rules, loaded->saved, *std::move(extended)});
    index = &loaded->newest;
    Keep(collection.id, loaded);
  }
  SegmentReader reader(fiber, *state.view, index->segments);
  read(IndexReader(reader, scope, view.word_form(), view.now_ms));
  RETURN_IF_ERROR(reader.status());
  marks::Reach({"memory.stored_index_read"});
  return true;
}

absl::StatusOr<SegmentCache::LoadedRef> SegmentCache::Load(Fiber& fiber, const ReadState& state,
                                                           const CollectionInfo& collection) {
  ASSIGN_OR_RETURN(SavedIndexes::Root root, SavedIndexes::ReadRoot(fiber, state));
  LoadedRef old;
  {
    const SegmentLock lock(mutex_);
    if (const auto found = loaded_.find(collection.id); found != loaded_.end()) old = found->second;
  }
  if (old != nullptr && old->root == root && old->rules == IndexRules(collection)) return old;
  const SavedIndexes all(root);
  const SavedIndex* const saved = all.Find(state, collection);
  if (saved == nullptr) {
    const SegmentLock lock(mutex_);
    loaded_.erase(collection.id);
    return nullptr;
  }
  ASSIGN_OR_RETURN(
      const CollectionIndex index,
      all.Open(fiber, state, *saved, old == nullptr ? Segments() : old->saved.segments));
  auto loaded = std::make_shared<const Loaded>(Loaded{std::move(root), saved->rules, index, index});
  Keep(collection.id, loaded);
  return loaded;
}

bool SegmentCache::IsBetterInRam(uint32_t collection, const std::string& scope, uint64_t memories) {
  if (memories >= kRamScopeMax()) return false;
  const SegmentLock lock(mutex_);
  if (++uses_[{collection, scope}] * kMemoriesReadPerUse <= memories) return false;
  uses_.erase({collection, scope});
  return true;
}

// A reader of an older state does not displace what the others need.
void SegmentCache::Keep(uint32_t collection, LoadedRef loaded) {
  const SegmentLock lock(mutex_);
  LoadedRef& kept = loaded_[collection];
  if (kept == nullptr ||
      (kept->root == loaded->root ? kept->newest.sequence < loaded->newest.sequence
                                  : kept->saved.sequence <= loaded->saved.sequence))
    kept.swap(loaded);
}

// Pages are cheap to load again, so all go at once. REQUIRES: the lock.
void SegmentCache::Evict() {
  size_t bytes = 0;
  size_t entries_max = 0;
  for (const auto& [collection, loaded] : loaded_) {
    for (const auto& segment : loaded->newest.segments) bytes += segment->loaded_bytes();
    entries_max = std::max<size_t>(entries_max, loaded->newest.slots());
  }
  // One call may need all entries of a collection.
  if (bytes <= bytes_max_ + entries_max * sizeof(ScopeIndex::Entry)) return;
  loaded_.clear();
  uses_.clear();
}

}  // namespace lockstep::docs::memory
