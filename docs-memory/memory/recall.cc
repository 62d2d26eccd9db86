#include "docs-memory/memory/recall.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_join.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"
#include "docs-memory/store/text_rows.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

// How many candidates each search contributes, in successive attempts to fill the budget.
constexpr int64_t kWidths[] = {200, 1600, 12'800};

// There is no wider attempt once the candidates take more memory than this.
constexpr size_t kBytesToWidenMax = size_t{8} << 20;

struct Ranked final {
  Memory memory;
  Score score;
  int64_t repeats = 0;
};

bool RanksBefore(const Ranked& a, const Ranked& b) {
  if (a.score.total != b.score.total) return a.score.total > b.score.total;
  if (mutant::Enabled(mutant::kM391TiesByArrival))
    return a.memory.stored.meta.sequence > b.memory.stored.meta.sequence;
  if (a.memory.at_ms() != b.memory.at_ms()) return a.memory.at_ms() > b.memory.at_ms();
  return Compare(a.memory.id(), b.memory.id()) < 0;
}

// Keeps the best of each group of repeats. Compares the texts and ignores detected links, which an
// edit in another store may have outdated.
std::vector<Ranked> FoldRepeats(std::vector<Ranked> ranked) {
  std::vector<Ranked> kept;
  std::map<std::array<std::string, 3>, size_t> place_by_text;
  std::map<std::string, size_t> place_by_id;
  for (Ranked& one : ranked) {
    const Memory& memory = one.memory;
    size_t place = kept.size();
    for (const Link& link : memory.links) {
      if (link.type != kRepeats || !link.reason.empty()) continue;
      const auto other = place_by_id.find(KeyOf(link.other));
      if (other != place_by_id.end()) place = other->second;
    }
    const std::array text{std::string(memory.String("user")), std::string(memory.String("key")),
                          RepeatSignature(memory.text())};
    place = place_by_text.emplace(text, place).first->second;
    place_by_id[KeyOf(memory.id())] = place;
    if (place == kept.size()) {
      kept.push_back(std::move(one));
    } else {
      ++kept[place].repeats;
    }
  }
  return kept;
}

// The union of several searches.
struct Candidates final {
  std::vector<Memory> memories;
  std::map<std::string, int64_t> bm25;  // of each of them, by the key of its id
  int64_t bm25_best = 1;
  size_t bytes = 0;
  bool has_more = false;  // a search reached its limit
};

// One run of Recall.
class Ranker final {
 public:
  Ranker(const MemoryView& view, const RecallRequest& request)
      : view_(view),
        request_(request),
        now_ms_(request.now_ms.value_or(view.now_ms)),
        keywords_(Keywords(request.query, kSearchWordsMax)),
        search_(absl::StrJoin(keywords_, " ")),
        weights_(request.weights) {
    if (request.query.empty()) weights_[kWords] = 0;
    if (!request.vector) weights_[kVector] = 0;
  }

  absl::StatusOr<Recalled> Run(Fiber& fiber) {
    if (weights_ == Signals{})
      return Error(ErrorCode::kCommand, "weights", "",
                   "at least one signal in use needs a weight above 0");
    if (request_.vector) {
      ASSIGN_OR_RETURN(near_, view_.CheckVectorOf(fiber, request_.vector_model, *request_.vector));
    }
    std::vector<Ranked> ranked;
    for (const int64_t width : kWidths) {
      Candidates candidates;
      RETURN_IF_ERROR(Gather(fiber, width, candidates));
      RETURN_IF_ERROR(view_.Annotate(fiber, candidates.memories));
      ranked = Rank(candidates);
      if (candidates.bytes > kBytesToWidenMax) break;
      if (!candidates.has_more || std::ssize(ranked) >= request_.budget.items) break;
    }
    return FillBudget(std::move(ranked));
  }

 private:
  absl::Status Gather(Fiber& fiber, int64_t width, Candidates& candidates) const {
    if (request_.query.empty() && !request_.vector) {
      RETURN_IF_ERROR(Search(fiber, "", {.sort = {{"at", -1}}, .limit = width}, candidates));
      return Search(fiber, "", {.sort = {{"importance", -1}, {"at", -1}}, .limit = width},
                    candidates);
    }
    if (!search_.empty()) RETURN_IF_ERROR(Search(fiber, search_, {.limit = width}, candidates));
    if (!request_.vector) return absl::OkStatus();
    const bool has_more_by_words = candidates.has_more;
    RETURN_IF_ERROR(
        Search(fiber, "", {.near = {{"vector", *request_.vector}}, .limit = width}, candidates));
    return has_more_by_words ? CompleteBm25(fiber, candidates) : absl::OkStatus();
  }

  absl::Status Search(Fiber& fiber, const std::string& search, const FindOptions& options,
                      Candidates& candidates) const {
    int64_t count = 0;
    Document filter = request_.filter;
    if (!options.near.empty() && !request_.vector_model.empty())
      filter = {{"vectorModel", request_.vector_model}, {"$and", Value::Array({filter})}};
    return view_.ForEach(fiber, filter, search, options, [&](Memory memory) {
      if (++count == options.limit) candidates.has_more = true;
      candidates.bytes += memory.stored.document.bytes().size();
      const int64_t bm25 = search.empty() ? 0 : std::max<int64_t>(memory.stored.score, 1);
      candidates.bm25_best = std::max(candidates.bm25_best, bm25);
      if (candidates.bm25.emplace(KeyOf(memory.id()), bm25).second)
        candidates.memories.push_back(std::move(memory));
      return absl::OkStatus();
    });
  }

  // A candidate by vector may match words, too, below the limit of the search for words. The plan
  // of that search has all scores, and reads no document.
  absl::Status CompleteBm25(Fiber& fiber, Candidates& candidates) const {
    const Document search{{"$text", Document{{"$search", search_}}}};
    ASSIGN_OR_RETURN(Filter filter, Filter::Parse(search.view()));
    const CollectionInfo& info = *view_.state->catalog->Find(view_.collection);
    ASSIGN_OR_RETURN(const Plan plan,
                     PlanFind(fiber, *view_.state->view, info, filter, SortSpec(), "", false));
    const IndexScan& scan = plan.scans[0];
    for (size_t i = 0; i < scan.text_scores.size(); ++i) {
      const auto candidate = candidates.bm25.find(scan.ranges[i].begin);
      if (candidate != candidates.bm25.end()) candidate->second = scan.text_scores[i];
    }
    return absl::OkStatus();
  }

  // Takes the memories out of `candidates`.
  std::vector<Ranked> Rank(Candidates& candidates) const {
    std::vector<Ranked> ranked;
    for (Memory& memory : candidates.memories) {
      if (!request_.tiers.empty() && !request_.tiers.contains(TierOf(memory, now_ms_))) continue;
      // Rounded up, so that every match counts.
      const int64_t best = candidates.bm25_best;
      const Fraction words = (candidates.bm25[KeyOf(memory.id())] * kOne + best - 1) / best;
      const Fraction cosine = near_ && (request_.vector_model.empty() ||
                                        memory.String("vectorModel") == request_.vector_model)
                                  ? CosineOf(*near_, memory)
                                  : 0;
      const Score score = ScoreOf(memory, words, cosine, weights_, now_ms_);
      ranked.push_back({std::move(memory), score});
    }
    std::sort(ranked.begin(), ranked.end(), RanksBefore);
    return FoldRepeats(std::move(ranked));
  }

  Recalled FillBudget(std::vector<Ranked> ranked) const {
    Recalled recalled;
    ResultList results(request_.budget, now_ms_);
    int64_t omitted = 0;
    for (Ranked& one : ranked) {
      if (results.is_full() || one.score.total < request_.score_min) break;
      if (results.HasRoomFor(one.memory) &&
          results.Add(one.memory,
                      ExplainScore(one.memory, one.score, keywords_, one.repeats, now_ms_))) {
        recalled.memories.push_back(std::move(one.memory));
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
  const int64_t now_ms_;
  const std::vector<std::string> keywords_;
  const std::string search_;
  Signals weights_;
  std::optional<NearSearch> near_;
};

}  // namespace

absl::StatusOr<Recalled> Recall(Fiber& fiber, const MemoryView& view,
                                const RecallRequest& request) {
  RETURN_IF_ERROR(request.budget.Check());
  if (request.query.size() > kTextBytesMax)
    return Error(ErrorCode::kCommand, "query", "", "is longer than 64 KiB; shorten it");
  return Ranker(view, request).Run(fiber);
}

}  // namespace lockstep::docs::memory
