// Words of texts, and what a search asks of them.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_TEXT_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_TEXT_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/path.h"
#include "docs-memory/query/word_form.h"

namespace lockstep::docs {

inline constexpr size_t kWordBytesMax = 64;    // what is longer is cut
inline constexpr size_t kSearchWordsMax = 64;  // of one search

// Calls `visit` with the words that an index holds of a text, in order, in NFKC and case-folded. An
// identifier gives itself and its parts, and a script without spaces gives pairs of characters
// (tokenizer.h). There are no stop words. (Stems and accents: word_form.h.)
void ForEachWord(std::string_view text, absl::FunctionRef<void(std::string_view)> visit);
// The same, with the range of bytes [begin, end) that each word has in the text. They may overlap.
void ForEachWordAt(std::string_view text,
                   absl::FunctionRef<void(std::string_view word, size_t begin, size_t end)> visit);
std::vector<std::string> WordsOf(std::string_view text, const WordForm& form = {});
bool StartsWithAny(std::string_view word, const std::vector<std::string>& prefixes);

// Visits the strings that a text index over these paths covers, those in arrays too. A path that
// ends with `$**` covers every string below it.
using TextVisitor = absl::FunctionRef<void(const Path& path, std::string_view text)>;
void ForEachText(std::string_view document, const std::vector<Path>& paths, TextVisitor visit);

// The operand of $text: {$search: "words pre* \"a phrase\" -not -these"}. A document matches if it
// has one of the words or prefixes, every phrase (in one string), and nothing that is excluded.
struct TextSearch final {
  std::vector<std::string> words;                 // also those of phrases; sorted, each once
  std::vector<std::vector<std::string>> phrases;  // words in a row
  std::vector<std::string> excluded;              // sorted
  std::vector<std::string> loose_words;  // those of `words` that stand outside phrases; sorted
  std::vector<std::string> prefixes;     // sorted
  std::vector<std::string> excluded_prefixes;
  std::vector<std::vector<std::string>> excluded_phrases;
  WordForm form;  // of all of these
  // $language and $diacriticSensitive. The index must agree with them.
  std::optional<std::string> language = {};
  std::optional<bool> keeps_accents = {};

  // E_QUERY.
  static absl::StatusOr<TextSearch> Parse(ValueRef operand);
  // The same search through an index whose words have that form.
  TextSearch In(const WordForm& form) const;
  // By the strings that the paths reach, those in arrays too.
  bool Matches(std::string_view document, const std::vector<Path>& paths) const;
  // Whether the search asks for this word by itself or by a prefix. The word has `form`.
  bool IsHitOutsidePhrases(std::string_view word) const;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_TEXT_H_
