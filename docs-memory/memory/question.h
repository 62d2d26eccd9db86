// What the query of a recall asks for.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_QUESTION_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_QUESTION_H_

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
};

// `user` is the user of the scope, or empty.
Question ReadQuestion(std::string_view query, std::string_view user, int64_t now_ms);

class KeywordMatcher final {
 public:
  KeywordMatcher(const std::vector<std::string>& keywords, const WordForm& form);
  // Those of the keywords that the text has in any form, in their order.
  std::vector<std::string> FindIn(std::string_view text) const;

 private:
  std::vector<std::pair<std::string, std::vector<std::string>>> stems_;  // of each keyword
  std::string initials_;                                                 // of all stems
  WordForm form_;
};

// The terms that count as this keyword: its stems, and irregular English forms that a stemmer
// cannot relate, such as "bought" for "buys".
std::vector<std::string> TermsOfKeyword(std::string_view keyword, const WordForm& form);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_QUESTION_H_
