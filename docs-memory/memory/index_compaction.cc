// CompactIndex of collection_index.h.
#include <algorithm>
#include <utility>
#include <vector>

#include "docs-memory/memory/collection_index.h"
#include "docs-memory/memory/segment_writer.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

// One run of CompactIndex.
class IndexCompactor final {
 public:
  IndexCompactor(Fiber& fiber, const ReadState& state, const CollectionIndex& index)
      : reader_(fiber, *state.view, index.segments),
        writer_(fiber, nullptr),
        new_slots_(index.slots(), kNoSlot) {}

  absl::StatusOr<std::shared_ptr<const Segment>> Run() {
    ASSIGN_OR_RETURN(KeyedSlots kept, ReadKept(kTurnTable));
    CopySlots(kept);
    ASSIGN_OR_RETURN(kept, ReadKept(kIdTable));
    for (const auto& [id, slot] : kept) writer_.AddId(id, new_slots_[slot]);
    CopyTerms();
    RETURN_IF_ERROR(reader_.status());
    return writer_.Finish();
  }

 private:
  using KeyedSlots = std::vector<std::pair<std::string_view, Slot>>;

  // The slots that are not removed, in the order of their keys in this table.
  absl::StatusOr<KeyedSlots> ReadKept(SegmentTable table) {
    KeyedSlots kept;
    for (const auto& segment : reader_.segments()) {
      const ptrdiff_t earlier = std::ssize(kept);
      for (uint32_t place = 0; place < segment->items(table); ++place) {
        writer_.Pace();
        auto [key, value] = reader_.At(*segment, table, place);
        RETURN_IF_ERROR(reader_.status());
        const Slot slot = table == kTurnTable
                              ? segment->header().first + place
                              : static_cast<Slot>(base::TakeVarint(value).value_or(kNoSlot));
        if (slot >= new_slots_.size()) return CorruptIndex();
        if (!reader_.segments().back()->IsRemoved(slot)) kept.emplace_back(key, slot);
      }
      std::ranges::inplace_merge(kept, kept.begin() + earlier);
    }
    return kept;
  }

  void CopySlots(const KeyedSlots& turns) {
    for (Slot slot = 0; slot < turns.size(); ++slot) {
      const std::string_view key = turns[slot].first;
      const Slot old = turns[slot].second;
      ScopeIndex::Entry entry = reader_.entry(old);
      const auto if_in_thread = [&](Slot other) {
        const bool is_in_thread = entry.has_thread && other < turns.size() &&
                                  ThreadOfTurn(turns[other].first) == ThreadOfTurn(key);
        return is_in_thread ? other : kNoSlot;
      };
      entry.previous = if_in_thread(slot - 1);
      entry.next = if_in_thread(slot + 1);
      new_slots_[old] = slot;
      writer_.AddSlot(key, entry, reader_.sketch(old));
    }
  }

  void CopyTerms() {
    absl::btree_map<std::string_view, std::vector<std::pair<const Segment*, std::string_view>>>
        terms;
    for (const auto& segment : reader_.segments()) {
      for (uint32_t place = 0; place < segment->items(kTermTable); ++place) {
        writer_.Pace();
        const auto [key, chunk] = reader_.At(*segment, kTermTable, place);
        terms[TermOfChunk(key)].emplace_back(segment.get(), chunk);
      }
    }
    for (const auto& [term, chunks] : terms) {
      std::vector<StoredPosting> postings;
      for (const auto& [segment, chunk] : chunks) {
        reader_.ForEachPosting(*segment, chunk, [&](StoredPosting one) {
          one.slot = new_slots_[one.slot];
          if (one.slot != kNoSlot) postings.push_back(one);
        });
      }
      writer_.AddTerm(term, std::move(postings));
    }
  }

  SegmentReader reader_;
  SegmentWriter writer_;
  std::vector<Slot> new_slots_;  // by the old ones
};

}  // namespace

absl::StatusOr<CollectionIndex> CompactIndex(Fiber& fiber, const ReadState& state,
                                             const CollectionIndex& index) {
  ASSIGN_OR_RETURN(auto segment, IndexCompactor(fiber, state, index).Run());
  marks::Reach({"memory.index_compacted"});
  return CollectionIndex{{std::move(segment)}, index.sequence};
}

}  // namespace lockstep::docs::memory
