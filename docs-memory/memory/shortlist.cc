#include "docs-memory/memory/shortlist.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <utility>

#include "docs-memory/index/text_terms.h"
#include "docs-memory/memory/inflections.h"
#include "docs-memory/memory/slot_map.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {
namespace {

using Postings = ScopeIndex::Postings;
using PostingSpan = IndexReader::PostingSpan;

// The percentage of a word's score that the following and the preceding turns of a thread get, by
// distance. bench/README.md says on which data these constants and the weights were tuned.
constexpr size_t kThreadReach = 6;
using TurnShares = std::array<int64_t, kThreadReach>;
constexpr TurnShares kSharesAfterQuestion = {60, 50};
constexpr TurnShares kSharesAfter = {30, 50};
constexpr TurnShares kSharesBefore = {25, 25};
// A word in more memories than this counts only for them, which bounds the work.
constexpr size_t kSharedPostingsMax = 4096;
constexpr Fraction kMentionOfAuthor = Percent(20);
constexpr Fraction kMentionOfTime = Percent(45);
constexpr Fraction kHoldsAtDate = Percent(80);
// How much of its score a term keeps.
constexpr Fraction kMinorKeyword = Percent(30);
constexpr Fraction kNameOfAuthor = Percent(30);  // the author signal counts it too
constexpr Fraction kDerivedTerm = Percent(70);
// A text gets the whole bonus if at least one word in so many is "I", "me" or "my".
constexpr int64_t kWordsPerFirstPerson = 64;
constexpr Fraction kFirstPersonBonus = Percent(80);
// The lengths of a turn, in words, that get the whole thread signal.
constexpr int64_t kTurnWordsMin = 10;
constexpr int64_t kTurnWordsMax = 60;
// In a scope of three memories, every word that occurs at all would look common.
constexpr uint64_t kUnseenMemories = 32;
// A memory answers these by its date, not by its text.
constexpr std::string_view kRelativeDateWords =
    "|after|afternoon|ago|before|day|days|evening|friday|happen|happened|last|monday|month|months"
    "|morning|next|night|saturday|since|sunday|thursday|today|tomorrow|tuesday|until|wednesday|week"
    "|weeks|year|years|yesterday|";
constexpr std::string_view kCountWords = "|eight|five|four|nine|one|seven|six|ten|three|two|";
constexpr std::string_view kOrderWords = "|earliest|first|last|latest|recent|recently|time|";

// The visible postings of several terms, as if they were one term.
Postings UnitePostings(const IndexReader& index, const std::vector<PostingSpan>& lists) {
  Postings all;
  for (const PostingSpan list : lists) {
    std::ranges::copy_if(list, std::back_inserter(all),
                         [&](const auto& one) { return index.Has(one.slot); });
  }
  if (std::ranges::count_if(lists, [](PostingSpan list) { return !list.empty(); }) <= 1) return all;
  std::ranges::stable_sort(all, {}, &ScopeIndex::Posting::slot);
  Postings united;
  for (const ScopeIndex::Posting& one : all) {
    if (united.empty() || united.back().slot != one.slot) united.push_back({one.slot});
    united.back().count =
        static_cast<uint16_t>(std::min(united.back().count + one.count, UINT16_MAX));
    united.back().is_author |= one.is_author;
  }
  return united;
}

// In 1/256 words.
int64_t MeanLength(const IndexReader& index) {
  return static_cast<int64_t>(1 + index.words() * 256 / std::max<uint64_t>(index.memories(), 1));
}

// The inverse document frequency of a term that `found` memories have, if any.
int64_t Rarity(const IndexReader& index, size_t found) {
  // Counting halves gives Bm25 a frequency above 0.
  const uint64_t all = 2 * (std::max<uint64_t>(index.memories(), found) + kUnseenMemories);
  return 1 + static_cast<int64_t>(Bm25({all, all}, std::max<uint64_t>(2 * found, 1), 1, 1));
}

// Bm25 for one term, with the logarithm taken once.
class TermScorer final {
 public:
  TermScorer(const IndexReader& index, size_t found) : index_(index), mean_(MeanLength(index)) {
    const uint64_t all = std::max<uint64_t>(index.memories(), found);
    if (found > 0) idf_ = static_cast<int64_t>(Bm25({all, all}, found, 1, 1));
  }
  // At least 1.
  int64_t Of(const ScopeIndex::Posting& posting) const {
    const int64_t count = int64_t{posting.count} * 1024;
    const int64_t length = int64_t{index_.entry(posting.slot).words} * 256 * 1024 / mean_;
    return 1 + 22 * count * idf_ / (10 * count + 3072 + 9 * length);
  }

