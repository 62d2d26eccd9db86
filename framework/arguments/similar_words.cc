#include "framework/arguments/similar_words.h"

#include <algorithm>

namespace lockstep::cli {

size_t TypingErrors(std::string_view a, std::string_view b) {
  // Three rows of the table of Damerau and Levenshtein (optimal string alignment).
  std::vector<size_t> before(b.size() + 1);
  std::vector<size_t> last(b.size() + 1);
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) last[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = last[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      row[j] = std::min({replaced, last[j] + 1, row[j - 1] + 1});
      const bool is_swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (is_swapped) row[j] = std::min(row[j], before[j - 2] + 1);
    }
    before.swap(last);
    last.swap(row);
  }
  return last[b.size()];
}

std::string SimilarWord(std::string_view typed, const std::vector<std::string>& known) {
  constexpr size_t kTypedBytesMax = 64;  // longer ones are no mistyped names
  if (typed.size() > kTypedBytesMax) return "";
  // In a short word two errors leave nothing of it.
  size_t errors_max = typed.size() < 3 ? 0 : typed.size() < 6 ? 1 : 2;
  std::string nearest;
  for (const std::string& word : known) {
    const size_t errors = TypingErrors(typed, word);
    if (errors > errors_max) continue;
    if (errors == errors_max && !nearest.empty()) continue;
    errors_max = errors;
    nearest = word;
  }
  return nearest;
}

}  // namespace lockstep::cli
