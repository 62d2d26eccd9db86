#include "docs-memory/memory/statement.h"

#include <algorithm>
#include <set>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {
namespace {

constexpr std::string_view kNegations = "|never|no|not|";
constexpr std::string_view kFillers =
    "|a|always|an|any|anymore|currently|did|do|does|just|now|recently|still|the|";
constexpr std::string_view kHedges =
    "|also|another|could|if|maybe|might|once|one|perhaps|sometimes|too|would|";
constexpr std::string_view kAuxiliaries = "|am|are|have|is|was|";
// A number is a quantity after these verbs. After a noun it usually names a thing: "issue 7".
constexpr std::string_view kStateVerbs =
    "|am|are|begins|closes|costs|earns|ends|equals|expires|is|lasts|listens|opens|runs|starts|takes"
    "|uses|weighs|";
constexpr std::string_view kQuantityLeaders = "|about|after|at|due|every|on|port|set|to|version|";
constexpr std::string_view kThingLeaders = "|a|an|it|that|the|these|this|those|";
constexpr std::string_view kChangeWords =
    "|anymore|changed|currently|instead|longer|moved|now|quit|relocated|stopped|switched|";
// A subject has one of each: "Ann's address is ...".
constexpr std::string_view kSingleNouns =
    "|address|birthday|boss|deadline|email|employer|husband|manager|name|owner|password|status"
    "|timezone|title|wife|";
constexpr std::string_view kSingleAdjectives =
    "|current|default|favorite|favourite|preferred|primary|";

struct PropertyPhrase final {
  std::string_view verbs;
  std::string_view preposition;
  std::string_view property;
};
constexpr PropertyPhrase kPropertyPhrases[] = {{"|live|lives|living|", "in", "home"},
                                               {"|based|", "in", "home"},
                                               {"|moved|", "to", "home"},
                                               {"|relocated|", "to", "home"},
                                               {"|work|works|", "at", "employer"},
                                               {"|work|works|", "for", "employer"},
                                               {"|born|", "in", "birthplace"},
                                               {"|born|", "on", "birthday"},
                                               {"|married|", "to", "spouse"},
                                               {"|report|reports|", "to", "manager"}};

bool IsNumeral(const std::string& word) { return word[0] >= '0' && word[0] <= '9'; }

// The Jaccard index is at least 0.7.
bool ShareMostWords(const std::vector<std::string>& a, const std::vector<std::string>& b) {
  const std::set<std::string_view> first(a.begin(), a.end());
  const std::set<std::string_view> second(b.begin(), b.end());
  size_t shared = 0;
  for (const std::string_view word : first) shared += second.count(word);
  return shared * 10 >= (first.size() + second.size() - shared) * 7;
}

}  // namespace

Statement::Statement(std::string_view text) : is_assertion_(!HasQuestionMark(text)) {
  std::string plain =
      absl::StrReplaceAll(absl::AsciiStrToLower(std::string(text)), {{"\u2019", "'"}});
  absl::StrReplaceAll({{"can't", "can not"},
                       {"cannot", "can not"},
                       {"won't", "will not"},
                       {"n't", " not"},
                       {"i'm", "i am"},
                       {"no longer", "not"}},
                      &plain);
  const std::vector<std::string> words = WordsOf(plain);
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    const bool ends_habit = (word == "stopped" || word == "quit") && i + 1 < words.size() &&
                            words[i + 1].ends_with("ing");
    if (IsListed(kHedges, word)) is_assertion_ = false;
    if (i == 0 && plain.starts_with("no,")) continue;
    if (ends_habit || IsListed(kNegations, word)) {
      is_negated_ = !is_negated_;
    } else if (!IsListed(kFillers, word)) {
      words_.push_back(word == "has" ? "have" : word);
      stems_.push_back(kWordForm.Of(words_.back()));
    }
  }
  if (is_assertion_ && !is_negated_) claim_ = FindClaim();
  // A person works for one employer, but "the fix" works for many browsers.
  if (claim_ && claim_->property == "employer" && IsListed(kThingLeaders, words[0])) claim_.reset();
}

std::optional<Statement::Claim> Statement::FindClaim() const {
  bool is_single = false;
  for (size_t i = 1; i + 1 < words_.size(); ++i) {
    const std::string& before = words_[i - 1];
    is_single = is_single || IsListed(kSingleAdjectives, before);
    if (words_[i] == "is" && (is_single || IsListed(kSingleNouns, before)))
      return Claim{"is", i, i + 1};
    for (const PropertyPhrase& phrase : kPropertyPhrases) {
      if (words_[i] != phrase.preposition || !IsListed(phrase.verbs, before)) continue;
      const bool has_auxiliary = i >= 2 && IsListed(kAuxiliaries, words_[i - 2]);
      return Claim{phrase.property, i - (has_auxiliary ? 2 : 1), i + 1};
    }
  }
  return std::nullopt;
}

