#include "docs-memory/memory/segment_builder.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {

SegmentBuilder::SegmentBuilder(Fiber& fiber, const machine::StoreView& view,
                               std::shared_ptr<const CollectionInfo> collection,
                               const Segments& before)
    : before_(fiber, view, before),
      added_(std::move(collection)),
      writer_(fiber, before.empty() ? nullptr : before.back().get()) {}

absl::Status SegmentBuilder::Replace(std::string_view id, const std::string* row) {
  writer_.Pace();
  if (const Slot old = before_.SlotOf(id); old != kNoSlot)
    writer_.header().removed.emplace_back(old, before_.entry(old).words);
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
  for (Slot slot = writer_.header().first; const auto& [key, added] : turns_)
    slots_[added] = slot++;
  WriteEntries();
  for (Slot added = 0; added < added_.slots(); ++added)
    writer_.AddId(added_.id(added), slots_[added]);
  WriteTerms();
  RETURN_IF_ERROR(before_.status());
  return writer_.Finish();
}

void SegmentBuilder::WriteEntries() {
  const auto turn = [&](auto at) {
    return at == turns_.end() ? Turn() : Turn{at->first, slots_[at->second]};
  };
  for (auto at = turns_.begin(), previous = turns_.end(); at != turns_.end(); previous = at++) {
    ScopeIndex::Entry entry = added_.entry(at->second);
    if (entry.has_thread) LinkTurn(turn(at), turn(previous), turn(std::next(at)), entry);
    writer_.AddSlot(at->first, entry, added_.sketch(at->second));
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
  SegmentHeader& header = writer_.header();
  if (previous.slot < header.first) header.next.emplace_back(previous.slot, turn.slot);
  if (next.slot < header.first) header.previous.emplace_back(next.slot, turn.slot);
}

void SegmentBuilder::WriteTerms() {
  std::vector<StoredPosting> postings;
  std::vector<std::string_view> terms(added_.terms_.size());
  for (const auto& [term, number] : added_.term_numbers_) terms[number] = term;
  for (size_t number = 0; number < terms.size(); ++number) {
    for (const auto& [added, count, is_author] : std::exchange(added_.terms_[number].postings, {}))
      postings.push_back({slots_[added], count, is_author});
    writer_.AddTerm(terms[number], std::exchange(postings, {}));
  }
  for (const auto& [term, members] : scopes_) {
    for (const Slot added : members) postings.push_back({slots_[added], added_.entry(added).words});
    writer_.AddTerm(term, std::exchange(postings, {}));
  }
}

}  // namespace lockstep::docs::memory
