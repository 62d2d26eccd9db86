// The dates that a question names, in English or as ISO 8601. Days are those of UTC.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_PERIODS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_PERIODS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/fraction.h"

namespace lockstep::docs::memory {

struct Period final {
  int64_t begin_ms = 0;
  int64_t end_ms = 0;  // exclusive
};

struct NamedPeriods final {
  std::vector<Period> periods;
  std::vector<std::string> words;  // those that spell calendar dates, in lower case

  // 1 within a period. Falls to 0 over the 2 days before it and, because people tell of events
  // afterwards, over the 10 days after it.
  Fraction Closeness(int64_t at_ms) const;
};

// Reads up to four dates. One without a year stands for that date in each of the last ten years.
NamedPeriods FindPeriods(std::string_view question, int64_t now_ms);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_PERIODS_H_
