// The bytes of the stored recall index (docs/formats.md, "Recall index"). Decoders return nothing
// for malformed input, and allocate at most 100 times its size.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_FORMAT_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_FORMAT_H_

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/scope_index.h"
#include "framework/base/varint.h"

namespace lockstep::docs::memory {

// Keys in ascending order, with their values.
class SortedItems final {
 public:
  static std::optional<SortedItems> Decode(std::string_view bytes);
  std::string Encode() const;

  // REQUIRES: the key is above all others.
  void Add(std::string_view key, std::string_view value);
  uint32_t size() const { return static_cast<uint32_t>(offsets_.size() / 2); }
  size_t bytes() const { return bytes_.size() + offsets_.size() * sizeof(uint32_t); }
  std::string_view key(size_t at) const { return Part(2 * at); }
  std::string_view value(size_t at) const { return Part(2 * at + 1); }
  // How many keys are smaller.
  uint32_t LowerBound(std::string_view wanted) const;

 private:
  std::string_view Part(size_t at) const {
    return {bytes_.data() + offsets_[at], offsets_[at + 1] - offsets_[at]};
  }

  std::string bytes_;
  std::vector<uint32_t> offsets_ = {0};
};

enum SegmentTable : uint8_t {
  kTurnTable,  // TurnKey of each slot, in the order of the slots
  kIdTable,    // from an id to its slot
  kTermTable,  // from ChunkKey to postings
  kSegmentTables,
};

// Orders memories by user, thread and time. So a user's memories, and the turns of a thread, are
// neighbours.
std::string TurnKey(const Memory& memory, std::string_view id);
std::string_view ThreadOfTurn(std::string_view key);
std::string_view IdOfTurn(std::string_view key);

std::string ChunkKey(std::string_view term, Slot last);
std::string_view TermOfChunk(std::string_view key);
// The term that all memories of a scope have, with their lengths as counts. No text has it.
std::string ScopeTerm(const Scope& scope, bool is_without_user);
inline constexpr char kScopeTermMark = '\xff';

// A number for each of some slots, in their order.
using SlotNumbers = std::vector<std::pair<Slot, uint32_t>>;

struct SegmentHeader final {
  struct Directory final {
    SortedItems last_keys;               // of each page
    std::vector<uint32_t> starts = {0};  // how many items precede each page, and the end
  };

  static std::optional<SegmentHeader> Decode(std::string_view bytes);
  std::string Encode() const;

  // The pages of the entries come first, then as many of sketches, then those of each table.
  uint32_t entry_pages() const { return (end - first + (1U << page_shift) - 1) >> page_shift; }
  uint32_t FirstPageOf(SegmentTable table) const;

  Slot first = 0;
  Slot end = 0;
  uint32_t page_shift = 0;  // a page has 2 to this power entries or sketches
  std::array<Directory, kSegmentTables> tables = {};
  // What it changes in earlier segments.
  SlotNumbers removed = {};  // with their lengths in words
  SlotNumbers previous = {};
  SlotNumbers next = {};
};

// `first` is the slot of the first entry. Neighbours must be below `end`.
std::string EncodeEntries(std::span<const ScopeIndex::Entry> entries, Slot first);
std::optional<std::vector<ScopeIndex::Entry>> DecodeEntries(std::string_view bytes, Slot first,
                                                            Slot end);

// base::TakeVarint. Most numbers have one byte, and a call for each would take a tenth of a first
// recall.
[[gnu::always_inline]] inline bool TakeNumber(std::string_view& bytes, uint64_t& number) {
  if (!bytes.empty() && static_cast<uint8_t>(bytes[0]) < 0x80) {
    number = static_cast<uint8_t>(bytes[0]);
    bytes.remove_prefix(1);
    return true;
  }
  const std::optional<uint64_t> taken = base::TakeVarint(bytes);
  number = taken.value_or(0);
  return taken.has_value();
}

struct StoredPosting final {
  Slot slot = 0;
  uint32_t count = 0;
  bool is_author = false;
};
std::string EncodePostings(std::span<const StoredPosting> postings);

// Returns false if the bytes are malformed, or name a slot of another segment.
template <typename Visit>
bool DecodePostings(std::string_view bytes, const SegmentHeader& header, const Visit& visit) {
  for (uint64_t slot = 0; !bytes.empty(); ++slot) {
    uint64_t code = 0;
    uint64_t count = 1;
    if (!TakeNumber(bytes, code) || ((code & 1) != 0 && !TakeNumber(bytes, count))) return false;
    slot += code >> 2;
    if (slot < header.first || slot >= header.end) return false;
    visit(StoredPosting{static_cast<Slot>(slot), static_cast<uint32_t>(count), (code & 2) != 0});
  }
  return true;
}

// The stored index of one collection.
struct SavedIndex final {
  uint64_t rules = 0;     // IndexRules
  Sequence sequence = 0;  // it has all changes up to here
  int64_t clean_ms = 0;   // when it last had no removed slot
  std::vector<uint64_t> segments = {};
};
using IndexManifest = std::map<uint32_t, SavedIndex>;  // by collection

std::string EncodeIndexManifest(const IndexManifest& manifest);
std::optional<IndexManifest> DecodeIndexManifest(std::string_view bytes);

// Identifies all but the documents that an index depends on.
uint64_t IndexRules(const CollectionInfo& collection);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_FORMAT_H_
