// Which words count as the same one in an index of words, and in searches through it.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_WORD_FORM_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_WORD_FORM_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace lockstep::docs {

class Stemmer;

// The names that WordForm::SetLanguage takes, between bars.
inline constexpr char kTextLanguages[] =
    "none|english|arabic|armenian|basque|catalan|danish|dutch|finnish|french|german|greek|hindi|"
    "hungarian|indonesian|irish|italian|lithuanian|nepali|norwegian|portuguese|romanian|russian|"
    "serbian|spanish|swedish|tamil|turkish|yiddish";

// By default words are themselves.
struct WordForm final {
  bool is_stemmed = false;  // words by their stems (stem.h)
  bool is_folded = false;   // letters without their accents: "Zürich" is "zurich"
  uint8_t language = 0;     // of the stems; 0 is English, and SetLanguage sets the others

  // Also sets `is_stemmed`. Returns false for an unknown name. Words in a script that the language
  // does not use are stemmed by that script's main language, such as Russian for Cyrillic.
  bool SetLanguage(std::string_view name);
  std::string_view language_name() const;

  bool is_plain() const { return !is_stemmed && !is_folded; }
  bool operator==(const WordForm&) const = default;

  // REQUIRES: `word` is one that ForEachWord (text.h) gives. Empty: it was marks alone.
  std::string Of(std::string_view word) const;
  // Of(word), and the form of the word as typed without accents; empty unless that one differs.
  std::array<std::string, 2> BothOf(std::string_view word, Stemmer& stemmer) const;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_WORD_FORM_H_
