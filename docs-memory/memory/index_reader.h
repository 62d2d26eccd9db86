// IndexReader: the index of one scope as one call sees it, whether it is in RAM or stored.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_READER_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_READER_H_

#include <list>
#include <span>
#include <string>
#include <vector>

#include "docs-memory/memory/index_cache.h"
#include "docs-memory/memory/segment.h"

namespace lockstep::docs::memory {

// Borrows its arguments. What it returns lasts as long as it does.
class IndexReader final {
 public:
  // By slot. They may include slots for which Has is false.
  using PostingSpan = std::span<const ScopeIndex::Posting>;

  explicit IndexReader(const IndexSnapshot& ram) : ram_(&ram), form_(ram.index.form()) {}
  // `scope` is a ScopeTerm.
  IndexReader(SegmentReader& stored, const std::string& scope, const WordForm& form, int64_t now_ms)
      : stored_(&stored), scope_(stored.SlotsOfScope(scope)), form_(form), now_ms_(now_ms) {}

  bool is_stored() const { return stored_ != nullptr; }
  const WordForm& form() const { return form_; }
  uint64_t memories() const {
    return is_stored() ? scope_.back()->memories : ram_->index.memories();
  }
  uint64_t words() const { return is_stored() ? scope_.back()->words : ram_->index.words(); }

  bool Has(Slot slot) const {
    if (!is_stored()) return ram_->Has(slot);
    return scope_[stored_->PlaceOf(slot)]->Contains(slot) && IsCurrent(slot);
  }
  const ScopeIndex::Entry& entry(Slot slot) const {
    return is_stored() ? stored_->entry(slot) : ram_->index.entry(slot);
  }
  TermSketch sketch(Slot slot) const {
    return is_stored() ? stored_->sketch(slot) : ram_->index.sketch(slot);
  }
  std::string_view id(Slot slot) const {
    return is_stored() ? stored_->id(slot) : std::string_view(ram_->index.id(slot));
  }
  // These two return a slot for which Has is true, or kNoSlot.
  Slot SlotOf(std::string_view id) const;
  Slot Neighbour(Slot slot, Slot ScopeIndex::Entry::*direction) const;

  // Those for which Has is true, from the last to the first.
  template <typename Visit>
  void ForEachSlot(const Visit& visit) const {
    for (Slot slot = is_stored() ? 0 : ram_->index.slots(); slot-- > 0;) {
      if (ram_->Has(slot)) visit(slot);
    }
    for (size_t place = scope_.size(); place-- > 0;) {
      const ScopeSlots& slots = *scope_[place];
      for (Slot slot = slots.end; slot-- > slots.first;) {
        if (slots.Contains(slot) && IsCurrent(slot)) visit(slot);
      }
    }
  }

  std::vector<std::string> TermsIn(std::string_view text) const {
    return IndexedTerms(text, form_);
  }
  PostingSpan Find(std::string_view term) const { return FindLast(term, SIZE_MAX); }
  PostingSpan FindLast(std::string_view term, size_t count) const;
  // At least the size of Find, and usually less than three times that. Much cheaper.
  size_t EstimateFrequency(std::string_view term) const;
  std::vector<PostingSpan> FindPrefix(std::string_view prefix) const;
  // Removes the memories that have the term.
  void Subtract(std::string_view term, ScopeIndex::Postings& postings) const;

  static std::vector<std::string> IndexedTerms(std::string_view text, const WordForm& form);

 private:
  bool IsCurrent(Slot slot) const {
    return !stored_->segments().back()->IsRemoved(slot) &&
           now_ms_ < stored_->entry(slot).expires_ms;
  }
  // `place` is that of the chunk's segment.
  void AppendChunk(size_t place, std::string_view chunk, ScopeIndex::Postings& postings) const;

  const IndexSnapshot* const ram_ = nullptr;
  SegmentReader* const stored_ = nullptr;
  const std::vector<const ScopeSlots*> scope_;  // for each segment
  const WordForm form_;
  const int64_t now_ms_ = 0;
  mutable std::list<ScopeIndex::Postings> decoded_;
};

// Like ReadScopeIndex, but uses the stored index where that saves reading the scope. If that turns
// out to be corrupt, `read` is called again, and must replace its earlier result.
absl::Status ReadIndex(Fiber& fiber, const MemoryView& view,
                       absl::FunctionRef<void(const IndexReader&)> read,
                       Owners owners = Owners::kOfScope);

// Whether that has happened since the last call. See DiscardSavedIndexes.
bool TakeCorruption(IndexCache& cache);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_READER_H_