 private:
  const IndexReader& index_;
  const int64_t mean_;
  int64_t idf_ = 0;
};

// Memory::at_ms in a view with this zone. The index serves all zones, so it has the stored date.
int64_t BeginOf(const ScopeIndex::Entry& entry, const TimeZone* zone) {
  return zone != nullptr && entry.has_local_date ? Calendar{*zone}.InstantOf(entry.at_ms, true)
                                                 : entry.at_ms;
}

// Keeps the `count` slots with the highest scores. Ties go by date, then to the smaller id.
class BestSlots final {
 public:
  BestSlots(const IndexReader& index, const TimeZone* zone, size_t count, bool oldest_first = false)
      : before_{index, zone, oldest_first}, count_(count) {}

  void Offer(Slot slot, int64_t score) {
    if (cutoff_ && !before_({score, slot}, *cutoff_)) return;
    kept_.emplace_back(score, slot);
    if (kept_.size() / 2 > count_) Cut();
  }
  // Best first.
  std::vector<Slot> Finish() {
    if (kept_.size() > count_) Cut();
    std::sort(kept_.begin(), kept_.end(), before_);
    std::vector<Slot> slots(kept_.size());
    std::ranges::transform(kept_, slots.begin(), &Scored::second);
    return slots;
  }
  bool has_dropped() const { return cutoff_.has_value(); }

 private:
  using Scored = std::pair<int64_t, Slot>;
  struct Before final {
    const IndexReader& index;
    const TimeZone* zone;
    bool oldest_first;
    bool operator()(const Scored& a, const Scored& b) const {
      if (a.first != b.first) return a.first > b.first;
      const int64_t newer_by =
          BeginOf(index.entry(a.second), zone) - BeginOf(index.entry(b.second), zone);
      return newer_by != 0 ? (newer_by < 0) == oldest_first
                           : index.id(a.second) < index.id(b.second);
    }
  };

  void Cut() {
    std::nth_element(kept_.begin(), kept_.begin() + static_cast<ptrdiff_t>(count_), kept_.end(),
                     before_);
    cutoff_ = kept_[count_];
    kept_.resize(count_);
  }

  const Before before_;
  const size_t count_;
  std::vector<Scored> kept_;
  std::optional<Scored> cutoff_;
};

// The sum, over the terms of a question, of the best score that each term offered.
struct SumOfBest final {
  int32_t sum = 0;
  int32_t of_term = 0;

  void Offer(int64_t score) {
    if (score <= of_term) return;
    sum += static_cast<int32_t>(score) - of_term;
    of_term = static_cast<int32_t>(score);
  }
};

// What the terms of a question say about one memory.
struct Evidence final {
  SumOfBest words;     // its own words, and shares of its neighbours' words
  SumOfBest passage;   // all words within kThreadReach turns
  int32_t rarity = 0;  // of the keywords that it has itself
  uint8_t term = 0;    // the last one that reached it
  uint8_t author_terms = 0;
  uint8_t date_terms = 0;
  bool mentions_author = false;
};

// One run of MakeShortlist.
class Shortlister final {
 public:
  Shortlister(const IndexReader& index, const ShortlistRequest& request)
      : index_(index), request_(request) {}

