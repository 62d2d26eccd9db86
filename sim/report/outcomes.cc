#include "sim/report/outcomes.h"

#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace lockstep::sim {

std::string OutcomeLines(const std::map<std::string, uint64_t>& marks) {
  std::map<std::string, std::vector<std::string>> missing;  // by handler
  std::set<std::string> called;
  size_t reached = 0;
  size_t total = 0;
  for (const auto& [mark, count] : marks) {
    const size_t colon = mark.rfind(": ");
    if (!mark.starts_with(kOutcomeMarks) || colon == std::string::npos) continue;
    const std::string handler = mark.substr(kOutcomeMarks.size(), colon - kOutcomeMarks.size());
    ++total;
    if (count == 0) {
      missing[handler].push_back(mark.substr(colon + 2));
    } else {
      ++reached;
      called.insert(handler);
    }
  }
  if (total == 0) return "";
  std::string text = absl::StrCat("the handlers met ", reached, " of ", total, " outcomes",
                                  missing.empty() ? "\n" : "; not reached:\n");
  for (const auto& [handler, outcomes] : missing) {
    absl::StrAppend(&text, "  ", handler, ": ",
                    called.contains(handler) ? absl::StrJoin(outcomes, ", ") : "NEVER TESTED",
                    "\n");
  }
  return text;
}

}  // namespace lockstep::sim
