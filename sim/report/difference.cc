#include "sim/report/difference.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"

namespace lockstep::sim {
namespace {

constexpr size_t kContextBytes = 40;
constexpr size_t kDifferingBytesMax = 200;
constexpr size_t kDifferingRowsMax = 3;

// `same_end` bytes at the end of the text are the same on both sides.
std::string Excerpt(std::string_view text, size_t first_difference, size_t same_end) {
  const size_t begin = first_difference - std::min(first_difference, kContextBytes);
  const size_t end = std::min(
      {text.size(), text.size() - same_end + kContextBytes, first_difference + kDifferingBytesMax});
  return absl::StrCat(begin > 0 ? "..." : "", std::string(text.substr(begin, end - begin)),
                      end < text.size() ? "..." : "");
}

std::vector<std::string> RowsOnlyIn(std::vector<std::string> rows,
                                    std::vector<std::string> others) {
  std::ranges::sort(rows);
  std::ranges::sort(others);
  std::vector<std::string> only;
  std::ranges::set_difference(rows, others, std::back_inserter(only));
  return only;
}

std::string ListRows(const char* heading, const std::vector<std::string>& rows) {
  std::string text;
  for (size_t i = 0; i < std::min(rows.size(), kDifferingRowsMax); ++i)
    absl::StrAppend(&text, "; ", heading, " ", Excerpt(rows[i], 0, 0));
  if (rows.size() > kDifferingRowsMax)
    absl::StrAppend(&text, " and ", rows.size() - kDifferingRowsMax, " more");
  return text;
}

}  // namespace

std::string ShowDifference(std::string_view found, std::string_view expected) {
  const auto first =
      static_cast<size_t>(std::ranges::mismatch(found, expected).in1 - found.begin());
  size_t same_end = 0;
  while (first + same_end < std::min(found.size(), expected.size()) &&
         found[found.size() - 1 - same_end] == expected[expected.size() - 1 - same_end]) {
    ++same_end;
  }
  return absl::StrCat("found ", Excerpt(found, first, same_end), ", expected ",
                      Excerpt(expected, first, same_end));
}

std::string ShowDifference(const std::vector<std::string>& found,
                           const std::vector<std::string>& expected) {
  std::string counts = absl::StrCat("found ", found.size(), " rows, expected ", expected.size());
  const std::vector<std::string> extra = RowsOnlyIn(found, expected);
  const std::vector<std::string> missing = RowsOnlyIn(expected, found);
  if (extra.size() == 1 && missing.size() == 1)
    return absl::StrCat(counts, "; one differs: ", ShowDifference(extra.front(), missing.front()));
  if (!extra.empty() || !missing.empty())
    return counts + ListRows("unexpected", extra) + ListRows("missing", missing);
  const auto [left, right] = std::ranges::mismatch(found, expected);
  if (left == found.end()) return counts;
  return absl::StrCat(counts, "; the order differs at row ", left - found.begin() + 1, ": ",
                      ShowDifference(*left, *right));
}

}  // namespace lockstep::sim