  Shortlist Run() {
    if (request_.question != nullptr) Match(*request_.question);
    const std::vector<Slot> also = SlotsOf(request_.also);
    if (request_.only) only_ = SlotsOf(*request_.only);
    Shortlist list;
    list.weights = Calibrate(also);
    BestSlots best(index_, zone_, request_.count, request_.asked.wants_earliest);
    ForEachCandidate([&](Slot slot, const Evidence& evidence) {
      if (request_.question != nullptr) NoteCoverage(index_.entry(slot), evidence, list);
      Candidate one = Describe(slot, evidence);
      if (MayHold(index_.entry(slot))) one.signals = IfHolding(one.signals);
      best.Offer(slot, one.factor * std::inner_product(one.signals.begin(), one.signals.end(),
                                                       list.weights.begin(), int64_t{0}));
    });
    std::vector<Slot> slots = best.Finish();
    slots.insert(slots.end(), also.begin(), also.end());
    list.has_more = best.has_dropped();
    list.candidates.reserve(slots.size());
    for (const Slot slot : slots)
      list.candidates.emplace_back(Describe(slot, EvidenceOf(slot))).id = index_.id(slot);
    return list;
  }

 private:
  void Match(const Question& question) {
    std::set<std::string> seen;
    for (const std::string& keyword : question.keywords) {
      std::vector<std::string> terms = TermsOfKeyword(keyword, index_.form());
      std::erase_if(terms, [&](const std::string& term) { return !seen.insert(term).second; });
      if (terms.empty()) continue;
      MatchKeyword(keyword, PostingsOf(terms));
    }
    if (!HasDate()) return;
    index_.ForEachSlot([&](Slot slot) {
      if (Closeness(index_.entry(slot)) == kOne) Reach(slot);
    });
  }

  Postings PostingsOf(const std::vector<std::string>& terms) const {
    std::vector<PostingSpan> lists;
    lists.reserve(terms.size());
    for (const std::string& term : terms) lists.push_back(index_.Find(term));
    return UnitePostings(index_, lists);
  }

  // In the memories that do not look English.
  Postings ForeignPostingsOf(const std::vector<std::string>& terms) const {
    Postings postings = PostingsOf(terms);
    if (postings.empty()) return postings;
    for (const std::string& marker : index_.TermsIn(kEnglishMarkers))
      index_.Subtract(marker, postings);
    return postings;
  }

  // Of the memories that have a derivation of the keyword, but not the keyword.
  Postings DerivedPostingsOf(const std::string& keyword, const Postings& exact) const {
    Postings derived = PostingsOf(DerivedTerms(keyword, index_.form()));
    if (exact.empty())
      return derived.empty() ? ForeignPostingsOf(InflectedTerms(keyword, index_.form())) : derived;
    std::erase_if(derived, [&](const ScopeIndex::Posting& one) {
      return one.is_author ||
             std::ranges::binary_search(exact, one.slot, {}, &ScopeIndex::Posting::slot);
    });
    return derived;
  }

  void MatchKeyword(const std::string& keyword, const Postings& exact) {
    const Question& question = *request_.question;
    const bool is_date = std::ranges::count(question.dates.words, keyword) > 0;
    ++term_;
    if (is_date) ++date_terms_;
    const Fraction weight = question.minor_keywords.contains(keyword) ? kMinorKeyword : kOne;
    const Postings derived = DerivedPostingsOf(keyword, exact);
    const size_t found = exact.size() + derived.size();
    const bool is_topic = !(is_date && HasDate()) && !IsAnsweredByDate(keyword);
    const int64_t rarity = is_topic ? ScaleUp(Rarity(index_, found), weight) : 0;
    asked_rarity_ += rarity;
    MatchTerm(exact, {index_, exact.size()}, weight, rarity, is_date);
    MatchTerm(derived, {index_, found}, ScaleUp(weight, kDerivedTerm),
              ScaleUp(rarity, kDerivedTerm), is_date);
  }

