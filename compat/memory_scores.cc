#include "docs-memory/memory/score.h"
#include "docs-memory/memory/statement.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {

Score ScoreOf(const Memory& memory, Fraction words, Fraction cosine, const Signals& weights,
              int64_t now_ms) {
  return ScoreOfMatch(
      memory, {words, cosine},
      {weights[kWords], weights[kVector], weights[kImportance], weights[kRecency], weights[kTrust]},
      now_ms);
}

Document ExplainScore(const Memory& memory, const Score& score,
                      const std::vector<std::string>& keywords, int64_t repeats, int64_t now_ms) {
  return ExplainMatch(memory, score, KeywordMatcher(keywords, kWordForm), repeats, now_ms);
}

std::optional<Relation> CompareWording(std::string_view a, std::string_view b) {
  if (RepeatSignature(a) == RepeatSignature(b)) return Relation{kRepeats, "the same words"};
  return Statement(a).Compare(Statement(b));
}

}  // namespace lockstep::docs::memory
