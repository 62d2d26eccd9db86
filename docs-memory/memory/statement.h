// The English rules that guess whether two texts contradict each other. They prefer a miss to a
// wrong guess.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_STATEMENT_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_STATEMENT_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {

// The reason of a contradiction between two texts that cannot both be true.
inline constexpr std::string_view kNegates = "one negates the other";

class Statement final {
 public:
  explicit Statement(std::string_view text);

  // A contradiction, a similarity or nothing. Symmetric.
  std::optional<Relation> Compare(const Statement& other) const;
  // Lists of words. A text that contradicts this one has all the words of one list.
  std::vector<std::string> Probes() const;

 private:
  // "Ann | lives in | Oslo": words before `subject_end`, the property, words from `value_begin`.
  struct Claim final {
    std::string_view property;
    size_t subject_end = 0;
    size_t value_begin = 0;
  };

  std::optional<Claim> FindClaim() const;
  bool HasOtherValue(const Statement& other) const;
  // Where the texts differ, if that is in one number and nothing else.
  std::optional<size_t> FindOtherNumber(const Statement& other) const;
  bool IsQuantityAt(size_t at) const;

  std::vector<std::string> words_;  // without fillers and negations
  std::vector<std::string> stems_;  // of each of them
  bool is_negated_ = false;
  bool is_assertion_ = true;  // not a question, a guess or one of several
  std::optional<Claim> claim_;
};

// Whether the text itself says that something has changed: "now", "moved", "no longer".
bool StatesChange(std::string_view text);
// Whether the rules take the word for the name of a property, as "live" in "lives in".
bool IsPropertyWord(std::string_view word);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_STATEMENT_H_
