// What agent memory reads from the words of a text, against texts whose meaning is known.
#include <array>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "docs-memory/memory/wording.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

struct SpelledWord final {
  const char* one;
  const char* other;
  bool is_same;
};

// The letters lie at both ends of the alphabet, and the symbols next to it.
constexpr auto kSpelledWords = std::to_array<SpelledWord>(
    {{"tea", "Tea", true},       {"az", "AZ", true},    {"za", "Za", true},
     {"e-mail", "E-Mail", true}, {"a@b", "A@B", true},  {"a[b]", "A[B]", true},
     {"{a}", "{A}", true},       {"aA", "aa", false},   {"zZ", "zz", false},
     {"mW", "MW", false},        {"-d", "-D", false},   {"a0", "A0", false},
     {"a9", "A9", false},        {"/a", "/A", false},   {"a_b", "A_B", false},
     {"$a", "$A", false},        {"a=b", "A=B", false}, {"c++", "c#", false},
     {"tea", "tea?", false},     {"a b", "b a", false}, {"tea", "the tea", true},
     {"tea", "a tea", false},    {"a .", "a", false}});

}  // namespace

// Recall hides a repeat, so a wrong verdict either hides a memory or wastes the budget.
void CheckRepeatedTexts(Rig& rig) {
  Trial& trial = rig.trial;
  std::array<std::string, 2> texts;
  bool is_same = true;
  for (size_t left = 1 + trial.Below(2); left > 0; --left) {
    const SpelledWord word = trial.Pick(kSpelledWords);
    is_same = is_same && word.is_same;
    texts[0] += word.one;
    texts[1] += word.other;
    for (std::string& text : texts) {
      if (!text.ends_with('.')) text += trial.Pick(std::array{"", ".", ",", ";", ":", "!", "!."});
      text += trial.Pick(std::array{" ", "  ", "\t", "\r\n"});
      // Keeps two differences from cancelling each other.
      text += "and ";
    }
  }
  trial.Note(texts[0] + "| " + texts[1]);
  trial.Same("verdict on a repeat",
             memory::RepeatSignature(texts[0]) == memory::RepeatSignature(texts[1]), is_same);
}

void CheckWordsOfText(Rig& rig) {
  Trial& trial = rig.trial;
  std::vector<std::string> words;
  std::vector<std::string> keywords;
  std::vector<std::string> stop_words;
  std::set<std::string> seen;
  for (size_t left = 1 + trial.Below(4); left > 0; --left) {
    constexpr std::array kWords = {"a", "The", "your", "Tea", "tea", "bout", "chess"};
    const size_t choice = trial.Below(kWords.size());
    const std::string lower = absl::AsciiStrToLower(words.emplace_back(kWords[choice]));
    if (seen.insert(lower).second) (choice < 3 ? stop_words : keywords).push_back(lower);
  }
  const std::string text = absl::StrJoin(words, " ");
  trial.Note(text);
  trial.Same("keywords", absl::StrJoin(memory::Keywords(text, 4), " "),
             absl::StrJoin(keywords.empty() ? stop_words : keywords, " "));
  if (seen.contains("chess"))
    trial.Same("longest keyword", absl::StrJoin(memory::Keywords(text, 1), " "), "chess");

  const auto [symbol, name] = trial.Pick(std::to_array<std::pair<const char*, const char*>>(
      {{"C++", "c++"}, {"f#", "f#"}, {"f#m", ""}, {"ab++", ""}, {"1++", ""}, {"c+", ""}}));
  trial.Same("names with symbols",
             absl::StrJoin(memory::SymbolWords(trial.OneIn(2) ? symbol : text + " " + symbol), " "),
             name);
}

}  // namespace lockstep::docs::queries