  // "Two days ago", "When did I last ...?"
  bool IsAnsweredByDate(const std::string& keyword) const {
    const Question& question = *request_.question;
    if (question.asks_when && request_.asked.is_past_tense && IsListed(kOrderWords, keyword))
      return true;
    const bool is_count = IsListed(kCountWords, keyword) ||
                          keyword.find_first_not_of("0123456789") == std::string::npos;
    return HasDate() && (IsListed(kRelativeDateWords, keyword) ||
                         (is_count && std::ranges::count(question.keywords, "ago") > 0));
  }

  bool HasDate() const {
    return !request_.question->dates.periods.empty() && request_.weights[kTime] > 0;
  }

  void MatchTerm(const Postings& postings, const TermScorer& scorer, Fraction weight,
                 int64_t rarity, bool is_date) {
    const bool is_name = std::ranges::any_of(postings, &ScopeIndex::Posting::is_author);
    const bool is_shared =
        !is_name && request_.weights[kThread] > 0 && postings.size() <= kSharedPostingsMax;
    if (is_name) weight = weight * kNameOfAuthor / kOne;
    for (const ScopeIndex::Posting& posting : postings) {
      const int64_t score = std::max<int64_t>(1, scorer.Of(posting) * weight / kOne);
      Evidence& own = Reach(posting.slot);
      own.words.Offer(score);
      own.passage.Offer(score);
      own.rarity += static_cast<int32_t>(rarity);
      own.mentions_author |= is_name;
      if (posting.is_author) ++own.author_terms;
      if (is_date) ++own.date_terms;
      if (!is_shared) continue;
      Share(posting.slot, score, &ScopeIndex::Entry::previous, kSharesBefore);
      Share(posting.slot, score, &ScopeIndex::Entry::next,
            index_.entry(posting.slot).is_question ? kSharesAfterQuestion : kSharesAfter);
    }
  }

  void Share(Slot slot, int64_t score, Slot ScopeIndex::Entry::*direction,
             const TurnShares& shares) {
    for (const int64_t percent : shares) {
      slot = index_.Neighbour(slot, direction);
      if (slot == kNoSlot) return;
      Evidence& neighbour = Reach(slot);
      neighbour.words.Offer(score * percent / 100);
      neighbour.passage.Offer(score);
    }
  }

  // Makes the memory a candidate. The reference lasts until the next call.
  Evidence& Reach(Slot slot) {
    Evidence& evidence = reached_[slot];
    if (std::exchange(evidence.term, term_) != term_)
      evidence.words.of_term = evidence.passage.of_term = 0;
    return evidence;
  }

  Evidence EvidenceOf(Slot slot) const {
    const Evidence* const evidence = reached_.Find(slot);
    return evidence == nullptr ? Evidence() : *evidence;
  }

  std::vector<Slot> SlotsOf(const std::vector<std::string>& ids) const {
    std::vector<Slot> slots;
    for (const std::string& id : ids) {
      const Slot slot = index_.SlotOf(id);
      if (slot != kNoSlot) slots.push_back(slot);
    }
    return slots;
  }

  template <typename Visit>
  void ForEachCandidate(const Visit& visit_candidate) const {
    // A later fact stays, because its match counts for the one that holds.
    const auto visit = [&](Slot slot, const Evidence& evidence) {
      const ScopeIndex::Entry& entry = index_.entry(slot);
      if (request_.asked.source != AskedTime::Source::kAsOf || entry.has_key ||
          IsDatedByAskedTime(entry))
        visit_candidate(slot, evidence);
    };
    if (request_.only) {
      for (const Slot slot : only_) {
        if (request_.question == nullptr || reached_.Find(slot) != nullptr)
          visit(slot, EvidenceOf(slot));
      }
    } else if (request_.question != nullptr) {
      for (const auto& [slot, evidence] : reached_.items()) visit(slot, evidence);
    } else {
      index_.ForEachSlot([&](Slot slot) { visit(slot, Evidence()); });
    }
  }

