#include "docs-memory/memory/segment_format.h"

#include <algorithm>
#include <utility>

#include "docs-memory/query/tokenizer.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"

namespace lockstep::docs::memory {
namespace {

using base::AppendVarint;
using IndexEntry = ScopeIndex::Entry;

// Raise it when these bytes change, or what ScopeIndex::Add makes of a memory.
constexpr uint64_t kIndexVersion = 4;
constexpr size_t kSharedKeyBytesMax = 255;
constexpr size_t kThreadKeyBytes = 16;
constexpr size_t kTurnIdAt = kThreadKeyBytes + 16 + kRevisionBytes;
constexpr size_t kChunkSuffixBytes = 1 + sizeof(Slot);
constexpr uint32_t kPageShiftMax = 12;
constexpr size_t kEntryBytesMin = 6;

// The low bits of an entry's flags. The two bits after them have the tier.
constexpr std::array kEntryFlags = {&IndexEntry::has_key,       &IndexEntry::has_thread,
                                    &IndexEntry::has_author,    &IndexEntry::is_question,
                                    &IndexEntry::mentions_time, &IndexEntry::has_local_date};
constexpr uint64_t kEntryExpires = 1 << 8;
constexpr uint64_t kEntryHasWeights = 1 << 9;

// After a failure, it is empty and returns zeros.
class VarintReader final {
 public:
  explicit VarintReader(std::string_view bytes) : rest_(bytes) {}

  template <typename T = uint64_t>
  [[gnu::always_inline]] T Number(uint64_t max = UINT64_MAX) {
    uint64_t number = 0;
    return Require(TakeNumber(rest_, number) && number <= max) ? static_cast<T>(number) : T{0};
  }
  // The inverse of AppendDifference.
  uint64_t After(uint64_t before) {
    const uint64_t code = Number();
    return before + ((code >> 1) ^ (0 - (code & 1)));
  }
  size_t Count() { return Number(rest_.size()); }
  std::string_view Bytes() {
    const size_t size = Count();
    if (!Require(size <= rest_.size())) return {};
    return std::exchange(rest_, rest_.substr(size)).substr(0, size);
  }
  bool Require(bool condition) {
    if (!condition) {
      is_ok_ = false;
      rest_ = {};
    }
    return condition;
  }
  bool has_more() const { return !rest_.empty(); }
  template <typename T>
  std::optional<T> Finish(T decoded) const {
    if (!is_ok_ || has_more()) return std::nullopt;
    return decoded;
  }

