#include "sim/report/promises.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace lockstep::sim {
namespace {

// The texts between the delimiters.
std::vector<std::string> QuotedIn(absl::string_view cell, absl::string_view delimiters) {
  const std::vector<std::string> parts = absl::StrSplit(cell, absl::ByAnyChar(delimiters));
  std::vector<std::string> quoted;
  for (size_t i = 1; i < parts.size(); i += 2) quoted.push_back(parts[i]);
  return quoted;
}

}  // namespace

std::vector<Promise> Promises() {
  std::vector<Promise> promises;
  const absl::string_view page(kPromisesPage.data(), kPromisesPage.size());
  for (const absl::string_view line : absl::StrSplit(page, '\n')) {
    // | [The promise](guide.md) | `oracle`, ... | `mark`, ... |
    const std::vector<absl::string_view> cells = absl::StrSplit(line, '|');
    const size_t link = cells.size() == 5 ? cells[1].rfind("](") : absl::string_view::npos;
    if (link == absl::string_view::npos) continue;
    promises.push_back({QuotedIn(cells[1], "[]").at(0), QuotedIn(cells[1].substr(link), "()").at(0),
                        QuotedIn(cells[2], "`"), QuotedIn(cells[3], "`")});
  }
  return promises;
}

std::string PromiseLine(std::string_view oracle) {
  const std::vector<Promise> promises = Promises();
  for (const std::string_view name : {oracle, oracle.substr(0, oracle.find(':'))}) {
    for (const Promise& promise : promises) {
      if (std::ranges::count(promise.oracles, name) > 0)
        return absl::StrCat("promise: ", promise.text, " (docs/", promise.guide, ")\n");
    }
  }
  return "";
}

}  // namespace lockstep::sim
