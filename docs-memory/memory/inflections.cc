#include "docs-memory/memory/inflections.h"

#include <algorithm>

#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {
namespace {

constexpr std::string_view kInflectingEndings[] = {"ar",   "arna", "em",   "en", "ene", "er",
                                                   "eren", "ern",  "erna", "et", "n"};
constexpr size_t kInflectedLettersMin = 4;

}  // namespace

bool LooksEnglish(std::string_view text) {
  const std::vector<std::string> words = WordsOf(text);
  return std::ranges::find_first_of(words, WordsOf(kEnglishMarkers)) != words.end();
}

std::vector<std::string> InflectedTerms(std::string_view keyword, const WordForm& form) {
  std::vector<std::string> terms;
  if (form != kWordForm || keyword.size() < kInflectedLettersMin) return terms;
  for (const std::string_view ending : kInflectingEndings) {
    std::string term = form.Of(std::string(keyword).append(ending));
    if (std::ranges::count(terms, term) == 0) terms.push_back(std::move(term));
  }
  return terms;
}

}  // namespace lockstep::docs::memory
