// What text search needs of Unicode, from utf8proc.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_UNICODE_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_UNICODE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace lockstep::docs {

enum class CharClass : uint8_t {
  kSeparator,
  kUnderscore,
  kInvisible,  // a soft hyphen, a joiner or a variation selector
  kMark,       // belongs to the character before it
  kUpper,
  kLower,
  kDigit,
  kCaseless,
  // From here on, spaces do not show where a word ends.
  kHan,
  kHangul,
  kSyllabic,  // kana, Thai, Lao, Khmer and Myanmar
};
inline bool IsUnspaced(CharClass kind) { return kind >= CharClass::kHan; }
CharClass ClassOfChar(int32_t point);

// Returns the code point at `at` and advances it. A byte that is not UTF-8 is U+FFFD.
// REQUIRES: at < text.size().
int32_t NextCodePoint(std::string_view text, size_t& at);

// NFKC with full case folding, without invisible characters.
std::string FoldCase(std::string_view word);
// Removes the accents of Latin and Greek, and the vowel points of Hebrew and Arabic. Marks that
// nobody leaves out, as in Devanagari and kana, stay. REQUIRES: FoldCase has made `word`.
std::string FoldAccents(std::string_view word);

std::string_view UnicodeVersion();

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_UNICODE_H_
