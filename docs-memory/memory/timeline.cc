#include "docs-memory/memory/timeline.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/wording.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

using Phase = Standing::Phase;

Document SameKeyFilter(const Memory& memory, const Document& more = {}) {
  DocumentBuilder filter;
  filter.AddAll({{"key", memory.String("key")},
                 {"user", NameOrNull(memory, "user")},
                 {"agent", NameOrNull(memory, "agent")}});
  filter.AddAll(more);
  return filter.Build();
}

// Whether the writer meant "from now on", as opposed to a plan.
absl::StatusOr<bool> HeldWhenWritten(Fiber& fiber, const MemoryView& view, const Memory& memory) {
  const int64_t at_ms = memory.at_ms();
  const int64_t written_ms = TimeOfChange(memory.stored.meta.rev, memory.stored.meta.updated_ms);
  if (at_ms - kClockErrorMsMax <= written_ms || DateField(memory, kClockAt) == at_ms) return true;
  if (memory.String("key").empty() || DateField(memory, kClockAt)) return false;
  // Releases without `clockAt` date a new fact 1 ms after the newest of its key, even after a plan.
  ASSIGN_OR_RETURN(
      const auto before,
      view.Find(fiber, SameKeyFilter(memory, {{"at", Value::Date(at_ms - 1)}}), "", {.limit = 1}));
  return !before.empty();
}

// No memory whose stored date is at most this one's begins later. West of UTC, a date without a
// zone moves past the instants of some hours.
int64_t LatestBeginUpTo(const Memory& memory) {
  const int64_t ms = *DateField(memory, "at");
  if (memory.zone == nullptr) return ms;
  return ms - std::min({int64_t{0}, memory.zone->OffsetAt(ms - kDayMs),
                        memory.zone->OffsetAt(ms + kDayMs)});
}

// The index on `at` orders only BSON dates by time. Imported text, numbers and missing dates sort
// before them, so this reads the newest dates from one end and all of those from the other.
absl::StatusOr<std::optional<Memory>> FindNewest(Fiber& fiber, const MemoryView& view,
                                                 const Memory& of_key, Cutoff cutoff,
                                                 std::optional<ValueRef> except = {}) {
  const int64_t at_max_ms = cutoff.ms + cutoff.slack_ms + (view.zone ? kDayMs : 0);
  const Document dates = at_max_ms > ClampDate(at_max_ms)
                             ? Document()
                             : Document{{"at", Document{{"$lte", Value::Date(at_max_ms)}}}};
  std::optional<Memory> newest;
  for (const int32_t direction : {-1, 1}) {
    const Document filter = SameKeyFilter(of_key, direction == -1 ? dates : Document());
    ASSIGN_OR_RETURN(const auto cursor, Cursor::Open(fiber, view.state, view.collection, filter,
                                                     {.sort = {{"at", direction}}}, view.now_ms));
    for (;;) {
      ASSIGN_OR_RETURN(auto found, cursor->Next(fiber));
      if (!found && dates.empty()) return newest;
      if (!found) break;
      const bool is_date = found->document.Find("at").value_or(ValueRef()).is(Type::kDate);
      Memory memory{.stored = *std::move(found), .zone = view.zone};
      if (is_date && (direction == 1 || (newest && LatestBeginUpTo(memory) < newest->at_ms())))
        break;
      if (memory.text().empty() || !view.scope.Contains(memory.stored.document) ||
          (except && Equal(memory.id(), *except)) ||
          (newest && memory.moment() <= newest->moment()))
        continue;
      ASSIGN_OR_RETURN(const bool has_begun, HasBegun(fiber, view, memory, cutoff));
      if (has_begun) newest = std::move(memory);
    }
  }
  return newest;
}

bool IsLater(const std::optional<Memory>& other, const Memory& memory) {
  return other && other->moment() > memory.moment();
}

bool IsMutual(const Memory& memory, const Link& link) {
  return std::ranges::any_of(memory.links, [&](const Link& one) {
    return one.type == link.type && one.is_outgoing != link.is_outgoing &&
           Equal(one.other, link.other);
  });
}

bool Replaces(const std::optional<Memory>& other, const Memory& memory) {
  return IsLater(other, memory) && RepeatSignature(other->text()) != RepeatSignature(memory.text());
}

}  // namespace

absl::StatusOr<bool> HasBegun(Fiber& fiber, const MemoryView& view, const Memory& memory,
                              Cutoff cutoff) {
  if (memory.at_ms() == cutoff.next_day_ms) return false;
  const int64_t ahead_ms = memory.at_ms() - cutoff.ms;
  if (ahead_ms <= 0 || ahead_ms > cutoff.slack_ms) return ahead_ms <= 0;
  return HeldWhenWritten(fiber, view, memory);
}

absl::StatusOr<std::optional<Memory>> NewestOtherOfKey(Fiber& fiber, const MemoryView& view,
                                                       const Memory& memory, Cutoff cutoff) {
  if (memory.String("key").empty()) return std::optional<Memory>();
  return FindNewest(fiber, view, memory, cutoff, memory.id());
}

