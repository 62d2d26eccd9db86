#include "docs-memory/memory/recall.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/centred_query.h"
#include "docs-memory/memory/explanation.h"
#include "docs-memory/memory/fusion.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/indexes.h"
#include "docs-memory/memory/ranking.h"
#include "docs-memory/memory/recall_as_of.h"
#include "docs-memory/memory/shortlist.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

// How many candidates each search contributes, in successive attempts to fill the budget.
constexpr size_t kWidths[] = {200, 1600, 12'800};

// There is no wider attempt once the candidates take more memory than this.
constexpr size_t kBytesToWidenMax = size_t{8} << 20;

// A filter that passes less than one candidate in so many goes to the store's planner.
constexpr size_t kFilterTriesPerCandidate = 8;

AskedTime AskedTimeOf(const RecallRequest& request, std::optional<int64_t> as_of_ms,
                      int64_t clock_ms, const Calendar& calendar) {
  if (as_of_ms) return AskedTime::At({ClampDate(*as_of_ms)}, AskedTime::Source::kAsOf);
  // A caller may have read `now` from its clock shortly before the last write.
  return ReadAskedTime(request.query,
                       request.now_ms ? Cutoff{ClampDate(*request.now_ms), kClockErrorMsMax}
                                      : Cutoff::Present(ClampDate(clock_ms)),
                       calendar.ForFacts());
}

Question QuestionOf(std::string_view query, std::string_view user, int64_t now_ms,
                    const Calendar& calendar) {
  Question question = ReadQuestion(query, user, now_ms);
  if (!question.dates.periods.empty()) question.dates = calendar.PeriodsIn(query, now_ms);
  return question;
}

// One run of Recall.
class Recaller final {
 public:
  Recaller(const MemoryView& view, const RecallRequest& request, std::optional<int64_t> as_of_ms,
           const Calendar& calendar, Fraction threshold)
      : view_(view),
        request_(request),
        calendar_(calendar),
        threshold_(threshold),
        now_ms_(request.now_ms.value_or(as_of_ms.value_or(view.now_ms))),
        asked_(AskedTimeOf(request, as_of_ms, view.now_ms, calendar)),
        limit_(static_cast<size_t>(request.budget.items)),
        question_(QuestionOf(request.query, view.scope.user, now_ms_, calendar)),
        keywords_(question_.keywords, view.word_form()) {}

  absl::StatusOr<Recalled> Run(Fiber& fiber) {
    ASSIGN_OR_RETURN(filter_, CallerFilter::Parse(view_, request_.filter));
    if (request_.vector && !HasZeroVector({{"vector", *request_.vector}})) {
      ASSIGN_OR_RETURN(near_, view_.CheckVectorOf(fiber, request_.vector_model, *request_.vector));
    }
    if (question_.asks_for_overview) near_.reset();
    for (size_t attempt = 0;; ++attempt) {
      ASSIGN_OR_RETURN(Shortlist list, Gather(fiber, kWidths[attempt]));
      if (list.weights == Signals{})
        return Error(ErrorCode::kCommand, "weights", "",
                     "at least one signal in use needs a weight above 0");
      Ranking ranking(view_, {question_, keywords_, filter_, request_.tiers, list.weights, now_ms_,
                              asked_, calendar_});
      ASSIGN_OR_RETURN(std::vector<Ranked*> ranked, Rank(fiber, list, ranking));
      const Fraction evidence = std::max<Fraction>(list.evidence, 1);
      if (IsCrowded(ranked)) ranked = WithRoomForOtherTexts(ranked, evidence);
      if (!list.has_more || (ranked.size() >= limit_ && !IsCrowded(ranked)) ||
          ranking.bytes() > kBytesToWidenMax || attempt + 1 == std::size(kWidths))
        return FillBudget(ranked, evidence);
    }
  }

 private:
  absl::StatusOr<Shortlist> Gather(Fiber& fiber, size_t width) {
    ShortlistRequest wanted{nullptr, request_.weights, now_ms_, width};
    wanted.asked = asked_;
    wanted.calendar = calendar_;
    const bool has_words = !request_.query.empty() && !question_.asks_for_overview;
    if (question_.asks_for_overview)
      wanted.weights[kImportance] += wanted.weights[kWords] + wanted.weights[kVector];
    // What happened long ago answers "What did ...?" as well as what happened yesterday.
    if (asked_.is_past_tense) wanted.weights[kRecency] = (wanted.weights[kRecency] + 4) / 5;
    if (asked_.wants_earliest && wanted.weights[kWords] > 0) wanted.weights[kRecency] = 0;
    if (!has_words) wanted.weights[kWords] = 0;
    if (!near_) wanted.weights[kVector] = 0;
    if (has_words || near_) wanted.question = &question_;
    if (!request_.filter.empty()) {
      ASSIGN_OR_RETURN(wanted.only, FindPassing(fiber, wanted));
    }
    if (near_) {
      ASSIGN_OR_RETURN(wanted.also, FindNearest(fiber, width));
    }
    ASSIGN_OR_RETURN(Shortlist list, AskIndex(fiber, wanted));
    list.has_more = list.has_more || wanted.also.size() == width;
    if (near_) RETURN_IF_ERROR(AddVectors(fiber, *near_, list));
    if (wanted.weights[kWords] + wanted.weights[kVector] == 0) list.evidence = kOne;
    CHECK(list.evidence >= 0 && list.evidence <= kOne);
    return list;
  }

  absl::StatusOr<Shortlist> AskIndex(Fiber& fiber, const ShortlistRequest& wanted) const {
    Shortlist list{{}, wanted.weights};
    RETURN_IF_ERROR(ReadIndex(
        fiber, view_, [&](const IndexReader& index) { list = MakeShortlist(index, wanted); }));
    return list;
  }

  // The ids of enough candidates that pass the filter.
  absl::StatusOr<std::vector<std::string>> FindPassing(Fiber& fiber,
                                                       ShortlistRequest wanted) const {
    const size_t enough = wanted.count + 1;
    wanted.count *= kFilterTriesPerCandidate;
    ASSIGN_OR_RETURN(const Shortlist list, AskIndex(fiber, wanted));
    std::vector<std::string> ids;
    for (const Candidate& candidate : list.candidates) {
      ASSIGN_OR_RETURN(const auto memory, view_.GetByIdKey(fiber, candidate.id));
      if (memory && filter_.Matches(*memory)) ids.push_back(candidate.id);
      if (ids.size() == enough) return ids;
    }
    if (!list.has_more) return ids;
    ids.clear();
    RETURN_IF_ERROR(filter_.ForEach(fiber, view_, [&](const Memory& memory) {
      ids.push_back(KeyOf(memory.id()));
      return absl::OkStatus();
    }));
    return ids;
  }

  // Fills `read_`, and returns its ids.
  absl::StatusOr<std::vector<std::string>> FindNearest(Fiber& fiber, size_t width) {
    Document filter = filter_.superset();
    if (!request_.vector_model.empty())
      filter = {{"vectorModel", request_.vector_model}, {"$and", Value::Array({filter})}};
    for (size_t count = width;; count *= kFilterTriesPerCandidate) {
      const FindOptions options{.near = {{"vector", *request_.vector}},
                                .limit = static_cast<int64_t>(count)};
      std::vector<std::string> ids;
      size_t seen = 0;
      size_t passed = 0;
      read_.clear();
      RETURN_IF_ERROR(view_.ForEach(fiber, filter, "", options, [&](Memory memory) {
        ++seen;
        if (passed == width || !filter_.Matches(memory)) return absl::OkStatus();
        // A zero vector uses up a place, because only dissimilar vectors can follow it.
        ++passed;
        if (HasZeroVector(memory.stored.document)) return absl::OkStatus();
        ids.push_back(KeyOf(memory.id()));
        read_.emplace(ids.back(), std::move(memory));
        return absl::OkStatus();
      }));
      if (passed == width || seen < count) return ids;
    }
  }

  // Reads only the candidates that can be among the results.
  absl::StatusOr<std::vector<Ranked*>> Rank(Fiber& fiber, const Shortlist& list, Ranking& ranking) {
    if (near_) {
      RETURN_IF_ERROR(Admit(fiber, list.candidates, ranking));
      return ranking.Order();
    }
    std::span<const Candidate> rest = list.candidates;
    std::vector<Ranked*> ranked;
    for (size_t count = limit_; !rest.empty() && !FillsLimit(ranked); count *= 2) {
      count = std::min(count, rest.size());
      RETURN_IF_ERROR(Admit(fiber, rest.first(count), ranking));
      rest = rest.subspan(count);
      ranked = ranking.Order();
    }
    if (rest.empty()) return ranked;
    ASSIGN_OR_RETURN(const auto contenders,
                     FindContenders(fiber, rest, list.weights, ranked[limit_ - 1]->score.total));
    if (contenders.empty()) return ranked;
    RETURN_IF_ERROR(Admit(fiber, contenders, ranking));
    return ranking.Order();
  }

  // Whether recurrences take most of the results, although the question is not about times. They
  // may be one fact that was said on many dates.
  bool IsCrowded(const std::vector<Ranked*>& ranked) const {
    if (question_.asks_when || !question_.dates.periods.empty() || ranked.size() < limit_)
      return false;
    const auto recurrences =
        std::ranges::count_if(std::span(ranked).first(limit_), &Ranked::recurs);
    return static_cast<size_t>(recurrences) > recurrences_min();
  }

  size_t recurrences_min() const { return (limit_ - 1) / 2; }

  // Recurrences yield only to texts with at least half the best score.
  std::vector<Ranked*> WithRoomForOtherTexts(const std::vector<Ranked*>& ranked,
                                             Fraction evidence) const {
    size_t room = limit_;
    for (const Ranked* const one : ranked) {
      if (room > recurrences_min() && !one->recurs &&
          2 * one->score.total >= ranked[0]->score.total && ScoresEnough(*one, evidence))
        --room;
    }
    std::vector<Ranked*> kept;
    size_t recurrences = 0;
    for (Ranked* const one : ranked) {
      if (!one->recurs || recurrences++ < room) kept.push_back(one);
    }
    return kept;
  }

  // Whether the first `limit_` exist, will stay, and fit the budget.
  bool FillsLimit(const std::vector<Ranked*>& ranked) const {
    if (ranked.size() < limit_ || IsCrowded(ranked)) return false;
    int64_t bytes = 0;
    for (size_t i = 0; i < limit_; ++i) bytes += std::ssize(ranked[i]->memory.text());
    return bytes <= request_.budget.chars;
  }

  // The candidates that may score above `threshold`, by themselves or through uses and successors.
  absl::StatusOr<std::vector<Candidate>> FindContenders(Fiber& fiber,
                                                        std::span<const Candidate> candidates,
                                                        const Signals& weights,
                                                        Fraction threshold) const {
    std::vector<Candidate> contenders;
    std::vector<const Candidate*> undecided;
    for (const Candidate& candidate : candidates) {
      Signals if_just_used =
          asked_.is_in_question() ? IfHolding(candidate.signals) : candidate.signals;
      if_just_used[kRecency] = kOne;
      if (WeighSignals(if_just_used, weights, kOne).total <= threshold) continue;
      if (candidate.is_fact ||
          WeighSignals(candidate.signals, weights, candidate.factor).total > threshold) {
        contenders.push_back(candidate);
      } else {
        undecided.push_back(&candidate);
      }
    }
    std::ranges::sort(undecided, {}, &Candidate::id);
    MetaProbe probe(*view_.state, view_.collection);
    for (const Candidate* const candidate : undecided) {
      ASSIGN_OR_RETURN(const bool may_have_meta, probe.MayHaveMeta(fiber, candidate->id));
      if (may_have_meta) contenders.push_back(*candidate);
    }
    return contenders;
  }

  bool HasVector(const Memory& memory) const {
    return near_ && near_->LengthIn(memory.stored.document.view()) == near_->length() &&
           (request_.vector_model.empty() ||
            memory.String("vectorModel") == request_.vector_model) &&
           !HasZeroVector(memory.stored.document);
  }

  // The index knows no cosine, so every candidate is read.
  absl::Status AddVectors(Fiber& fiber, const NearSearch& near, Shortlist& list) {
    std::map<std::string, Signals> by_id;
    for (const auto& [id, memory] : read_) by_id[id] = {};
    for (const Candidate& candidate : list.candidates) by_id[candidate.id] = candidate.signals;
    list.candidates.clear();
    std::vector<VectorMatch> matches;
    for (const auto& [id, signals] : by_id) {
      const bool is_nearest = read_.contains(id);
      if (!is_nearest) {
        ASSIGN_OR_RETURN(auto found, view_.GetByIdKey(fiber, id));
        if (!found) continue;
        read_.emplace(id, *std::move(found));
      }
      const Memory& memory = read_.at(id);
      matches.push_back({is_nearest || HasVector(memory) ? &memory : nullptr, is_nearest});
      list.candidates.push_back({id, signals});
    }
    FuseVectors(near, matches, list);
    return absl::OkStatus();
  }

  absl::Status Admit(Fiber& fiber, std::span<const Candidate> candidates, Ranking& ranking) {
    std::vector<Memory> memories;
    std::vector<Signals> matches;
    for (const Candidate& candidate : candidates) {
      std::optional<Memory> memory;
      if (auto read = read_.extract(candidate.id)) {
        memory = std::move(read.mapped());
      } else {
        ASSIGN_OR_RETURN(memory, view_.GetByIdKey(fiber, candidate.id));
      }
      if (!memory) continue;
      matches.push_back(candidate.signals);
      memories.push_back(*std::move(memory));
    }
    return ranking.Add(fiber, std::move(memories), matches);
  }

  bool ScoresEnough(const Ranked& ranked, Fraction evidence) const {
    return ranked.score.total >= request_.score_min &&
           ScaleUp(ranked.score.total, evidence) >= threshold_;
  }

  // Turns the score that ranks within this query into the one that the caller sees.
  void FinishScore(Ranked& ranked, Fraction evidence) const {
    Score& score = ranked.score;
    score.total = ScaleUp(score.total, evidence);
    for (Fraction& part : score.parts) part = ScaleUp(part, evidence);
    score.signals[kVector] =
        near_ && HasVector(ranked.memory) ? CosineOf(*near_, ranked.memory) : 0;
  }

  Recalled FillBudget(const std::vector<Ranked*>& ranked, Fraction evidence) const {
    Recalled recalled;
    ResultList results(request_.budget, now_ms_);
    int64_t omitted = 0;
    for (Ranked* const one : ranked) {
      if (results.is_full() || !ScoresEnough(*one, evidence)) break;
      FinishScore(*one, evidence);
      if (results.HasRoomFor(one->memory) &&
          results.Add(one->memory, ExplainResult(*one, keywords_, now_ms_))) {
        recalled.memories.push_back(std::move(one->memory));
      } else {
        ++omitted;
      }
    }
    recalled.reply = {
        {"results", results.ToArray()}, {"chars", results.chars()}, {"omitted", omitted}};
    return recalled;
  }

  const MemoryView& view_;
  const RecallRequest& request_;
  const Calendar calendar_;
  const Fraction threshold_;
  const int64_t now_ms_;
  const AskedTime asked_;
  const size_t limit_;
  const Question question_;
  const KeywordMatcher keywords_;
  CallerFilter filter_;
  std::optional<NearSearch> near_;
  std::map<std::string, Memory> read_;  // by the key of the id, until they are admitted
};

}  // namespace

absl::StatusOr<Recalled> Recall(Fiber& fiber, const MemoryView& view,
                                const RecallRequest& request) {
  if (view.zone != nullptr) return RecallAsOf(fiber, view, request, std::nullopt, {*view.zone});
  return RecallAsOf(fiber, view, request, std::nullopt);
}

absl::StatusOr<Recalled> RecallAsOf(Fiber& fiber, const MemoryView& view,
                                    const RecallRequest& request, std::optional<int64_t> as_of_ms,
                                    const Calendar& calendar, Fraction threshold) {
  RETURN_IF_ERROR(request.budget.Check());
  if (request.query.size() > kTextBytesMax)
    return Error(ErrorCode::kCommand, "query", "", "is longer than 64 KiB; shorten it");
  MemoryView cached = view;
  if (cached.cache == nullptr) cached.cache = NewIndexCache();
  cached.zone = calendar.LocalZone();
  return Recaller(cached, request, as_of_ms, calendar, threshold).Run(fiber);
}

}  // namespace lockstep::docs::memory
