#include "docs-memory/query/unicode.h"

#include <utf8proc.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

struct UnspacedBlock final {
  int32_t first;
  int32_t last;
  CharClass kind;
};

// utf8proc has no script property, so these are Unicode's blocks.
constexpr UnspacedBlock kUnspacedBlocks[] = {
    {0x0E00, 0x0EFF, CharClass::kSyllabic}, {0x1000, 0x109F, CharClass::kSyllabic},
    {0x1100, 0x11FF, CharClass::kHangul},   {0x1780, 0x17FF, CharClass::kSyllabic},
    {0x3005, 0x303C, CharClass::kHan},      {0x3040, 0x312F, CharClass::kSyllabic},
    {0x31F0, 0x31FF, CharClass::kSyllabic}, {0x3400, 0x9FFF, CharClass::kHan},
    {0xAC00, 0xD7A3, CharClass::kHangul},   {0xF900, 0xFAFF, CharClass::kHan},
    {0xFF66, 0xFF9D, CharClass::kSyllabic}, {0x20000, 0x3FFFF, CharClass::kHan}};

CharClass ClassOfCaselessLetter(int32_t point) {
  for (const UnspacedBlock& block : kUnspacedBlocks) {
    if (point >= block.first && point <= block.last) return block.kind;
  }
  return CharClass::kCaseless;
}

bool ContinuesCharacter(int32_t point, const utf8proc_property_t& property) {
  // NFKC splits the Thai and Lao vowel AM into a mark and one of these letters.
  if (point == 0x0E32 || point == 0x0EB2) return true;
  const int kind = property.boundclass;
  return kind == UTF8PROC_BOUNDCLASS_EXTEND || kind == UTF8PROC_BOUNDCLASS_SPACINGMARK ||
         kind == UTF8PROC_BOUNDCLASS_V || kind == UTF8PROC_BOUNDCLASS_T;
}

bool IsAsciiWord(std::string_view word) { return std::ranges::all_of(word, absl::ascii_isascii); }

// Bytes that are not UTF-8 stay as they are.
std::string MapUnicode(std::string_view text, int options) {
  utf8proc_uint8_t* mapped = nullptr;
  const auto size =
      utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text),
                   &mapped, static_cast<utf8proc_option_t>(options | UTF8PROC_STABLE));
  const std::unique_ptr<void, void (*)(void*)> owner(mapped, std::free);
  CHECK(size != UTF8PROC_ERROR_NOMEM);
  if (size < 0) return std::string(text);
  return {reinterpret_cast<const char*>(mapped), static_cast<size_t>(size)};
}

bool IsOptionalMark(int32_t base, int32_t point) {
  const bool is_cyrillic = base >= 0x400 && base <= 0x52F;
  if (is_cyrillic) return point == 0x301 || (base == U'е' && point == 0x308);
  if (point == 0x640) return true;  // the tatweel only stretches an Arabic word
  return point < 0x700 && utf8proc_category(point) == UTF8PROC_CATEGORY_MN;
}

// Latin letters that Unicode does not decompose.
constexpr std::pair<int32_t, std::string_view> kPlainSpellings[] = {
    {U'æ', "ae"}, {U'ð', "d"}, {U'ø', "o"}, {U'þ', "th"}, {U'đ', "d"},  {U'ħ', "h"},
    {U'ı', "i"},  {U'ĸ', "k"}, {U'ł', "l"}, {U'ŋ', "n"},  {U'œ', "oe"}, {U'ŧ', "t"}};

}  // namespace

CharClass ClassOfChar(int32_t point) {
  if (point >= 'a' && point <= 'z') return CharClass::kLower;
  if (point == ' ' || point == 0x200B) return CharClass::kSeparator;
  // Text from PDF files has Kangxi radicals in place of ideographs.
  if (point >= 0x2F00 && point <= 0x2FD5) return CharClass::kHan;
  const utf8proc_property_t& property = *utf8proc_get_property(point);
  if (property.ignorable) return CharClass::kInvisible;
  switch (property.category) {
    case UTF8PROC_CATEGORY_LU:
    case UTF8PROC_CATEGORY_LT:
      return CharClass::kUpper;
    case UTF8PROC_CATEGORY_LL:
      return CharClass::kLower;
    case UTF8PROC_CATEGORY_ND:
    case UTF8PROC_CATEGORY_NO:
      return CharClass::kDigit;
    case UTF8PROC_CATEGORY_MN:
    case UTF8PROC_CATEGORY_MC:
      return CharClass::kMark;
    case UTF8PROC_CATEGORY_PC:
      return CharClass::kUnderscore;
    case UTF8PROC_CATEGORY_LM:
    case UTF8PROC_CATEGORY_LO:
    case UTF8PROC_CATEGORY_NL:
      return ContinuesCharacter(point, property) ? CharClass::kMark : ClassOfCaselessLetter(point);
    default:
      return CharClass::kSeparator;
  }
}

int32_t NextCodePoint(std::string_view text, size_t& at) {
  const auto* const bytes = reinterpret_cast<const utf8proc_uint8_t*>(text.data()) + at;
  int32_t point = *bytes;
  const auto size = point < 0x80 ? 1 : utf8proc_iterate(bytes, std::ssize(text.substr(at)), &point);
  at += size > 0 ? static_cast<size_t>(size) : 1;
  return size > 0 ? point : 0xFFFD;
}

std::string FoldCase(std::string_view word) {
  if (IsAsciiWord(word)) return absl::AsciiStrToLower({word.data(), word.size()});
  const std::string folded =
      MapUnicode(word, UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE);
  // Unicode folds the Turkish İ to an i with a second dot, which nobody types.
  return absl::StrReplaceAll(folded, {{"i\u0307", "i"}});
}

std::string FoldAccents(std::string_view word) {
  if (IsAsciiWord(word)) return std::string(word);
  const std::string decomposed = MapUnicode(word, UTF8PROC_DECOMPOSE);
  std::string folded;
  int32_t base = 0;
  for (size_t at = 0; at < decomposed.size();) {
    const size_t begin = at;
    const int32_t point = NextCodePoint(decomposed, at);
    if (IsOptionalMark(base, point)) continue;
    base = point;
    std::string_view spelling = std::string_view(decomposed).substr(begin, at - begin);
    for (const auto& [letter, plain] : kPlainSpellings) {
      if (letter == point) spelling = plain;
    }
    folded += spelling;
  }
  return MapUnicode(folded, UTF8PROC_COMPOSE);
}

std::string_view UnicodeVersion() { return utf8proc_unicode_version(); }

}  // namespace lockstep::docs
