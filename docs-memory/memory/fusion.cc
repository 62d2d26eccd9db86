#include "docs-memory/memory/fusion.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

#include "docs-memory/memory/centred_query.h"
#include "docs-memory/memory/memory_view.h"
#include "framework/base/check.h"

namespace lockstep::docs::memory {
namespace {

// bench/README.md says on which data this was tuned.
constexpr Fraction kCentredShare = Percent(67);
// The weaker kind of evidence still orders what the stronger does not find.
constexpr Fraction kWeightShareMin = Percent(10);
// The part of the signal's range that keeps the order of memories without any similarity.
constexpr Fraction kDissimilarRange = Percent(10);
// How many of the best candidates stand for the topic, and their weight beside the query's.
constexpr size_t kTopicExamples = 3;
constexpr Fraction kTopicWeight = Percent(50);

struct Similarities final {
  std::vector<Fraction> of_match;  // at most 1; about 0 for an ordinary neighbour
  Fraction best_cosine = 0;
  std::vector<VectorComponents> directions;  // if centred; empty for a match without a vector
};

// Models differ in the cosine of unrelated texts, so it counts from that of the farthest neighbour.
Similarities MeasureSimilarities(const NearSearch& near, std::span<const VectorMatch> matches,
                                 bool is_centred) {
  Similarities result;
  std::vector<const Memory*> neighbours;
  Fraction floor = kOne;
  for (const auto& [memory, is_nearest] : matches) {
    const Fraction cosine = memory == nullptr ? 0 : CosineOf(near, *memory);
    result.of_match.push_back(cosine);
    result.best_cosine = std::max(result.best_cosine, cosine);
    if (memory == nullptr || !is_nearest) continue;
    neighbours.push_back(memory);
    floor = std::min(floor, cosine);
  }
  floor = floor * std::ssize(neighbours) / (std::ssize(neighbours) + kNeighboursAtOrigin);
  for (Fraction& one : result.of_match)
    one = std::max(-kOne, (one - floor) * kOne / (kOne - floor));
  if (!is_centred) return result;
  const CentredQuery centred(near, neighbours);
  result.directions.resize(matches.size());
  for (size_t i = 0; i < matches.size(); ++i) {
    if (matches[i].memory == nullptr) continue;
    Fraction& one = result.of_match[i];
    result.directions[i] = centred.DirectionOf(*matches[i].memory);
    one += (CosineBetween(centred.direction(), result.directions[i]) - one) * kCentredShare / kOne;
  }
  return result;
}

Fraction VectorSignal(Fraction similarity, Fraction worst, Fraction best) {
  if (similarity > 0) return kDissimilarRange + (kOne - kDissimilarRange) * similarity / best;
  return worst == 0 ? 0 : kDissimilarRange * (worst - similarity) / worst;
}

// With equal evidence, the weights stay as the caller gave them.
void ShiftWeights(Fraction of_words, Fraction of_vector, Signals& weights) {
  const int64_t both = std::max<int64_t>(1, of_words * of_words + of_vector * of_vector);
  const Fraction share =
      std::clamp(of_words * of_words * kOne / both, kWeightShareMin, kOne - kWeightShareMin);
  for (const Signal signal : {kWords, kThread, kVector})
    weights[signal] = ScaleUp(weights[signal], 2 * (signal == kVector ? kOne - share : share));
}

// Pseudo-relevance feedback: the best candidates show how this scope words the topic, so those that
// resemble them rise. One rule applies to all, so equal vectors keep equal signals, and time orders
// an event's recurrences. Nothing changes if the best candidate would be outvoted.
void FavourTopic(const std::vector<VectorComponents>& directions, Shortlist& list) {
  const auto total_of = [&](size_t i, Fraction of_vector) {
    Signals signals = list.candidates[i].signals;
    signals[kVector] = of_vector;
    return std::inner_product(signals.begin(), signals.end(), list.weights.begin(), int64_t{0});
  };
  std::vector<std::pair<int64_t, size_t>> order;  // the best first
  for (size_t i = 0; i < directions.size(); ++i) {
    if (!directions[i].empty())
      order.emplace_back(-total_of(i, list.candidates[i].signals[kVector]), i);
  }
  if (order.size() <= kTopicExamples) return;
  std::ranges::sort(order);
  std::vector<VectorComponents> examples;
  for (const auto& [score, i] : std::span(order).first(kTopicExamples))
    examples.push_back(directions[i]);
  const VectorComponents topic = MeanDirection(examples);
  const auto lift_of = [&](size_t i) {
    return ScaleUp(std::max<Fraction>(CosineBetween(topic, directions[i]), 0), kTopicWeight);
  };
  const size_t best = order.front().second;
  const Fraction lift_max = lift_of(best);
  std::vector<Fraction> raised(directions.size());
  for (const auto& [score, i] : order)
    raised[i] = list.candidates[i].signals[kVector] + std::min(lift_of(i), lift_max);
  const Fraction highest = std::max(kOne, std::ranges::max(raised));
  for (Fraction& one : raised) one = one * kOne / highest;
  for (const auto& [score, i] : order) {
    if (total_of(i, raised[i]) > total_of(best, raised[best])) return;
  }
  for (const auto& [score, i] : order) list.candidates[i].signals[kVector] = raised[i];
}

}  // namespace

void FuseVectors(const NearSearch& near, std::span<const VectorMatch> matches, Shortlist& list) {
  CHECK_EQ(matches.size(), list.candidates.size());
  if (matches.empty() || list.weights[kVector] == 0) return;
  const Fraction words_weight = list.weights[kWords];
  if (words_weight > 0 && std::ranges::none_of(matches, &VectorMatch::is_nearest)) {
    list.weights[kVector] = 0;
    return;
  }
  // A search by vector alone keeps the order of the cosine.
  const auto [similarities, cosine, directions] =
      MeasureSimilarities(near, matches, words_weight > 0);
  const auto [worst, best] = std::ranges::minmax(similarities);
  if (words_weight > 0) ShiftWeights(list.coverage, std::max<Fraction>(best, 0), list.weights);
  // A memory that is not embedded yet gets back the weight that its words have lost.
  const Fraction refund = std::clamp<Fraction>(
      (words_weight - list.weights[kWords]) * kOne / list.weights[kVector], 0, kOne);
  for (size_t i = 0; i < matches.size(); ++i) {
    Signals& signals = list.candidates[i].signals;
    signals[kVector] = matches[i].memory == nullptr ? ScaleUp(signals[kWords], refund)
                                                    : VectorSignal(similarities[i], worst, best);
  }
  FavourTopic(directions, list);
  // A shared word raises the cosine too, so a partial match adds little to it.
  list.evidence = cosine + ScaleUp(kOne - cosine, ScaleUp(list.evidence, list.evidence));
}

}  // namespace lockstep::docs::memory