  // Finds the best evidence, to which the signals are relative. Returns the weights in use.
  Signals Calibrate(const std::vector<Slot>& also) {
    bool has_thread = false;
    bool has_time = false;
    const auto note = [&](Slot slot, const Evidence& evidence) {
      const Fraction voice = VoiceFactor(index_.entry(slot));
      best_words_ = std::max(best_words_, evidence.words.sum * voice);
      best_passage_ = std::max(best_passage_, evidence.passage.sum * voice);
      best_author_terms_ = std::max(best_author_terms_, evidence.author_terms);
      has_thread = has_thread || (evidence.passage.sum > 0 && index_.entry(slot).has_thread);
      has_time =
          has_time || MayHold(index_.entry(slot)) || TimeSignal(index_.entry(slot), evidence) > 0;
    };
    if (request_.question != nullptr) {
      ForEachCandidate(note);
      for (const Slot slot : also) note(slot, EvidenceOf(slot));
    }
    Signals weights = request_.weights;
    if (!has_thread) weights[kThread] = 0;
    if (!has_time) weights[kTime] = 0;
    // "What happened yesterday?" may match by its date alone.
    if (has_time && HasDate() && best_words_ == 1) weights[kWords] = 0;
    if (best_author_terms_ == 0) weights[kAuthor] = 0;
    return weights;
  }

  // A date counts as one rare word.
  void NoteCoverage(const ScopeIndex::Entry& entry, const Evidence& evidence,
                    Shortlist& list) const {
    const int64_t covered = request_.weights[kWords] > 0 ? evidence.rarity * kOne : 0;
    if (covered > list.coverage * asked_rarity_) list.coverage = covered / asked_rarity_;
    if (!HasDate()) {
      list.evidence = list.coverage;
      return;
    }
    const Fraction fit = MayHold(entry) || SpellsDate(evidence) ? kOne : Closeness(entry);
    list.evidence =
        std::max(list.evidence, (covered + fit * date_rarity_) / (asked_rarity_ + date_rarity_));
  }

  bool SpellsDate(const Evidence& evidence) const {
    return date_terms_ > 0 && evidence.date_terms == date_terms_;
  }

  bool IsDatedByAskedTime(const ScopeIndex::Entry& entry) const {
    return BeginOf(entry, zone_) <= request_.asked.last.ms;
  }

  bool MayHold(const ScopeIndex::Entry& entry) const {
    return entry.has_key && request_.asked.is_in_question() && IsDatedByAskedTime(entry);
  }

  // Without its id.
  Candidate Describe(Slot slot, const Evidence& evidence) const {
    const ScopeIndex::Entry& entry = index_.entry(slot);
    const int64_t idle_ms =
        std::max<int64_t>(0, ClampDate(request_.now_ms) - BeginOf(entry, zone_));
    const Tier tier = entry.pinned_tier.value_or(TierByUse(entry.importance, 0, idle_ms));
    Candidate candidate{{},
                        {0, 0, entry.importance, RecencyIn(tier, idle_ms), entry.trust},
                        entry.pinned_tier ? TierFactor(*entry.pinned_tier) : kOne,
                        entry.has_key};
    if (request_.question == nullptr) return candidate;
    Signals& signals = candidate.signals;
    // Rounded up, so that every match counts.
    signals[kWords] =
        (evidence.words.sum * VoiceFactor(entry) * kOne + best_words_ - 1) / best_words_;
    // A fact outside any thread must not lose against small talk for that.
    signals[kThread] = entry.has_thread ? ThreadSignal(entry, evidence) : signals[kWords];
    signals[kAuthor] = AuthorSignal(entry, evidence);
    signals[kTime] = TimeSignal(entry, evidence);
    return candidate;
  }

