// The score of a memory, and its explanation.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SCORE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SCORE_H_

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/memory.h"

namespace lockstep::docs::memory {

enum Signal : uint8_t { kWords, kVector, kImportance, kRecency, kTrust, kSignalCount };
inline constexpr std::string_view kSignalNames[] = {"words", "vector", "importance", "recency",
                                                    "trust"};
using Signals = std::array<Fraction, kSignalCount>;
inline constexpr Signals kDefaultWeights = {kOne, kOne, Percent(20), Percent(10), Percent(20)};

struct Score final {
  Signals signals = {};  // each from 0 to 1
  Signals parts = {};    // what each adds to the total
  Fraction total = 0;
};

// `words` and `cosine` say how well the memory fits the query. REQUIRES: it is annotated, and some
// weight is positive.
Score ScoreOf(const Memory& memory, Fraction words, Fraction cosine, const Signals& weights,
              int64_t now_ms);

// {score, why, parts}. `repeats` counts the other memories that this result stands for.
Document ExplainScore(const Memory& memory, const Score& score,
                      const std::vector<std::string>& keywords, int64_t repeats, int64_t now_ms);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SCORE_H_