absl::StatusOr<Standing> Timeline::Place(Fiber& fiber, Memory& memory) {
  ASSIGN_OR_RETURN(const bool has_begun, HasBegun(fiber, view_, memory, asked_.last));
  const bool has_key = !memory.String("key").empty();
  Standing standing;
  if (has_key || DateField(memory, kValidUntil) || asked_.source == AskedTime::Source::kAsOf)
    standing.phase = has_begun ? Phase::kHolds : Phase::kFuture;
  RETURN_IF_ERROR(PlaceByLinks(fiber, memory, has_begun, standing));
  if (has_key) {
    ASSIGN_OR_RETURN(const KeyFacts* const facts, FactsOf(fiber, memory));
    PlaceByKey(*facts, memory, has_begun, standing);
  }
  if (HasEndedBy(memory, asked_.first.ms)) standing.phase = Phase::kEnded;
  if (memory.superseded_by) standing.phase = Phase::kSuperseded;
  return standing;
}

absl::StatusOr<const Timeline::KeyFacts*> Timeline::FactsOf(Fiber& fiber, const Memory& memory) {
  const auto [place, is_new] = facts_.try_emplace(SameKeyFilter(memory).bytes());
  KeyFacts& facts = place->second;
  if (!is_new) return &facts;
  const auto narrow = [&](const std::optional<Memory>& newest,
                          Cutoff cutoff) -> absl::StatusOr<std::optional<Memory>> {
    if (!newest || (newest->at_ms() <= cutoff.ms && newest->at_ms() != cutoff.next_day_ms))
      return newest;
    return FindNewest(fiber, view_, memory, cutoff);
  };
  ASSIGN_OR_RETURN(facts.newest, FindNewest(fiber, view_, memory, {kEndOfTimeMs}));
  ASSIGN_OR_RETURN(facts.at_last, narrow(facts.newest, asked_.last));
  ASSIGN_OR_RETURN(facts.at_first, narrow(facts.at_last, asked_.first));
  // A date before all that is known of the key cannot choose among its facts. It may well be part
  // of the topic: "What is the budget of 2022?"
  if (!facts.at_last && asked_.is_in_question()) {
    ASSIGN_OR_RETURN(facts.at_first, narrow(facts.newest, asked_.present));
  }
  return &facts;
}

absl::Status Timeline::PlaceByLinks(Fiber& fiber, Memory& memory, bool has_begun,
                                    Standing& standing) const {
  std::optional<Value> next_plan;
  for (const Link& link : memory.links) {
    const bool is_rival = link.type == kContradicts && !has_begun;
    if (link.type != kSupersedes && !is_rival) continue;
    ASSIGN_OR_RETURN(const auto other, view_.Get(fiber, link.other));
    if (!other) continue;
    // Two devices have linked the memories in opposite directions. The later memory holds.
    if (!is_rival && IsMutual(memory, link) && link.is_outgoing == IsLater(other, memory)) continue;
    ASSIGN_OR_RETURN(const bool by_first, HasBegun(fiber, view_, *other, asked_.first));
    ASSIGN_OR_RETURN(const bool by_last, HasBegun(fiber, view_, *other, asked_.last));
    if (is_rival) {
      if (by_last) standing.phase = Phase::kFuture;
      continue;
    }
    if (standing.phase == Phase::kTimeless)
      standing.phase = has_begun ? Phase::kHolds : Phase::kFuture;
    if (link.is_outgoing) {
      if (!has_begun && by_last && !memory.superseded_by) standing.answer = link.other;
    } else if (by_first || other->at_ms() <= memory.at_ms()) {
      standing.answer = memory.superseded_by = link.other;
    } else if (!has_begun) {
      next_plan = link.other;
    } else if (!memory.superseded_by) {
      standing.later = link.other;
      if (by_last) standing.answer = link.other;
    }
  }
  // Among facts that have all not begun, the link still says which one counts.
  if (next_plan && !standing.answer) standing.answer = memory.superseded_by = next_plan;
  return absl::OkStatus();
}

void Timeline::PlaceByKey(const KeyFacts& facts, Memory& memory, bool has_begun,
                          Standing& standing) const {
  if (Replaces(facts.at_first, memory)) {
    memory.superseded_by = facts.at_first->id();
    standing.answer = (facts.at_last ? facts.at_last : facts.at_first)->id();
    return;
  }
  if (memory.superseded_by) return;
  // Said again, this time with an end.
  if (IsLater(facts.at_first, memory) && HasEndedBy(*facts.at_first, asked_.first.ms))
    standing.phase = Phase::kEnded;
  if (Replaces(facts.newest, memory)) standing.later = facts.newest->id();
  if (has_begun ? Replaces(facts.at_last, memory)
                : facts.at_last && !HasEndedBy(*facts.at_last, asked_.first.ms))
    standing.answer = facts.at_last->id();
}

}  // namespace lockstep::docs::memory
