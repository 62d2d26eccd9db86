#include "docs-memory/memory/question.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "docs-memory/memory/inflections.h"
#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"
#include "docs-memory/query/tokenizer.h"
#include "framework/base/computed_once.h"

namespace lockstep::docs::memory {
namespace {

constexpr std::string_view kRecallWords =
    "|describe|know|known|learned|learnt|memories|recall|remember|remembered|summarise|summarize|"
    "tell|told|";
constexpr std::string_view kOverviewWords =
    "|all|already|anything|can|everything|facts|far|important|info|information|list|most|myself"
    "|please|saved|show|stored|things|user|";
// Common in questions and rare in conversations, so BM25 would take them for the topic.
constexpr std::string_view kFramingWords =
    "|across|all|also|between|can|conversation|conversations|different|discuss|discussed|discussing"
    "|discussion|during|earlier|ever|know|many|mention|mentioned|much|only|please|previous|recall"
    "|regarding|remember|remind|said|say|some|summarise|summarize|summary|talk|talked|talking|tell"
    "|think|thought|through|throughout|up|us|will|";
// "I" is a word of other languages too, so it counts only beside one of these.
constexpr std::string_view kEnglishQuestionWords =
    "|am|can|could|did|do|have|how|should|was|what|when|where|which|who|why|would|";
constexpr std::string_view kAdviceWords =
    "|advised|explained|gave|listed|mentioned|provided|recommended|said|suggested|told|wrote|";

// As they are in a stem: "y" has become "i".
constexpr std::string_view kDerivingEndings[] = {"",    "al", "an",  "er", "i",
                                                 "ian", "ic", "ist", "or"};
// Shorter roots relate words by chance: "corn" and "corner".
constexpr size_t kRootLettersMin = 5;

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

bool AsksAboutSelf(const std::vector<std::string>& words) {
  const auto has = [&](std::string_view list) {
    return std::ranges::any_of(words,
                               [&](const std::string& word) { return IsListed(list, word); });
  };
  const auto asks_for_advice = [](const std::string& a, const std::string& b) {
    return (a == "did" && b == "you") || (a == "you" && IsListed(kAdviceWords, b));
  };
  return (has("|my|myself|") || (has("|i|") && has(kEnglishQuestionWords))) &&
         std::ranges::adjacent_find(words, asks_for_advice) == words.end();
}

// Puts "c++" in the place of "c", unless the query also has that letter alone.
void KeepSymbols(std::string_view query, const std::vector<std::string>& words,
                 std::vector<std::string>& keywords) {
  const std::vector<std::string> symbols = SymbolWords(query);
  for (const std::string& symbol : std::set(symbols.begin(), symbols.end())) {
    const std::string letter = symbol.substr(0, 1);
    const auto has_letter = [&](const std::string& other) { return other.starts_with(letter); };
    if (std::ranges::count(words, letter) == std::ranges::count_if(symbols, has_letter))
      std::erase(keywords, letter);
    keywords.push_back(symbol);
  }
}

std::set<std::string> MinorWords(std::string_view query, const std::vector<std::string>& words) {
  std::set<std::string> minor;
  std::ranges::copy_if(words, std::inserter(minor, minor.end()),
                       [](const std::string& word) { return IsListed(kFramingWords, word); });
  for (const char* word : {"kind", "kinds", "type", "types"}) {
    if (HasWordPair(words, word, "of")) minor.insert(word);
  }
  for (const char* word : {"big", "far", "fast", "high", "large", "long", "often"}) {
    if (HasWordPair(words, "how", word)) minor.insert(word);
  }
  // Pairs of characters keep the order that tells one word from another.
  ForEachToken(query, {}, [&](const TextToken& token) {
    if (token.is_unspaced && !token.is_searched) minor.insert(token.word);
  });
  return minor;
}

// Empty for a regular word.
std::string_view IrregularForms(std::string_view word) {
  const auto& by_stem = base::ComputedOnce([] {
    std::map<std::string, std::string_view> all;
    for (const std::string_view forms : kIrregularWords) {
      for (const std::string& stem : WordsOf(forms, kWordForm)) all.emplace(stem, forms);
    }
    return all;
  });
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
  KeepSymbols(query, words, question.keywords);
  question.asks_about_self = AsksAboutSelf(words);
  question.minor_keywords = MinorWords(query, words);
  return question;
}

KeywordMatcher::KeywordMatcher(const std::vector<std::string>& keywords, const WordForm& form)
    : form_(form) {
  for (const std::string& word : keywords) {
    keywords_.push_back({word, TermsOfKeyword(word, form)});
    for (const std::string& stem : keywords_.back().stems) initials_.push_back(stem[0]);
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
  std::vector<std::string> present = WordsOf(possible, form_);
  std::ranges::move(SymbolWords(text), std::back_inserter(present));
  const auto has_any = [&](const std::vector<std::string>& terms) {
    return std::ranges::find_first_of(present, terms) != present.end();
  };
  std::vector<std::string> found;
  for (const Keyword& keyword : keywords_) {
    if (has_any(keyword.stems)) found.push_back(keyword.word);
  }
  if (!found.empty() || present.empty()) return found;
  const bool is_foreign = !LooksEnglish(text);
  for (const Keyword& keyword : keywords_) {
    if (has_any(DerivedTerms(keyword.word, form_)) ||
        (is_foreign && has_any(InflectedTerms(keyword.word, form_))))
      found.push_back(keyword.word);
  }
  return found;
}

std::vector<std::string> TermsOfKeyword(std::string_view keyword, const WordForm& form) {
  if (std::vector<std::string> symbols = SymbolWords(keyword); !symbols.empty()) return symbols;
  const std::string_view irregular = form == kWordForm ? IrregularForms(keyword) : "";
  if (!irregular.empty()) return WordsOf(irregular, form);
  // The parts of a compound are keywords of their own, and must not count as the whole.
  if (WordsOf(keyword).size() > 1) return {form.Of(keyword)};
  return WordsOf(keyword, form);
}

std::vector<std::string> DerivedTerms(std::string_view keyword, const WordForm& form) {
  std::vector<std::string> terms;
  if (form != kWordForm || keyword.size() < kRootLettersMin) return terms;
  const std::string stem = form.Of(keyword);
  for (const std::string_view own : kDerivingEndings) {
    if (!stem.ends_with(own) || stem.size() < own.size() + kRootLettersMin) continue;
    for (const std::string_view other : kDerivingEndings) {
      std::string term = stem.substr(0, stem.size() - own.size()).append(other);
      if (term != stem && std::ranges::count(terms, term) == 0) terms.push_back(std::move(term));
    }
  }
  return terms;
}

}  // namespace lockstep::docs::memory
