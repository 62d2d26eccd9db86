// What the query of a recall asks for.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_QUESTION_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_QUESTION_H_

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/periods.h"
#include "docs-memory/query/word_form.h"

namespace lockstep::docs::memory {

struct Question final {
  std::vector<std::string> keywords = {};
  NamedPeriods dates = {};
  bool asks_when = false;
  // It has no topic: "What do you know about me?"
  bool asks_for_overview = false;
  // "Where do I live?", but not "What did you tell me?"
  bool asks_about_self = false;
  // The keywords that say little about the topic: "mention", or one character of a Chinese word.
  std::set<std::string> minor_keywords = {};
};

// `user` is the user of the scope, or empty.
Question ReadQuestion(std::string_view query, std::string_view user, int64_t now_ms);

class KeywordMatcher final {
 public:
  KeywordMatcher(const std::vector<std::string>& keywords, const WordForm& form);
  // Those of the keywords that the text has in any form, in their order. If there are none,
  // those of which it has a derivation.
  std::vector<std::string> FindIn(std::string_view text) const;

 private:
  struct Keyword final {
    std::string word;
    std::vector<std::string> stems;
  };

  std::vector<Keyword> keywords_;
  std::string initials_;  // of all stems
  WordForm form_;
};

// The terms that count as this keyword: its stems, and irregular English forms that a stemmer
// cannot relate, such as "bought" for "buys".
std::vector<std::string> TermsOfKeyword(std::string_view keyword, const WordForm& form);
// The terms that differ from the keyword's stem by an English ending which the stemmer keeps, such
// as that of "allergic" for "allergies". Most of them are not words.
std::vector<std::string> DerivedTerms(std::string_view keyword, const WordForm& form);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_QUESTION_H_