bool Statement::HasOtherValue(const Statement& other) const {
  if (!claim_ || !other.claim_ || claim_->property != other.claim_->property) return false;
  const std::span ours(stems_);
  const std::span theirs(other.stems_);
  if (!std::ranges::equal(ours.first(claim_->subject_end), theirs.first(other.claim_->subject_end)))
    return false;
  const auto a = ours.subspan(claim_->value_begin);
  const auto b = theirs.subspan(other.claim_->value_begin);
  // "Born in 1990" and "born in Oslo" are both true, and so are "in Oslo" and "in central Oslo".
  if (IsNumeral(words_[claim_->value_begin]) != IsNumeral(other.words_[other.claim_->value_begin]))
    return false;
  if (claim_->property == "is")
    return std::ranges::search(a, b).empty() && std::ranges::search(b, a).empty();
  return std::ranges::count(a, b[0]) == 0 && std::ranges::count(b, a[0]) == 0;
}

std::optional<size_t> Statement::FindOtherNumber(const Statement& other) const {
  auto at = static_cast<size_t>(std::ranges::mismatch(stems_, other.stems_).in1 - stems_.begin());
  // A number may be several words: "10:30".
  while (at > 0 && IsNumeral(words_[at - 1])) --at;
  const auto end_of_number = [at](const Statement& statement) {
    size_t end = at;
    while (end < statement.words_.size() && IsNumeral(statement.words_[end])) ++end;
    return end;
  };
  const size_t ours = end_of_number(*this);
  const size_t theirs = end_of_number(other);
  if (ours == at || theirs == at || stems_ == other.stems_ ||
      !std::ranges::equal(std::span(stems_).subspan(ours), std::span(other.stems_).subspan(theirs)))
    return std::nullopt;
  return at;
}

bool Statement::IsQuantityAt(size_t at) const {
  if (at > 0 && words_[at - 1] == "have") return true;
  while (at > 0 && IsListed(kQuantityLeaders, words_[at - 1])) --at;
  return at > 0 && IsListed(kStateVerbs, words_[at - 1]);
}

std::optional<Relation> Statement::Compare(const Statement& other) const {
  if (stems_.empty() || other.stems_.empty()) return std::nullopt;
  const bool both_assert = is_assertion_ && other.is_assertion_;
  if (both_assert && is_negated_ != other.is_negated_ && stems_ == other.stems_)
    return Relation{kContradicts, kNegates};
  const std::optional<size_t> number = FindOtherNumber(other);
  if (number && both_assert && !is_negated_ && !other.is_negated_ && IsQuantityAt(*number) &&
      other.IsQuantityAt(*number))
    return Relation{kContradicts, "a number differs"};
  if (HasOtherValue(other)) return Relation{kContradicts, "another value for the same property"};
  // Entries of a numbered series are separate facts, however alike they look.
  if (!number && ShareMostWords(stems_, other.stems_))
    return Relation{kSimilar, "most words are shared"};
  return std::nullopt;
}

std::vector<std::string> Statement::Probes() const {
  if (!is_assertion_) return {};
  const auto join = [this](size_t end) {
    std::string joined;
    bool is_quantity = false;
    for (size_t i = 0; i < end; ++i) {
      is_quantity = IsNumeral(words_[i]) && (is_quantity || IsQuantityAt(i));
      // Contractions hide "will", and the stop words include "is" and "have".
      if (!is_quantity && !IsStopWord(words_[i]) && !IsListed("|can|will|", words_[i]))
        joined.append(words_[i]).push_back(' ');
    }
    return joined;
  };
  std::vector<std::string> probes{join(words_.size())};
  if (!claim_) return probes;
  const std::string subject = join(claim_->subject_end);
  if (claim_->property == "is") probes.push_back(subject);
  for (const auto& [verbs, preposition, property] : kPropertyPhrases) {
    if (property != claim_->property) continue;
    const std::string_view first_verb = verbs.substr(1, verbs.find('|', 1) - 1);
    probes.emplace_back(subject).append(first_verb).append(" ").append(preposition);
  }
  return probes;
}

bool StatesChange(std::string_view text) {
  return std::ranges::any_of(WordsOf(text),
                             [](const std::string& word) { return IsListed(kChangeWords, word); });
}

bool IsPropertyWord(std::string_view word) {
  return std::ranges::any_of(
      kPropertyPhrases, [&](const PropertyPhrase& phrase) { return IsListed(phrase.verbs, word); });
}

}  // namespace lockstep::docs::memory
