#include "docs-memory/memory/score.h"

#include <algorithm>
#include <numeric>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/tiers.h"
#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {
namespace {

Fraction PenaltyFactor(const Memory& memory, int64_t now_ms) {
  if (memory.superseded_by) return Percent(50);
  return TierOf(memory, now_ms) == Tier::kArchive ? Percent(90) : kOne;
}

std::string MatchedWords(const Memory& memory, std::vector<std::string> keywords) {
  const std::vector<std::string> stems = WordsOf(memory.text(), kWordForm);
  std::erase_if(keywords, [&](const std::string& word) {
    return std::find(stems.begin(), stems.end(), kWordForm.Of(word)) == stems.end();
  });
  return keywords.empty() ? "another indexed field" : "'" + absl::StrJoin(keywords, "', '") + "'";
}

std::string AgeText(const Memory& memory, int64_t now_ms) {
  const int64_t days = memory.IdleMs(now_ms) / kDayMs;
  const std::string span =
      days == 0 ? "under a day" : absl::StrCat(days, days == 1 ? " day" : " days");
  return memory.used_ms > memory.at_ms() ? "used " + span + " ago" : span + " old";
}

void AppendDoubts(const Memory& memory, std::vector<std::string>& why) {
  if (memory.superseded_by) {
    why.push_back("superseded by " + IdText(*memory.superseded_by));
    return;
  }
  std::set<std::string> replaced;
  std::set<std::string> others;
  for (const Link& link : memory.links) {
    if (link.type == kSupersedes || link.reason == kSameKey) replaced.insert(IdText(link.other));
    if (link.type == kContradicts) others.insert(IdText(link.other));
  }
  for (const std::string& id : replaced) others.erase(id);
  if (!replaced.empty()) why.push_back("supersedes " + absl::StrJoin(replaced, ", "));
  if (!others.empty()) why.push_back("may contradict " + absl::StrJoin(others, ", "));
}

}  // namespace

Score ScoreOf(const Memory& memory, Fraction words, Fraction cosine, const Signals& weights,
              int64_t now_ms) {
  Score score;
  score.signals = {words, cosine, memory.importance(), RecencyOf(memory, now_ms), memory.trust()};
  const Fraction all_weights = std::accumulate(weights.begin(), weights.end(), Fraction{0});
  const Fraction factor = PenaltyFactor(memory, now_ms);
  for (size_t i = 0; i < kSignalCount; ++i) {
    score.parts[i] = score.signals[i] * weights[i] * factor / (all_weights * kOne);
    score.total += score.parts[i];
  }
  return score;
}

Document ExplainScore(const Memory& memory, const Score& score,
                      const std::vector<std::string>& keywords, int64_t repeats, int64_t now_ms) {
  std::vector<std::string> why;
  if (score.signals[kWords] > 0) why.push_back("matches " + MatchedWords(memory, keywords));
  if (score.signals[kVector] > 0) why.push_back("cosine " + FractionText(score.signals[kVector]));
  why.push_back("importance " + FractionText(score.signals[kImportance]));
  why.push_back("trust " + FractionText(score.signals[kTrust]));
  why.push_back(AgeText(memory, now_ms));
  why.push_back(std::string(TierName(TierOf(memory, now_ms))) + " tier");
  if (repeats > 0) why.push_back(absl::StrCat("remembered ", repeats + 1, " times"));
  AppendDoubts(memory, why);
  DocumentBuilder parts;
  for (size_t i = 0; i < kSignalCount; ++i)
    parts.Add(kSignalNames[i], FractionValue(score.parts[i]));
  return {{"score", FractionValue(score.total)},
          {"why", absl::StrJoin(why, "; ")},
          {"parts", parts.Build()}};
}

}  // namespace lockstep::docs::memory