 private:
  std::string_view rest_;
  bool is_ok_ = true;
};

void AppendDifference(uint64_t value, uint64_t before, std::string& out) {
  const uint64_t difference = value - before;
  AppendVarint((difference << 1) ^ (0 - (difference >> 63)), out);
}

void AppendSized(std::string_view bytes, std::string& out) {
  AppendVarint(bytes.size(), out);
  out.append(bytes);
}

SlotNumbers ReadSlotNumbers(VarintReader& reader, Slot slots, uint32_t numbers) {
  SlotNumbers list(reader.Count());
  uint64_t next = 0;
  for (auto& [slot, number] : list) {
    next += reader.Number(slots);
    slot = static_cast<Slot>(next++);
    number = reader.Number<uint32_t>(numbers);
    reader.Require(next <= slots && number < numbers);
  }
  return list;
}

void ReadEntry(VarintReader& reader, Slot slot, Slot end, int64_t before_ms, IndexEntry& entry) {
  const uint64_t flags = reader.Number();
  for (size_t bit = 0; bit < kEntryFlags.size(); ++bit)
    entry.*kEntryFlags[bit] = (flags >> bit & 1) != 0;
  if (const uint64_t tier = flags >> kEntryFlags.size() & 3; tier != 0)
    entry.pinned_tier = kTiers[tier - 1];
  entry.at_ms = static_cast<int64_t>(reader.After(static_cast<uint64_t>(before_ms)));
  entry.words = reader.Number<uint32_t>(UINT32_MAX);
  entry.first_person_words = reader.Number<uint8_t>(entry.words);
  for (Slot* const neighbour : {&entry.previous, &entry.next}) {
    const uint64_t other = reader.After(slot);
    if (reader.Require(other < end) && other != slot) *neighbour = static_cast<Slot>(other);
  }
  if ((flags & kEntryExpires) != 0) entry.expires_ms = reader.Number<int64_t>();
  for (int16_t* const weight : {&entry.importance, &entry.trust})
    *weight = (flags & kEntryHasWeights) != 0 ? reader.Number<int16_t>(kOne) : int16_t{Percent(50)};
}

}  // namespace

void SortedItems::Add(std::string_view key, std::string_view value) {
  CHECK(size() == 0 || this->key(size() - 1) < key);
  for (const std::string_view part : {key, value})
    offsets_.push_back(static_cast<uint32_t>(bytes_.append(part).size()));
}

uint32_t SortedItems::LowerBound(std::string_view wanted) const {
  uint32_t low = 0;
  for (uint32_t high = size(); low < high;) {
    const uint32_t middle = low + (high - low) / 2;
    if (key(middle) < wanted) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

std::string SortedItems::Encode() const {
  std::string out;
  std::string_view before;
  for (size_t at = 0; at < size(); ++at) {
    const auto shared =
        static_cast<size_t>(std::ranges::mismatch(before, key(at)).in1 - before.begin());
    AppendVarint(shared, out);
    AppendSized(key(at).substr(shared), out);
    AppendSized(value(at), out);
    before = key(at).substr(0, kSharedKeyBytesMax);
  }
  return out;
}

std::optional<SortedItems> SortedItems::Decode(std::string_view bytes) {
  VarintReader reader(bytes);
  SortedItems items;
  items.bytes_.reserve(2 * bytes.size());
  for (std::string key; reader.has_more();) {
    key.resize(reader.Number(std::min(key.size(), kSharedKeyBytesMax)));
    key.append(reader.Bytes());
    if (reader.Require(items.size() == 0 || items.key(items.size() - 1) < key))
      items.Add(key, reader.Bytes());
  }
  items.bytes_.shrink_to_fit();
  return reader.Finish(std::move(items));
}

std::string TurnKey(const Memory& memory, std::string_view id) {
  const Moment moment = memory.moment();
  std::string key;
  key.reserve(kTurnIdAt + id.size());
  for (const char* name : {"user", "thread"})
    base::AppendBigEndian(base::Checksum64(memory.String(name)), 8, key);
  for (const int64_t number : {moment.at_ms, moment.position})
    base::AppendBigEndian(static_cast<uint64_t>(number ^ INT64_MIN), 8, key);
  moment.rev.AppendTo(key);
  key.append(id);
  return key;
}

std::string_view ThreadOfTurn(std::string_view key) { return key.substr(0, kThreadKeyBytes); }
std::string_view IdOfTurn(std::string_view key) {
  return key.substr(std::min(key.size(), kTurnIdAt));
}

std::string ChunkKey(std::string_view term, Slot last) {
  std::string key(term);
  base::AppendBigEndian(last, kChunkSuffixBytes, key);
  return key;
}

std::string_view TermOfChunk(std::string_view key) {
  return key.substr(0, key.size() - kChunkSuffixBytes);
}

std::string ScopeTerm(const Scope& scope, bool is_without_user) {
  std::string term{kScopeTermMark, is_without_user ? 'n' : 's'};
  AppendSized(scope.user, term);
  AppendSized(scope.agent, term);
  return term;
}

uint32_t SegmentHeader::FirstPageOf(SegmentTable table) const {
  uint32_t page = 2 * entry_pages();
  for (const Directory& earlier : std::span(tables).first(table)) page += earlier.last_keys.size();
  return page;
}

std::string SegmentHeader::Encode() const {
  std::string out;
  for (const uint32_t number : {first, end - first, page_shift}) AppendVarint(number, out);
  for (const auto& [last_keys, starts] : tables) {
    AppendSized(last_keys.Encode(), out);
    for (size_t page = 0; page < last_keys.size(); ++page)
      AppendVarint(starts[page + 1] - starts[page], out);
  }
  for (const SlotNumbers* const list : {&removed, &previous, &next}) {
    AppendVarint(list->size(), out);
    Slot expected = 0;
    for (const auto& [slot, number] : *list) {
      AppendVarint(slot - std::exchange(expected, slot + 1), out);
      AppendVarint(number, out);
    }
  }
  return out;
}

std::optional<SegmentHeader> SegmentHeader::Decode(std::string_view bytes) {
  VarintReader reader(bytes);
  SegmentHeader header;
  header.first = reader.Number<Slot>(INT32_MAX);
  header.end = header.first + reader.Number<Slot>(INT32_MAX - header.first);
  header.page_shift = reader.Number<uint32_t>(kPageShiftMax);
  for (auto& [last_keys, starts] : header.tables) {
    auto keys = SortedItems::Decode(reader.Bytes());
    if (!keys) return std::nullopt;
    last_keys = *std::move(keys);
    while (starts.size() <= last_keys.size())
      starts.push_back(starts.back() + reader.Number<uint32_t>(INT32_MAX - starts.back()));
  }
  reader.Require(header.tables[kTurnTable].starts.back() == header.end - header.first);
  header.removed = ReadSlotNumbers(reader, header.first, UINT32_MAX);
  header.previous = ReadSlotNumbers(reader, header.first, header.end);
  header.next = ReadSlotNumbers(reader, header.first, header.end);
  return reader.Finish(std::move(header));
}

std::string EncodeEntries(std::span<const IndexEntry> entries, Slot first) {
  std::string out;
  AppendVarint(entries.size(), out);
  uint64_t before_ms = 0;
  for (Slot slot = first; const IndexEntry& entry : entries) {
    uint64_t flags = entry.pinned_tier
                         ? (static_cast<uint64_t>(*entry.pinned_tier) + 1) << kEntryFlags.size()
                         : 0;
    for (size_t bit = 0; bit < kEntryFlags.size(); ++bit)
      flags |= uint64_t{entry.*kEntryFlags[bit]} << bit;
    if (entry.expires_ms != INT64_MAX) flags |= kEntryExpires;
    if (entry.importance != Percent(50) || entry.trust != Percent(50)) flags |= kEntryHasWeights;
    AppendVarint(flags, out);
    const auto at_ms = static_cast<uint64_t>(entry.at_ms);
    AppendDifference(at_ms, std::exchange(before_ms, at_ms), out);
    AppendVarint(entry.words, out);
    AppendVarint(entry.first_person_words, out);
    for (const Slot other : {entry.previous, entry.next})
      AppendDifference(other == kNoSlot ? slot : other, slot, out);
    if ((flags & kEntryExpires) != 0) AppendVarint(static_cast<uint64_t>(entry.expires_ms), out);
    if ((flags & kEntryHasWeights) != 0) {
      AppendVarint(static_cast<uint64_t>(entry.importance), out);
      AppendVarint(static_cast<uint64_t>(entry.trust), out);
    }
    ++slot;
  }
  return out;
}

std::optional<std::vector<IndexEntry>> DecodeEntries(std::string_view bytes, Slot first, Slot end) {
  VarintReader reader(bytes);
  std::vector<IndexEntry> entries(
      reader.Number(std::min<size_t>(bytes.size() / kEntryBytesMin, end - first)));
  for (Slot at = 0; at < entries.size(); ++at)
    ReadEntry(reader, first + at, end, at == 0 ? 0 : entries[at - 1].at_ms, entries[at]);
  return reader.Finish(std::move(entries));
}

std::string EncodePostings(std::span<const StoredPosting> postings) {
  std::string out;
  Slot expected = 0;
  for (const auto& [slot, count, is_author] : postings) {
    CHECK_GE(slot, expected);
    AppendVarint(uint64_t{slot - expected} << 2 | (is_author ? 2U : 0U) | (count != 1 ? 1U : 0U),
                 out);
    if (count != 1) AppendVarint(count, out);
    expected = slot + 1;
  }
  return out;
}

std::string EncodeIndexManifest(const IndexManifest& manifest) {
  std::string out;
  for (const auto& [collection, index] : manifest) {
    for (const uint64_t number :
         {uint64_t{collection}, index.rules, index.sequence, static_cast<uint64_t>(index.clean_ms),
          uint64_t{index.segments.size()}})
      AppendVarint(number, out);
    for (const uint64_t segment : index.segments) AppendVarint(segment, out);
  }
  return out;
}

std::optional<IndexManifest> DecodeIndexManifest(std::string_view bytes) {
  VarintReader reader(bytes);
  IndexManifest manifest;
  while (reader.has_more()) {
    SavedIndex& index = manifest[reader.Number<uint32_t>(UINT32_MAX)];
    index.rules = reader.Number();
    index.sequence = reader.Number();
    index.clean_ms = ClampDate(reader.Number<int64_t>());
    index.segments.resize(reader.Count());
    reader.Require(!index.segments.empty());
    for (uint64_t& segment : index.segments) segment = reader.Number();
  }
  return reader.Finish(std::move(manifest));
}

uint64_t IndexRules(const CollectionInfo& collection) {
  // Sketches depend on the hash function of the C++ library.
  std::string rules =
      BigEndian32(AnalyzerVersion()) + BigEndian64(std::hash<std::string_view>()("term"));
  for (const IndexDefinition& index : collection.indexes) {
    if (index.is_text || index.options.expire_after_seconds) rules += BigEndian32(index.id);
  }
  return base::Checksum64(rules, kIndexVersion);
}

}  // namespace lockstep::docs::memory