  // Facts about the person who asks are in what that person said, and replies only echo the words.
  Fraction VoiceFactor(const ScopeIndex::Entry& entry) const {
    if (!request_.question->asks_about_self || entry.first_person_words == 0) return kOne;
    return kOne + std::min(kFirstPersonBonus, kFirstPersonBonus * entry.first_person_words *
                                                  kWordsPerFirstPerson / entry.words);
  }

  // A very short turn seldom holds a fact. A long one has enough words to match by itself.
  Fraction ThreadSignal(const ScopeIndex::Entry& entry, const Evidence& evidence) const {
    const int64_t words = entry.words;
    const Fraction fit = std::min({kOne, kOne * words / kTurnWordsMin,
                                   kOne * 3 * kTurnWordsMax / (2 * kTurnWordsMax + words)});
    return evidence.passage.sum * VoiceFactor(entry) * fit / best_passage_;
  }

  Fraction AuthorSignal(const ScopeIndex::Entry& entry, const Evidence& evidence) const {
    if (evidence.author_terms > 0) return evidence.author_terms * kOne / best_author_terms_;
    if (!evidence.mentions_author) return 0;
    return entry.has_author ? kMentionOfAuthor : kOne;
  }

  Fraction Closeness(const ScopeIndex::Entry& entry) const {
    return request_.question->dates.Closeness(
        request_.calendar.InstantOf(entry.at_ms, entry.has_local_date));
  }

  Fraction TimeSignal(const ScopeIndex::Entry& entry, const Evidence& evidence) const {
    const Question& question = *request_.question;
    if (question.dates.periods.empty())
      return question.asks_when && entry.has_thread && entry.mentions_time ? kMentionOfTime : 0;
    if (SpellsDate(evidence)) return kOne;
    // The date alone must not beat the best match of the words.
    return Closeness(entry) / (evidence.passage.sum > 0 ? 1 : 2);
  }

  const IndexReader& index_;
  const ShortlistRequest& request_;
  const TimeZone* const zone_ =
      request_.calendar.has_local_dates() ? &request_.calendar.zone : nullptr;
  const int64_t date_rarity_ = Rarity(index_, 1);
  std::vector<Slot> only_;
  SlotMap<Evidence> reached_;
  uint8_t term_ = 0;
  uint8_t date_terms_ = 0;
  int64_t asked_rarity_ = 0;  // of all keywords
  int64_t best_words_ = 1;
  int64_t best_passage_ = 1;
  uint8_t best_author_terms_ = 0;
};

void OfferMatches(const IndexReader& index, const TextSearch& search, BestSlots& best) {
  SlotMap<int64_t> scores;
  const auto add = [&](const std::vector<PostingSpan>& lists) {
    const Postings postings = UnitePostings(index, lists);
    const TermScorer scorer(index, postings.size());
    for (const ScopeIndex::Posting& posting : postings) scores[posting.slot] += scorer.Of(posting);
  };
  for (const std::string& prefix : search.prefixes) add(index.FindPrefix(prefix));
  for (const std::string& word : search.words) {
    if (!StartsWithAny(word, search.prefixes)) add({index.Find(word)});
  }
  for (const auto& [slot, score] : scores.items()) best.Offer(slot, score);
}

}  // namespace

Signals IfHolding(Signals match) {
  const Fraction fit = std::max(match[kWords], match[kVector]);
  match[kTime] = std::max(match[kTime], fit * kHoldsAtDate / kOne);
  return match;
}

Shortlist MakeShortlist(const IndexReader& index, const ShortlistRequest& request) {
  return Shortlister(index, request).Run();
}

std::vector<std::string> ListIds(const IndexReader& index, const TextSearch* search, size_t count,
                                 const TimeZone* zone) {
  BestSlots best(index, zone, count);
  if (search != nullptr) {
    OfferMatches(index, *search, best);
  } else {
    index.ForEachSlot([&](Slot slot) { best.Offer(slot, 0); });
  }
  std::vector<std::string> ids;
  for (const Slot slot : best.Finish()) ids.emplace_back(index.id(slot));
  return ids;
}

}  // namespace lockstep::docs::memory
