#include "docs-memory/memory/segment.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {

absl::Status CorruptIndex() { return absl::DataLossError("the stored recall index is corrupt"); }

std::string SegmentRows::Encrypt(uint32_t page, std::string_view plain) const {
  std::string row;
  cipher->Seal(id + page, Key(page), plain, &row);
  return row;
}

absl::StatusOr<std::string> SegmentRows::Read(Fiber& fiber, const machine::StoreView& view,
                                              uint32_t page) const {
  const std::string key = Key(page);
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kIndex, key));
  std::string plain;
  if (!row || !cipher->Open(id + page, key, *row, &plain)) return CorruptIndex();
  return plain;
}

Segment::Segment(const Segment* before, SegmentHeader header, SegmentRows rows,
                 std::vector<std::string> pages)
    : header_(std::move(header)),
      rows_(std::move(rows)),
      unsaved_(std::move(pages)),
      pages_(header_.FirstPageOf(kSegmentTables)) {
  CHECK_EQ(header_.first, before == nullptr ? 0 : before->header_.end);
  CHECK_EQ(unsaved_.size(), is_saved() ? 0 : pages_.size());
  if (before == nullptr) return;
  removed_ = before->removed_;
  relinked_ = before->relinked_;
  for (const auto& [slot, words] : header_.removed) removed_.Insert(slot);
  for (const auto& [slot, other] : header_.previous) relinked_.Insert(slot);
  for (const auto& [slot, other] : header_.next) relinked_.Insert(slot);
}

size_t Segment::loaded_bytes() const {
  const SegmentLock lock(mutex_);
  return loaded_bytes_;
}

std::unique_ptr<Segment::Page> Segment::Decode(uint32_t number, std::string_view bytes) const {
  auto page = std::make_unique<Page>();
  for (const SegmentTable table : {kTermTable, kIdTable, kTurnTable}) {
    if (number < header_.FirstPageOf(table)) continue;
    const auto starts =
        std::span(header_.tables[table].starts).subspan(number - header_.FirstPageOf(table));
    auto items = SortedItems::Decode(bytes);
    if (!items || items->size() != starts[1] - starts[0]) return nullptr;
    page->items = *std::move(items);
    return page;
  }
  const Slot first = header_.first + (number % header_.entry_pages() << header_.page_shift);
  const size_t count = std::min(header_.end - first, 1U << header_.page_shift);
  if (number < header_.entry_pages()) {
    auto entries = DecodeEntries(bytes, first, header_.end);
    if (!entries || entries->size() != count) return nullptr;
    page->entries = *std::move(entries);
    return page;
  }
  if (bytes.size() != count * sizeof(TermSketch)) return nullptr;
  page->sketches.reserve(count);
  for (; !bytes.empty(); bytes.remove_prefix(sizeof(TermSketch)))
    page->sketches.push_back(
        {{FromBigEndian(bytes.substr(0, 8)), FromBigEndian(bytes.substr(8, 8))}});
  return page;
}

absl::StatusOr<const Segment::Page*> Segment::Load(Fiber& fiber, const machine::StoreView& view,
                                                   uint32_t number) const {
  std::string bytes;
  if (is_saved()) {
    ASSIGN_OR_RETURN(bytes, rows_.Read(fiber, view, number));
  }
  std::unique_ptr<Page> page = Decode(number, is_saved() ? bytes : unsaved_[number]);
  if (page == nullptr) return CorruptIndex();
  const SegmentLock lock(mutex_);
  if (pages_[number] == nullptr) {
    loaded_bytes_ += std::span(page->entries).size_bytes() +
                     std::span(page->sketches).size_bytes() + page->items.bytes();
    pages_[number] = loaded_.emplace_back(std::move(page)).get();
  }
  return pages_[number].load();
}

const Segment::Page* SegmentReader::PageOf(const Segment& segment, uint32_t number) {
  // Another thread may have loaded it since, but an order must not change during a sort.
  if (!status_.ok() && blank_pages_.contains({segment.header_.first, number})) return nullptr;
  if (const Segment::Page* const page = segment.pages_[number]) return page;
  if (status_.ok()) {
    const auto page = segment.Load(fiber_, view_, number);
    if (page.ok()) return *page;
    status_ = page.status();
  }
  blank_pages_.emplace(segment.header_.first, number);
  return nullptr;
}

void SegmentReader::TurnTo(Slot slot) {
  const Segment& segment = *segments_[PlaceOf(slot)];
  const SegmentHeader& header = segment.header_;
  const uint32_t number = (slot - header.first) >> header.page_shift;
  const Segment::Page* const page = PageOf(segment, number);
  recent_ = page == nullptr ? std::span(&blank_entry_, 1) : std::span(page->entries);
  recent_first_ = page == nullptr ? slot : header.first + (number << header.page_shift);
}

TermSketch SegmentReader::sketch(Slot slot) {
  const Segment& segment = *segments_[PlaceOf(slot)];
  const SegmentHeader& header = segment.header_;
  const Slot place = slot - header.first;
  const Segment::Page* const page =
      PageOf(segment, header.entry_pages() + (place >> header.page_shift));
  return page == nullptr ? TermSketch() : page->sketches[place & ((1U << header.page_shift) - 1)];
}

