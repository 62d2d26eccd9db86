#include "docs-memory/memory/question.h"

#include <algorithm>
#include <map>

#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {
namespace {

constexpr std::string_view kRecallWords =
    "|describe|know|known|learned|learnt|memories|recall|remember|remembered|summarise|summarize|"
    "tell|told|";
constexpr std::string_view kOverviewWords =
    "|all|already|anything|can|everything|facts|far|important|info|information|list|most|myself"
    "|please|saved|show|stored|things|user|";

// Forms with a second common meaning, such as "left" and "bit", are omitted.
constexpr std::string_view kIrregularWords[] = {"become became",
                                                "begin began begun",
                                                "break broke broken",
                                                "bring brought",
                                                "build built",
                                                "buy bought",
                                                "catch caught",
                                                "child children",
                                                "choose chose chosen",
                                                "come came",
                                                "draw drew drawn",
                                                "drink drank",
                                                "drive drove driven",
                                                "eat ate eaten",
                                                "feel felt",
                                                "find found",
                                                "fly flew flown",
                                                "forget forgot forgotten",
                                                "get got gotten",
                                                "give gave given",
                                                "go goes went gone",
                                                "grow grew grown",
                                                "hear heard",
                                                "hold held",
                                                "keep kept",
                                                "lose lost",
                                                "make made",
                                                "man men",
                                                "meet met",
                                                "pay paid",
                                                "ride rode ridden",
                                                "run ran",
                                                "say said",
                                                "see saw seen",
                                                "sell sold",
                                                "send sent",
                                                "sing sang sung",
                                                "sleep slept",
                                                "speak spoke spoken",
                                                "spend spent",
                                                "steal stole stolen",
                                                "swim swam",
                                                "take took taken",
                                                "teach taught",
                                                "tell told",
                                                "think thought",
                                                "throw threw thrown",
                                                "wear wore worn",
                                                "win won",
                                                "woman women",
                                                "write wrote written"};

bool HasWordPair(const std::vector<std::string>& words, std::string_view first,
                 std::string_view second) {
  return std::ranges::adjacent_find(words, [&](const std::string& a, const std::string& b) {
           return a == first && b == second;
         }) != words.end();
}

bool AsksForOverview(const std::vector<std::string>& words, std::string_view user) {
  const std::vector<std::string> name = WordsOf(user);
  bool asks = HasWordPair(words, "about", "me") || HasWordPair(words, "about", "myself") ||
              HasWordPair(words, "who", "am");
  bool is_personal = false;
  for (const std::string& word : words) {
    is_personal = is_personal || IsListed("|about|am|me|my|you|", word);
    if (IsListed(kRecallWords, word)) {
      asks = true;
    } else if (!IsStopWord(word) && !IsListed(kOverviewWords, word) &&
               std::ranges::count(name, word) == 0) {
      return false;
    }
  }
  return asks && is_personal;
}

// Empty for a regular word.
std::string_view IrregularForms(std::string_view word) {
  static const auto& by_stem = *[] {
    auto* const all = new std::map<std::string, std::string_view>();
    for (const std::string_view forms : kIrregularWords) {
      for (const std::string& stem : WordsOf(forms, kWordForm)) all->emplace(stem, forms);
    }
    return all;
  }();
  const auto found = by_stem.find(kWordForm.Of(word));
  return found == by_stem.end() ? std::string_view() : found->second;
}

}  // namespace

Question ReadQuestion(std::string_view query, std::string_view user, int64_t now_ms) {
  const std::vector<std::string> words = WordsOf(query);
  if (AsksForOverview(words, user)) return {.asks_for_overview = true};
  Question question{Keywords(query, kSearchWordsMax), FindPeriods(query, now_ms)};
  question.asks_when = (!words.empty() && words[0] == "when") || HasWordPair(words, "how", "long");
  // "Do you know" and "tell me" are not the topic.
  std::erase_if(question.keywords, [&](const std::string& word) {
    return IsListed(kRecallWords, word) &&
           (HasWordPair(words, "you", word) || HasWordPair(words, word, "me"));
  });
  return question;
}

KeywordMatcher::KeywordMatcher(const std::vector<std::string>& keywords, const WordForm& form)
    : form_(form) {
  for (const std::string& word : keywords) {
    stems_.emplace_back(word, TermsOfKeyword(word, form));
    for (const std::string& stem : stems_.back().second) initials_.push_back(stem[0]);
  }
}

std::vector<std::string> KeywordMatcher::FindIn(std::string_view text) const {
  // Stemming is the main cost of a result, and an English stem keeps its first letter.
  std::string possible;
  ForEachWord(text, [&](std::string_view word) {
    if (form_ != kWordForm || static_cast<uint8_t>(word[0]) >= 0x80 ||
        initials_.find(word[0]) != std::string::npos)
      possible.append(word).push_back(' ');
  });
  const std::vector<std::string> present = WordsOf(possible, form_);
  std::vector<std::string> found;
  for (const auto& [keyword, stems] : stems_) {
    if (std::ranges::find_first_of(present, stems) != present.end()) found.push_back(keyword);
  }
  return found;
}

std::vector<std::string> TermsOfKeyword(std::string_view keyword, const WordForm& form) {
  const std::string_view irregular = form == kWordForm ? IrregularForms(keyword) : "";
  if (!irregular.empty()) return WordsOf(irregular, form);
  // The parts of a compound are keywords of their own, and must not count as the whole.
  if (WordsOf(keyword).size() > 1) return {form.Of(keyword)};
  return WordsOf(keyword, form);
}

}  // namespace lockstep::docs::memory
