// CallerFilter: the filter of a command. Where it compares `at` or `validUntil` only with dates, it
// reads imported text and Unix times as dates, and in the user's zone, like the rest of recall.
// An operand there may be ISO 8601 text, too. {$localDate: TEXT} is a date even beside a condition
// on the stored text.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_CALLER_FILTER_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_CALLER_FILTER_H_

#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/memory_view.h"

namespace lockstep::docs::memory {

class CallerFilter final {
 public:
  // `search` is a text search, or empty. E_QUERY.
  static absl::StatusOr<CallerFilter> Parse(const MemoryView& view, const Document& filter,
                                            const std::string& search = "");

  bool Matches(const Memory& memory) const;
  absl::Status ForEach(Fiber& fiber, const MemoryView& view,
                       absl::FunctionRef<absl::Status(Memory)> visit) const;
  // A filter for the store that passes at least the memories that match.
  const Document& superset() const { return superset_; }
  const TextSearch* text() const { return parsed_.text(); }

 private:
  Filter parsed_;
  Document superset_;
  std::vector<std::string_view> date_fields_;
  // These are compared with text. Programs of 0.5.0 expect that to match stored text which only
  // begins with a date, such as "2024-03-10 08:00:00 UTC".
  std::vector<std::string_view> text_fields_;
  // No zone is named, and these are compared only with days or text without an offset. Imported
  // text then counts with the day and the time that it spells, as in a comparison of the two texts.
  std::vector<std::string_view> spelled_fields_;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_CALLER_FILTER_H_
