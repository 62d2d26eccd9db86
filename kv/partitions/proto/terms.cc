#include "kv/partitions/proto/terms.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {

std::string MakeId(Stamp stamp, uint64_t random) {
  return base::BigEndian64(static_cast<uint64_t>(stamp)) + base::BigEndian64(random);
}

Stamp StampOfId(std::string_view id) {
  CHECK_EQ(id.size(), kIdBytes);
  return static_cast<Stamp>(base::ReadBigEndian(id.substr(0, sizeof(Stamp))));
}

Span Span::Of(const v1::KeyRange& range) { return {range.begin(), range.end()}; }

void Span::CopyTo(v1::KeyRange& range) const {
  range.set_begin(begin);
  range.set_end(end);
}

bool Span::Covers(const Span& other) const {
  return other.begin >= begin && (end.empty() || (!other.end.empty() && other.end <= end));
}

Span Span::Intersection(const Span& other) const {
  const bool ends_first = !end.empty() && other.EndsAfter(end);
  return {std::max(begin, other.begin), ends_first ? end : other.end};
}

std::string Shown(std::string_view key) {
  constexpr size_t kShownBytes = 64;
  const std::string head(key.substr(0, kShownBytes));
  return absl::StrCat("\"", absl::CHexEscape(head), key.size() > head.size() ? "\"..." : "\"");
}

std::string Shown(const Span& span) {
  return absl::StrCat(span.begin.empty() ? "the first key" : Shown(span.begin), " to ",
                      span.end.empty() ? "the end" : Shown(span.end));
}

std::optional<int64_t> ParseNumber(std::string_view text) {
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error != std::errc() || end != text.end()) return std::nullopt;
  return number;
}

std::optional<std::string> Combine(bool adds, const std::optional<std::string>& current,
                                   std::string_view operand) {
  std::optional<int64_t> number = ParseNumber(operand);
  if (number && current) {
    const std::optional<int64_t> old = ParseNumber(*current);
    if (!old || (adds && __builtin_add_overflow(*old, *number, &*number))) return std::nullopt;
    if (!adds) number = std::max(*old, *number);
  }
  if (!number) return std::nullopt;
  return absl::StrCat(*number);
}

}  // namespace lockstep::ranges
