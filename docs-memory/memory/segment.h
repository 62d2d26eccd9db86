// Segment: an immutable part of a collection's recall index, whose pages are loaded on demand.
//
// Each segment continues the slots of those before it, and lists the earlier slots that it removes
// or gives another neighbour. So it is valid only on top of these.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_H_

#include <atomic>  // lint: allow(atomic) threads share segments
#include <map>
#include <memory>
#include <mutex>  // lint: allow(mutex) threads share segments
#include <set>
#include <string>
#include <vector>

#include "docs-memory/memory/segment_format.h"
#include "framework/crypto/primitives.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs::memory {

// No lock is held while a fiber reads rows.
using SegmentMutex = std::mutex;                    // lint: allow(mutex) see above
using SegmentLock = std::lock_guard<SegmentMutex>;  // lint: allow(mutex) see above

// The encrypted rows of a saved segment, in Column::kIndex.
struct SegmentRows final {
  static constexpr uint32_t kHeaderPage = UINT32_MAX;
  static std::string Prefix() { return IndexPrefix(UINT32_MAX); }

  std::string Key(uint32_t page) const { return Prefix() + BigEndian64(id) + BigEndian32(page); }
  std::string Encrypt(uint32_t page, std::string_view plain) const;
  // DATA_LOSS if the row is missing or corrupt.
  absl::StatusOr<std::string> Read(Fiber& fiber, const machine::StoreView& view,
                                   uint32_t page) const;

  uint64_t id = 0;  // random
  std::shared_ptr<const crypto::AesGcm> cipher = nullptr;
};

absl::Status CorruptIndex();

// A set of small numbers. It grows with the largest.
class BitSet final {
 public:
  bool Contains(uint32_t number) const {
    return number / 64 < words_.size() && (words_[number / 64] >> number % 64 & 1) != 0;
  }
  void Insert(uint32_t number) {
    if (number / 64 >= words_.size()) words_.resize(number / 64 + 1);
    words_[number / 64] |= uint64_t{1} << number % 64;
  }

 private:
  std::vector<uint64_t> words_;
};

// The slots of one segment that belong to a scope.
struct ScopeSlots final {
  bool Contains(Slot slot) const { return bits.Contains(slot - first); }

  Slot first = 0;
  Slot end = 0;
  BitSet bits;
  // Of this segment and all before it, without what they remove.
  uint64_t memories = 0;
  uint64_t words = 0;
};

// Any thread may use it.
class Segment final {
 public:
  // It has either `rows` or `pages`. `before` is null for the first segment.
  Segment(const Segment* before, SegmentHeader header, SegmentRows rows,
          std::vector<std::string> pages);

  const SegmentHeader& header() const { return header_; }
  uint32_t items(SegmentTable table) const { return header_.tables[table].starts.back(); }
  bool is_saved() const { return rows_.cipher != nullptr; }
  uint64_t id() const { return rows_.id; }
  const std::vector<std::string>& unsaved_pages() const { return unsaved_; }
  // By this segment or one before it.
  bool IsRemoved(Slot slot) const { return removed_.Contains(slot); }
  bool IsRelinked(Slot slot) const { return relinked_.Contains(slot); }
  // An estimate of the RAM that readers have filled.
  size_t loaded_bytes() const;

 private:
  friend class SegmentReader;

  // One of the three is filled.
  struct Page final {
    std::vector<ScopeIndex::Entry> entries;
    std::vector<TermSketch> sketches;
    SortedItems items;
  };

  // Null if the bytes are not that page.
  std::unique_ptr<Page> Decode(uint32_t number, std::string_view bytes) const;
  absl::StatusOr<const Page*> Load(Fiber& fiber, const machine::StoreView& view,
                                   uint32_t number) const;

  const SegmentHeader header_;
  const SegmentRows rows_;
  const std::vector<std::string> unsaved_;
  BitSet removed_;
  BitSet relinked_;
  mutable std::vector<std::atomic<const Page*>> pages_;  // lint: allow(atomic) set once
  mutable SegmentMutex mutex_;                           // guards what follows
  mutable std::vector<std::unique_ptr<Page>> loaded_;
  mutable std::map<std::string, ScopeSlots> scopes_;
  mutable size_t loaded_bytes_ = 0;
};
using Segments = std::vector<std::shared_ptr<const Segment>>;

// Reads segments for one call. Every function may suspend, so that ranking needs no error paths: a
// page that cannot be read is blank for the life of the reader, and status() says why.
class SegmentReader final {
 public:
  struct Item final {
    std::string_view key;
    std::string_view value;
  };

  // All are borrowed. The view has the rows of the saved segments.
  SegmentReader(Fiber& fiber, const machine::StoreView& view, const Segments& segments)
      : fiber_(fiber), view_(view), segments_(segments) {}

  const absl::Status& status() const { return status_; }
  const Segments& segments() const { return segments_; }
  size_t PlaceOf(Slot slot) const {
    size_t place = 0;
    while (slot >= segments_[place]->header_.end) ++place;
    return place;
  }

  // Its neighbours are those at the time of its segment.
  const ScopeIndex::Entry& entry(Slot slot) {
    if (slot - recent_first_ >= recent_.size()) TurnTo(slot);
    return recent_[slot - recent_first_];
  }
  TermSketch sketch(Slot slot);
  std::string_view id(Slot slot);
  Slot Neighbour(Slot slot, Slot ScopeIndex::Entry::*direction);
  // The current version, or kNoSlot.
  Slot SlotOf(std::string_view id);
  // For each segment. The pointers last as long as the segments and the reader.
  std::vector<const ScopeSlots*> SlotsOfScope(const std::string& term);

  // How many keys of the table are smaller.
  uint32_t LowerBound(const Segment& segment, SegmentTable table, std::string_view key);
  // Blank beyond the table's end.
  Item At(const Segment& segment, SegmentTable table, uint32_t place);
  // The chunks that have the term's postings from `first` to before `end`.
  std::vector<std::string_view> ChunksOf(const Segment& segment, std::string_view term, Slot first,
                                         Slot end);
  template <typename Visit>
  void ForEachPosting(const Segment& segment, std::string_view chunk, const Visit& visit) {
    if (!DecodePostings(chunk, segment.header_, visit)) status_.Update(CorruptIndex());
  }

 private:
  // Null for a blank page.
  const Segment::Page* PageOf(const Segment& segment, uint32_t number);
  void TurnTo(Slot slot);
  ScopeSlots ReadScope(const std::string& term, const std::vector<const ScopeSlots*>& before);

  Fiber& fiber_;
  const machine::StoreView& view_;
  const Segments& segments_;
  absl::Status status_;
  std::set<std::pair<Slot, uint32_t>> blank_pages_;  // by the first slot of the segment
  const ScopeIndex::Entry blank_entry_ = {};
  const ScopeSlots blank_scope_ = {};
  std::span<const ScopeIndex::Entry> recent_;  // the page of the last entry
  Slot recent_first_ = 0;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_H_
