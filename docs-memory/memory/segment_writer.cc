#include "docs-memory/memory/segment_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

constexpr limits::Tunable<uint32_t> kEntryPageShift{"memory.entry_page_shift", 8, 0, 3};
constexpr limits::Tunable<size_t> kTablePageBytes{"memory.table_page_bytes", 4096, 1, 256};
constexpr limits::Tunable<size_t> kChunkPostings{"memory.chunk_postings", 512, 1, 4};
constexpr uint64_t kStepsPerYield = 32;

}  // namespace

SegmentWriter::SegmentWriter(Fiber& fiber, const Segment* before) : fiber_(fiber), before_(before) {
  header_.first = header_.end = before == nullptr ? 0 : before->header().end;
  header_.page_shift = kEntryPageShift();
}

void SegmentWriter::AddSlot(std::string_view turn_key, const ScopeIndex::Entry& entry,
                            const TermSketch& sketch) {
  Pace();
  if (open_entries_.empty()) sketch_pages_.emplace_back();
  for (const uint64_t bits : sketch.bits) sketch_pages_.back() += BigEndian64(bits);
  open_entries_.push_back(entry);
  ++header_.end;
  if (open_entries_.size() >> header_.page_shift != 0) EndEntryPage();
  AddItem(kTurnTable, turn_key, "");
}

void SegmentWriter::AddId(std::string_view id, Slot slot) {
  std::string value;
  base::AppendVarint(slot, value);
  AddItem(kIdTable, id, value);
}

void SegmentWriter::AddTerm(std::string_view term, std::vector<StoredPosting> postings) {
  postings.size() > kChunkPostings.usual() ? fiber_.Yield() : Pace();
  if (!std::ranges::is_sorted(postings, {}, &StoredPosting::slot))
    std::ranges::stable_sort(postings, {}, &StoredPosting::slot);
  for (std::span rest(postings); !rest.empty();) {
    const auto chunk = rest.first(std::min(rest.size(), kChunkPostings()));
    chunks_.emplace(ChunkKey(term, chunk.back().slot), EncodePostings(chunk));
    rest = rest.subspan(chunk.size());
  }
}

std::shared_ptr<const Segment> SegmentWriter::Finish() {
  if (!open_entries_.empty()) EndEntryPage();
  for (const auto& [key, chunk] : chunks_) AddItem(kTermTable, key, chunk);
  std::vector<std::string> pages = std::move(entry_pages_);
  std::ranges::move(sketch_pages_, std::back_inserter(pages));
  for (const SegmentTable table : {kTurnTable, kIdTable, kTermTable}) {
    EndPage(table);
    std::ranges::move(tables_[table].pages, std::back_inserter(pages));
  }
  for (SlotNumbers* const list : {&header_.removed, &header_.previous, &header_.next}) {
    std::ranges::sort(*list);
    CHECK(std::ranges::adjacent_find(*list, {}, &SlotNumbers::value_type::first) == list->end());
  }
  return std::make_shared<const Segment>(before_, std::move(header_), SegmentRows(),
                                         std::move(pages));
}

void SegmentWriter::EndEntryPage() {
  entry_pages_.push_back(
      EncodeEntries(open_entries_, header_.end - static_cast<Slot>(open_entries_.size())));
  open_entries_.clear();
}

void SegmentWriter::AddItem(SegmentTable table, std::string_view key, std::string_view value) {
  SortedItems& page = tables_[table].open_page;
  page.Add(key, value);
  if (page.bytes() >= kTablePageBytes()) EndPage(table);
}

void SegmentWriter::EndPage(SegmentTable table) {
  auto& [pages, page] = tables_[table];
  if (page.size() == 0) return;
  auto& [last_keys, starts] = header_.tables[table];
  last_keys.Add(page.key(page.size() - 1), "");
  starts.push_back(starts.back() + page.size());
  pages.push_back(std::exchange(page, {}).Encode());
  Pace();
}

void SegmentWriter::Pace() {
  if (++steps_ % kStepsPerYield == 0) fiber_.Yield();
}

}  // namespace lockstep::docs::memory
