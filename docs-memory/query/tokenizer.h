// Splits text into tokens.
//
// A unit is a word, a part of an identifier, or one character of a script without spaces. A token
// covers one or more units in a row, so tokens overlap: API_KEY has "apikey", "api" and "key".
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_TOKENIZER_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_TOKENIZER_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "docs-memory/query/word_form.h"

namespace lockstep::docs {

struct TextToken final {
  std::string word = {};  // normalized and case-folded; never empty
  size_t begin = 0;       // bytes of the text
  size_t end = 0;
  size_t first_unit = 0;
  size_t units = 1;
  bool is_unspaced = false;
  bool is_indexed = true;   // false: it serves only to match phrases
  bool is_searched = true;  // a search with this text looks for it

  // Whether it is one of the tokens that spell a phrase.
  bool is_phrase_step() const { return is_unspaced ? units == 1 : is_searched; }
};

// Visits the tokens in the order of their first units. Takes any bytes. A word whose stem depends
// on accents that `form` folds is visited twice, with both stems.
void ForEachToken(std::string_view text, const WordForm& form,
                  absl::FunctionRef<void(const TextToken&)> visit);
std::vector<TextToken> TokensOf(std::string_view text, const WordForm& form);

// The number of units that the phrase covers if it starts with the first token; otherwise 0.
size_t UnitsOfPhrase(std::span<const TextToken> tokens, std::span<const std::string> phrase);

// Identifies these rules and the libraries' data. An index with another version must be rebuilt.
// Never 0.
uint32_t AnalyzerVersion();

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_TOKENIZER_H_