std::string_view SegmentReader::id(Slot slot) {
  const Segment& segment = *segments_[PlaceOf(slot)];
  return IdOfTurn(At(segment, kTurnTable, slot - segment.header_.first).key);
}

Slot SegmentReader::Neighbour(Slot slot, Slot ScopeIndex::Entry::*direction) {
  for (auto at = segments_.rbegin(); (*at)->IsRelinked(slot); ++at) {
    const SegmentHeader& header = (*at)->header_;
    const SlotNumbers& links =
        direction == &ScopeIndex::Entry::next ? header.next : header.previous;
    const auto link = std::ranges::lower_bound(links, std::pair(slot, Slot{0}));
    if (link != links.end() && link->first == slot) return link->second;
  }
  return entry(slot).*direction;
}

Slot SegmentReader::SlotOf(std::string_view id) {
  for (const auto& segment : segments_) {
    Item item = At(*segment, kIdTable, LowerBound(*segment, kIdTable, id));
    if (item.key != id) continue;
    const auto slot = static_cast<Slot>(base::TakeVarint(item.value).value_or(kNoSlot));
    if (slot >= segment->header_.end) {
      status_.Update(CorruptIndex());
    } else if (!segments_.back()->IsRemoved(slot)) {
      return slot;
    }
  }
  return kNoSlot;
}

uint32_t SegmentReader::LowerBound(const Segment& segment, SegmentTable table,
                                   std::string_view key) {
  const auto& [last_keys, starts] = segment.header_.tables[table];
  const uint32_t number = last_keys.LowerBound(key);
  if (number == last_keys.size()) return starts.back();
  const Segment::Page* const page = PageOf(segment, segment.header_.FirstPageOf(table) + number);
  return page == nullptr ? starts.back() : starts[number] + page->items.LowerBound(key);
}

SegmentReader::Item SegmentReader::At(const Segment& segment, SegmentTable table, uint32_t place) {
  const std::vector<uint32_t>& starts = segment.header_.tables[table].starts;
  if (place >= starts.back()) return {};
  const auto number =
      static_cast<uint32_t>(std::ranges::upper_bound(starts, place) - starts.begin() - 1);
  const Segment::Page* const page = PageOf(segment, segment.header_.FirstPageOf(table) + number);
  if (page == nullptr) return {};
  return {page->items.key(place - starts[number]), page->items.value(place - starts[number])};
}

std::vector<std::string_view> SegmentReader::ChunksOf(const Segment& segment, std::string_view term,
                                                      Slot first, Slot end) {
  std::vector<std::string_view> chunks;
  if (first == end) return chunks;
  const std::string last = ChunkKey(term, end - 1);
  for (uint32_t place = LowerBound(segment, kTermTable, ChunkKey(term, first));; ++place) {
    const Item item = At(segment, kTermTable, place);
    if (!item.key.starts_with(std::string_view(last).substr(0, term.size() + 1))) return chunks;
    if (item.key.size() != last.size()) continue;  // a longer term with a zero byte
    chunks.push_back(item.value);
    if (item.key >= last) return chunks;
  }
}

ScopeSlots SegmentReader::ReadScope(const std::string& term,
                                    const std::vector<const ScopeSlots*>& before) {
  const Segment& segment = *segments_[before.size()];
  const SegmentHeader& header = segment.header_;
  ScopeSlots scope;
  for (const std::string_view chunk : ChunksOf(segment, term, header.first, header.end)) {
    ForEachPosting(segment, chunk, [&](const StoredPosting& one) {
      if (scope.memories++ == 0) scope.first = one.slot;
      scope.end = one.slot + 1;
      scope.bits.Insert(one.slot - scope.first);
      scope.words += one.count;
    });
  }
  if (before.empty()) return scope;
  scope.memories += before.back()->memories;
  scope.words += before.back()->words;
  for (const auto& [slot, words] : header.removed) {
    if (!before[PlaceOf(slot)]->Contains(slot)) continue;
    --scope.memories;
    scope.words -= words;
  }
  return scope;
}

std::vector<const ScopeSlots*> SegmentReader::SlotsOfScope(const std::string& term) {
  std::vector<const ScopeSlots*> all;
  for (const auto& segment : segments_) {
    {
      const SegmentLock lock(segment->mutex_);
      if (const auto known = segment->scopes_.find(term); known != segment->scopes_.end()) {
        all.push_back(&known->second);
        continue;
      }
    }
    ScopeSlots scope = ReadScope(term, all);
    if (!status_.ok()) break;
    const SegmentLock lock(segment->mutex_);
    segment->loaded_bytes_ += 2 * sizeof(scope) + term.size() + (scope.end - scope.first) / 8;
    all.push_back(&segment->scopes_.try_emplace(term, std::move(scope)).first->second);
  }
  all.resize(segments_.size(), &blank_scope_);
  return all;
}

}  // namespace lockstep::docs::memory
