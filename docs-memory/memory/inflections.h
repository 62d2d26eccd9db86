// A guess at inflection for texts in other languages that meet the English stemmer.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_INFLECTIONS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_INFLECTIONS_H_

#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/query/word_form.h"

namespace lockstep::docs::memory {

// A text with one of these is taken for English, where "corner" is not a form of "corn".
inline constexpr std::string_view kEnglishMarkers =
    "and are at for from has have is it my of on that the this to with you";

bool LooksEnglish(std::string_view text);

// The terms of the keyword with the plural, case and article endings of German, Dutch and the
// Scandinavian languages: "kinder" for "Kind". Empty if the index has a language of its own.
std::vector<std::string> InflectedTerms(std::string_view keyword, const WordForm& form);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_INFLECTIONS_H_
