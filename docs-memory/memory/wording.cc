#include "docs-memory/memory/wording.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {
namespace {

using WordList = std::vector<std::string>;

// Each entry of these lists stands between bars.
constexpr std::string_view kStopWords =
    "|a|about|am|an|and|any|are|as|at|be|been|being|but|by|could|d|did|do|does|for|from|had|has"
    "|have|he|her|him|his|how|i|if|in|into|is|it|its|ll|m|me|my|of|on|or|our|re|s|she|should|so"
    "|t|than|that|the|their|them|then|there|these|they|this|those|to|ve|was|we|were|what|when"
    "|where|which|who|whom|whose|why|with|would|you|your|";
constexpr std::string_view kNegations = "|never|no|not|";
constexpr std::string_view kFillers = "|a|always|an|any|anymore|did|do|does|now|still|the|";
// A subject usually has only one value after these. They are stems.
constexpr std::string_view kSingleValued =
    "|base in|born in|born on|birthday is|live in|marri to|name is|work at|work for|";
constexpr std::string_view kFavorite = "|favorit|favourit|prefer|";

bool IsListed(std::string_view list, const std::string& entry) {
  return list.find("|" + entry + "|") != std::string_view::npos;
}

bool StartsCodePoint(char byte) { return (static_cast<uint8_t>(byte) & 0xC0) != 0x80; }

// The stems of a text in order, without fillers and negations.
struct Statement final {
  WordList stems;
  bool is_negated = false;
};

Statement StatementOf(std::string_view text) {
  std::string plain =
      absl::StrReplaceAll(absl::AsciiStrToLower(std::string(text)), {{"\u2019", "'"}});
  absl::StrReplaceAll({{"can't", "can not"},
                       {"cannot", "can not"},
                       {"won't", "will not"},
                       {"n't", " not"},
                       {"no longer", "not"}},
                      &plain);
  Statement statement;
  for (const std::string& word : WordsOf(plain)) {
    if (IsListed(kNegations, word)) {
      statement.is_negated = !statement.is_negated;
    } else if (!IsListed(kFillers, word)) {
      statement.stems.push_back(kWordForm.Of(word == "has" ? "have" : word));
    }
  }
  return statement;
}

bool DifferInOneNumber(const WordList& a, const WordList& b) {
  if (a.size() != b.size() || a.size() < 2) return false;
  const auto is_number = [](const std::string& word) { return word[0] >= '0' && word[0] <= '9'; };
  const auto [in_a, in_b] = std::mismatch(a.begin(), a.end(), b.begin());
  return in_a != a.end() && is_number(*in_a) && is_number(*in_b) &&
         std::equal(in_a + 1, a.end(), in_b + 1);
}

bool DifferInSingleValue(const WordList& a, const WordList& b) {
  const auto [in_a, in_b] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  if (in_a == a.end() || in_b == b.end() || in_a - a.begin() < 2) return false;
  if (IsListed(kSingleValued, in_a[-2] + " " + in_a[-1])) return true;
  return in_a[-1] == "is" && std::any_of(a.begin(), in_a, [](const std::string& stem) {
           return IsListed(kFavorite, stem);
         });
}

// The Jaccard index is at least 0.7.
bool ShareMostWords(const WordList& a, const WordList& b) {
  const std::set<std::string_view> first(a.begin(), a.end());
  const std::set<std::string_view> second(b.begin(), b.end());
  size_t shared = 0;
  for (const std::string_view word : first) shared += second.count(word);
  return shared * 10 >= (first.size() + second.size() - shared) * 7;
}

}  // namespace

std::vector<std::string> Keywords(std::string_view text, size_t max) {
  WordList words;
  std::set<std::string> seen;
  ForEachWord(text, [&](std::string_view word) {
    if (seen.emplace(word).second) words.emplace_back(word);
  });
  const auto is_stop_word = [](const std::string& word) { return IsListed(kStopWords, word); };
  if (!std::all_of(words.begin(), words.end(), is_stop_word)) std::erase_if(words, is_stop_word);
  if (words.size() <= max) return words;
  std::stable_sort(words.begin(), words.end(),
                   [](const std::string& a, const std::string& b) { return a.size() > b.size(); });
  words.resize(max);
  return words;
}

std::string RepeatSignature(std::string_view text) {
  const std::string lower = absl::AsciiStrToLower(std::string(text));
  std::string signature;
  for (auto token : absl::StrSplit(lower, absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty())) {
    const size_t last = token.find_last_not_of(".,;:!");
    if (last != std::string::npos) token = token.substr(0, last + 1);
    if (token != "the") signature.append(token.data(), token.size()).push_back(' ');
  }
  return signature;
}

std::optional<Relation> CompareWording(std::string_view a, std::string_view b) {
  if (RepeatSignature(a) == RepeatSignature(b)) return Relation{kRepeats, "the same words"};
  const Statement first = StatementOf(a);
  const Statement second = StatementOf(b);
  if (first.stems.empty() || second.stems.empty()) return std::nullopt;
  if (first.is_negated != second.is_negated && first.stems == second.stems)
    return Relation{kContradicts, "one negates the other"};
  if (!first.is_negated && !second.is_negated) {
    if (DifferInOneNumber(first.stems, second.stems))
      return Relation{kContradicts, "a number differs"};
    if (DifferInSingleValue(first.stems, second.stems))
      return Relation{kContradicts, "another value for the same property"};
  }
  if (ShareMostWords(first.stems, second.stems)) return Relation{kSimilar, "most words are shared"};
  return std::nullopt;
}

int64_t CountChars(std::string_view text) {
  return std::count_if(text.begin(), text.end(), StartsCodePoint);
}

std::string_view FirstChars(std::string_view text, int64_t count) {
  for (size_t i = 0; i < text.size(); ++i) {
    if (StartsCodePoint(text[i]) && count-- == 0) return text.substr(0, i);
  }
  return text;
}

}  // namespace lockstep::docs::memory
