// The time for which a recall wants its facts: the present, a date that the caller gives, or one
// that an English question names.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_ASKED_TIME_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_ASKED_TIME_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "docs-memory/memory/calendar.h"

namespace lockstep::docs::memory {

// Later than every date of a memory (ClampDate).
inline constexpr int64_t kEndOfTimeMs = int64_t{1} << 52;

// An instant. A fact has begun by then if it is dated up to `ms`.
struct Cutoff final {
  int64_t ms = 0;
  // Clocks differ, so a fact that held when it was written may be dated this much later.
  int64_t slack_ms = 0;
  // At the end of a day west of UTC: the next day's start in UTC. A fact with exactly that date was
  // given as a bare day, so it has not begun. Not needed with Calendar::LocalZone.
  std::optional<int64_t> next_day_ms = {};

  // By the store's clock, which may be any amount behind that of a writer.
  static Cutoff Present(int64_t now_ms) { return {now_ms, kEndOfTimeMs}; }
  bool operator==(const Cutoff& other) const {
    return ms == other.ms && slack_ms == other.slack_ms && next_day_ms == other.next_day_ms;
  }
};

// Invariant: first.ms <= last.ms.
struct AskedTime final {
  enum class Source : uint8_t {
    kPresent,   // the question has no date; it may include the future
    kDate,      // "in 2022"
    kBoundary,  // "before 2022", "since May"
    kAsOf,      // the caller's date, which leaves out whatever does not hold then
  };

  Cutoff first;
  Cutoff last;
  Source source = Source::kPresent;
  bool is_past_tense = false;
  Cutoff present = {};          // set if the time is in the question
  bool wants_earliest = false;  // "When did I first ...?"

  static AskedTime At(Cutoff instant, Source source = Source::kPresent) {
    return {instant, instant, source};
  }
  bool is_in_question() const { return source == Source::kDate || source == Source::kBoundary; }
};

// docs/agent-memory.md lists the phrases. REQUIRES: present.ms is clamped (ClampDate).
AskedTime ReadAskedTime(std::string_view question, Cutoff present, const Calendar& calendar = {});

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_ASKED_TIME_H_
