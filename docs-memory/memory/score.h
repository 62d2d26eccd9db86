// The score of a memory, and its explanation.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SCORE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SCORE_H_

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/question.h"
#include "docs-memory/memory/tiers.h"

namespace lockstep::docs::memory {

enum Signal : uint8_t {
  kWords,
  kVector,
  kImportance,
  kRecency,
  kTrust,
  kThread,
  kAuthor,
  kTime,
  kSignalCount
};
inline constexpr std::string_view kSignalNames[] = {"words", "vector", "importance", "recency",
                                                    "trust", "thread", "author",     "time"};
using Signals = std::array<Fraction, kSignalCount>;
inline constexpr Signals kDefaultWeights = {kOne,        kOne,        Percent(20), Percent(10),
                                            Percent(20), Percent(50), Percent(45), Percent(70)};

struct Score final {
  Signals signals = {};  // each from 0 to 1
  Signals parts = {};    // what each adds to the total
  Fraction total = 0;
  // The id of an outdated memory whose match with the query counts for this one.
  std::optional<Value> inherited_from = {};
};

// For a pinned tier only, because recency already accounts for the age of a memory.
constexpr Fraction TierFactor(Tier tier) { return tier == Tier::kArchive ? Percent(90) : kOne; }
// The weighted mean, times `factor`. REQUIRES: some weight is positive.
Score WeighSignals(const Signals& signals, const Signals& weights, Fraction factor);
// Takes importance, recency and trust from the annotated memory, and the rest from `match`.
Score ScoreOfMatch(const Memory& memory, Signals match, const Signals& weights, int64_t now_ms);

// `words` and `cosine` say how well the memory fits the query. REQUIRES: it is annotated, and some
// weight is positive.
Score ScoreOf(const Memory& memory, Fraction words, Fraction cosine, const Signals& weights,
              int64_t now_ms);

// {score, why, parts}. `repeats` counts the other memories that this result stands for.
Document ExplainScore(const Memory& memory, const Score& score,
                      const std::vector<std::string>& keywords, int64_t repeats, int64_t now_ms);
Document ExplainMatch(const Memory& memory, const Score& score, const KeywordMatcher& keywords,
                      int64_t repeats, int64_t now_ms);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SCORE_H_
