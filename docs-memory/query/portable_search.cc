#include "docs-memory/query/portable_search.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/query/unicode.h"

namespace lockstep::docs {
namespace {

struct Range final {
  uint32_t first;
  uint32_t last;
};

// What stands between words beyond ASCII: spaces, punctuation, symbols, arrows, box drawing,
// private use, specials.
constexpr Range kBetween[] = {
    {0x80, 0xA9},       {0xAB, 0xB4},       {0xB6, 0xB9},     {0xBB, 0xBF},     {0xD7, 0xD7},
    {0xF7, 0xF7},       {0x37E, 0x37E},     {0x387, 0x387},   {0x55A, 0x55F},   {0x589, 0x58A},
    {0x5BE, 0x5BE},     {0x60C, 0x60D},     {0x61B, 0x61F},   {0x66A, 0x66D},   {0x6D4, 0x6D4},
    {0x964, 0x965},     {0x2000, 0x206F},   {0x20A0, 0x20CF}, {0x2100, 0x2BFF}, {0x2E00, 0x2E7F},
    {0x3000, 0x3004},   {0x3008, 0x3020},   {0x3030, 0x3030}, {0x303D, 0x303F}, {0x30A0, 0x30A0},
    {0x30FB, 0x30FB},   {0xD800, 0xF8FF},   {0xFD3E, 0xFD3F}, {0xFE10, 0xFE1F}, {0xFE30, 0xFE6F},
    {0xFF01, 0xFF0F},   {0xFF1A, 0xFF20},   {0xFF3B, 0xFF40}, {0xFF5B, 0xFF65}, {0xFFE0, 0xFFFF},
    {0x1F000, 0x1FAFF}, {0xE0000, 0x10FFFF}};
// Scripts that are written without spaces.
constexpr Range kAlone[] = {{0x0E00, 0x0E7F}, {0x3005, 0x3007},  {0x3021, 0x303C},
                            {0x3040, 0x30FF}, {0x3400, 0x4DBF},  {0x4E00, 0x9FFF},
                            {0xF900, 0xFAFF}, {0x20000, 0x3FFFF}};

template <size_t kCount>
bool In(const Range (&ranges)[kCount], uint32_t point) {
  return std::any_of(std::begin(ranges), std::end(ranges),
                     [&](const Range& r) { return point >= r.first && point <= r.last; });
}

bool IsBetween(uint32_t point) {
  if (point >= 0x80) return In(kBetween, point);
  return !((point >= 'a' && point <= 'z') || (point >= 'A' && point <= 'Z') ||
           (point >= '0' && point <= '9') || point == '_');
}

uint32_t Lower(uint32_t point) {
  if (point >= 'A' && point <= 'Z') return point + 0x20;
  if (point < 0xC0) return point;
  if (point <= 0xDE && point != 0xD7) return point + 0x20;
  const bool pairs = (point >= 0x100 && point <= 0x137 && point != 0x130) ||
                     (point >= 0x14A && point <= 0x177) || (point >= 0x460 && point <= 0x481) ||
                     (point >= 0x48A && point <= 0x4BF) || (point >= 0x4D0 && point <= 0x52F) ||
                     (point >= 0x1E00 && point <= 0x1E95) || (point >= 0x1EA0 && point <= 0x1EFF);
  if (pairs) return point | 1;
  const bool odd_pairs = (point >= 0x139 && point <= 0x148) || (point >= 0x179 && point <= 0x17E);
  if (odd_pairs) return point + (point & 1);
  if (point >= 0x391 && point <= 0x3A9) return point + 0x20;
  if (point >= 0x410 && point <= 0x42F) return point + 0x20;
  if (point >= 0x400 && point <= 0x40F) return point + 0x50;
  return point;
}

// Replaces each word by a number, and equal words by the same one.
std::string WithNumberedWords(std::string_view text) {
  constexpr size_t kLastStartInWord = 60;
  std::map<std::vector<uint32_t>, size_t> numbers;
  std::vector<uint32_t> word;
  size_t word_bytes = 0;
  std::string numbered;
  const auto finish = [&] {
    if (word.empty()) return;
    numbered += "," + std::to_string(numbers.emplace(word, numbers.size()).first->second);
    word.clear();
    word_bytes = 0;
  };
  for (size_t at = 0; at < text.size();) {
    const size_t begin = at;
    const auto point = static_cast<uint32_t>(NextCodePoint(text, at));
    if (IsBetween(point)) {
      finish();
      numbered += point < 0x80 ? static_cast<char>(point) : ',';
      continue;
    }
    const bool is_alone = In(kAlone, point);
    if (is_alone) finish();
    if (word_bytes <= kLastStartInWord) word.push_back(Lower(point));
    word_bytes += at - begin;
    if (is_alone) finish();
  }
  finish();
  return numbered;
}

}  // namespace

absl::StatusOr<TextSearch> ParsePortableSearch(ValueRef operand) {
  const bool has_one_field = operand.is(Type::kDocument) && CountElements(operand) == 1;
  const auto search = has_one_field ? FindField(operand, "$search") : std::nullopt;
  if (!search || !search->is(Type::kString))
    return Error(ErrorCode::kQuery, "$text", ToText(operand), "needs {$search: a string}");
  return TextSearch::Parse(Document{{"$search", WithNumberedWords(search->string())}}.ref());
}

}  // namespace lockstep::docs
