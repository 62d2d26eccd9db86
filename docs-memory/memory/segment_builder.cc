#include "docs-memory/memory/segment_builder.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

constexpr limits::Tunable<uint32_t> kEntryPageShift{"memory.entry_page_shift", 8, 0, 3};
constexpr limits::Tunable<size_t> kTablePageBytes{"memory.table_page_bytes", 4096, 1, 256};
constexpr limits::Tunable<size_t> kChunkPostings{"memory.chunk_postings", 512, 1, 4};
constexpr uint64_t kStepsPerYield = 32;

}  // namespace

SegmentBuilder::SegmentBuilder(Fiber& fiber, const machine::StoreView& view,
                               std::shared_ptr<const CollectionInfo> collection,
                               const Segments& before)
    : fiber_(fiber), before_(fiber, view, before), added_(std::move(collection)) {
  header_.first = before.empty() ? 0 : before.back()->header().end;
  header_.page_shift = kEntryPageShift();
}

absl::Status SegmentBuilder::Replace(std::string_view id, const std::string* row) {
  Pace();
  if (const Slot old = before_.SlotOf(id); old != kNoSlot)
    header_.removed.emplace_back(old, before_.entry(old).words);
  if (row == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Record record, DecodeRecord(*row));
  if (record.meta.deleted) return absl::OkStatus();
  const Memory memory{{Document::FromBytes(std::string(record.document)), record.meta}};
  if (memory.text().empty()) return absl::OkStatus();
  turns_.emplace(TurnKey(memory, id), added_.slots());
  AddToScopes(memory, added_.slots());
  added_.Add(std::string(id), memory, 0);
  return absl::OkStatus();
}

void SegmentBuilder::AddToScopes(const Memory& memory, Slot added) {
  const std::string user(memory.String("user"));
  const bool has_no_user = memory.stored.document.Find("user").value_or(ValueRef()).is_null();
  const auto add = [&](const std::string& agent) {
    scopes_[ScopeTerm({"", agent}, /*is_without_user=*/false)].push_back(added);
    if (has_no_user || !user.empty())
      scopes_[ScopeTerm({user, agent}, has_no_user)].push_back(added);
  };
  add("");
  if (const std::string agent(memory.String("agent")); !agent.empty()) add(agent);
}

absl::StatusOr<std::shared_ptr<const Segment>> SegmentBuilder::Finish() {
  CHECK_EQ(turns_.size(), added_.slots());
  slots_.resize(added_.slots());
  header_.end = header_.first;
  for (const auto& [key, added] : turns_) slots_[added] = header_.end++;
  WriteEntries();
  for (const auto& [key, added] : turns_) WriteItem(kTurnTable, key, "");
  EndPage(kTurnTable);
  for (Slot added = 0; added < added_.slots(); ++added) {
    std::string slot;
    base::AppendVarint(slots_[added], slot);
    WriteItem(kIdTable, added_.id(added), slot);
  }
  EndPage(kIdTable);
  WriteTerms();
  RETURN_IF_ERROR(before_.status());
  for (SlotNumbers* const list : {&header_.removed, &header_.previous, &header_.next}) {
    std::ranges::sort(*list);
    CHECK(std::ranges::adjacent_find(*list, {}, &SlotNumbers::value_type::first) == list->end());
  }
  const Segments& before = before_.segments();
  return std::make_shared<const Segment>(before.empty() ? nullptr : before.back().get(),
                                         std::move(header_), SegmentRows(), std::move(pages_));
}

void SegmentBuilder::WriteEntries() {
  pages_.resize(size_t{2} * header_.entry_pages());
  const auto turn = [&](auto at) {
    return at == turns_.end() ? Turn() : Turn{at->first, slots_[at->second]};
  };
  std::vector<ScopeIndex::Entry> entries;
  uint32_t page = 0;
  for (auto at = turns_.begin(), previous = turns_.end(); at != turns_.end(); previous = at++) {
    Pace();
    ScopeIndex::Entry& entry = entries.emplace_back(added_.entry(at->second));
    if (entry.has_thread) LinkTurn(turn(at), turn(previous), turn(std::next(at)), entry);
    for (const uint64_t bits : added_.sketch(at->second).bits)
      pages_[header_.entry_pages() + page] += BigEndian64(bits);
    if (entries.size() >> header_.page_shift == 0 && std::next(at) != turns_.end()) continue;
    pages_[page] = EncodeEntries(entries, header_.first + (page << header_.page_shift));
    entries.clear();
    ++page;
  }
}

