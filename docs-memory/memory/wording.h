// What the words of a text show without a language model: keywords, repeats, contradictions.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_WORDING_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_WORDING_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/query/word_form.h"

namespace lockstep::docs::memory {

inline constexpr WordForm kWordForm{.is_stemmed = true, .is_folded = true};

// Each entry of `list` stands between bars: "|a|an|".
bool IsListed(std::string_view list, std::string_view word);
bool IsStopWord(std::string_view word);
bool HasQuestionMark(std::string_view text);

// The different words of a text in lower case, in their order, without English stop words unless it
// has no others. Of more than `max`, the longest.
std::vector<std::string> Keywords(std::string_view text, size_t max);

// Names such as "c++" and "f#", in lower case. The tokenizer keeps only their letter.
std::vector<std::string> SymbolWords(std::string_view text);

// Equal for texts that repeat each other. It keeps symbols and the order of words, because recall
// hides repeats: "C++" is not "C#".
std::string RepeatSignature(std::string_view text);

// Both point to constants.
struct Relation final {
  std::string_view type;
  std::string_view reason;
};
// Symmetric. docs/agent-memory.md lists the rules.
std::optional<Relation> CompareWording(std::string_view a, std::string_view b);

// Both count the code points of UTF-8.
int64_t CountChars(std::string_view text);
std::string_view FirstChars(std::string_view text, int64_t count);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_WORDING_H_