// Removed turns stay in their thread, and equal keys are in the order of their slots.
void SegmentBuilder::LinkTurn(const Turn& turn, Turn previous, Turn next,
                              ScopeIndex::Entry& entry) {
  const auto order = [](const Turn& one) { return std::pair(one.key, one.slot); };
  const auto is_in_thread = [&](const Turn& one) {
    return ThreadOfTurn(one.key) == ThreadOfTurn(turn.key);
  };
  if (!is_in_thread(previous)) previous = {};
  if (!is_in_thread(next)) next = {};
  for (const auto& segment : before_.segments()) {
    const uint32_t place = before_.LowerBound(*segment, kTurnTable, std::string(turn.key) + '\0');
    const auto turn_at = [&](uint32_t at) {
      return Turn{before_.At(*segment, kTurnTable, at).key, segment->header().first + at};
    };
    const Turn earlier = place == 0 ? Turn() : turn_at(place - 1);
    const Turn later = turn_at(place);
    if (is_in_thread(earlier) && order(earlier) > order(previous)) previous = earlier;
    if (is_in_thread(later) && (next.slot == kNoSlot || order(later) < order(next))) next = later;
  }
  entry.previous = previous.slot;
  entry.next = next.slot;
  if (previous.slot < header_.first) header_.next.emplace_back(previous.slot, turn.slot);
  if (next.slot < header_.first) header_.previous.emplace_back(next.slot, turn.slot);
}

void SegmentBuilder::WriteTerms() {
  absl::btree_map<std::string, std::string> chunks;
  std::vector<StoredPosting> postings;
  const auto cut = [&](std::string_view term) {
    Pace();
    std::ranges::sort(postings, {}, &StoredPosting::slot);
    for (std::span rest(postings); !rest.empty();) {
      const auto chunk = rest.first(std::min(rest.size(), kChunkPostings()));
      chunks.emplace(ChunkKey(term, chunk.back().slot), EncodePostings(chunk));
      rest = rest.subspan(chunk.size());
    }
    postings.clear();
  };
  std::vector<std::string_view> terms(added_.terms_.size());
  for (const auto& [term, number] : added_.term_numbers_) terms[number] = term;
  for (size_t number = 0; number < terms.size(); ++number) {
    for (const auto& [added, count, is_author] : std::exchange(added_.terms_[number].postings, {}))
      postings.push_back({slots_[added], count, is_author});
    if (postings.size() > kChunkPostings.usual()) fiber_.Yield();
    cut(terms[number]);
  }
  for (const auto& [term, members] : scopes_) {
    for (const Slot added : members) postings.push_back({slots_[added], added_.entry(added).words});
    cut(term);
  }
  for (const auto& [key, chunk] : chunks) WriteItem(kTermTable, key, chunk);
  EndPage(kTermTable);
}

void SegmentBuilder::WriteItem(SegmentTable table, std::string_view key, std::string_view value) {
  page_.Add(key, value);
  if (page_.bytes() >= kTablePageBytes()) EndPage(table);
}

void SegmentBuilder::EndPage(SegmentTable table) {
  if (page_.size() == 0) return;
  auto& [last_keys, starts] = header_.tables[table];
  last_keys.Add(page_.key(page_.size() - 1), "");
  starts.push_back(starts.back() + page_.size());
  pages_.push_back(std::exchange(page_, {}).Encode());
  Pace();
}

void SegmentBuilder::Pace() {
  if (++steps_ % kStepsPerYield == 0) fiber_.Yield();
}

}  // namespace lockstep::docs::memory
