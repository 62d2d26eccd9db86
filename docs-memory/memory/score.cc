#include "docs-memory/memory/score.h"

#include <algorithm>
#include <numeric>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/question.h"
#include "docs-memory/memory/tiers.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {
namespace {

Fraction PenaltyFactor(const Memory& memory) {
  if (memory.superseded_by) return Percent(50);
  const std::optional<Tier> pinned = TierNamed(memory.String("tier"));
  return pinned ? TierFactor(*pinned) : kOne;
}

void AppendMatch(const Memory& memory, const Score& score, const KeywordMatcher& keywords,
                 std::vector<std::string>& why) {
  if (score.inherited_from) {
    why.push_back("newer than the match " + IdText(*score.inherited_from));
    return;
  }
  const bool is_by_author = score.parts[kAuthor] > 0 && score.signals[kAuthor] == kOne &&
                            !memory.String("author").empty();
  if (score.signals[kWords] > 0 || score.parts[kThread] > 0) {
    const std::vector<std::string> matched = keywords.FindIn(memory.text());
    if (!matched.empty()) {
      why.push_back("matches '" + absl::StrJoin(matched, "', '") + "'");
    } else if (!is_by_author) {
      why.emplace_back(memory.String("thread").empty() ? "matches another indexed field"
                                                       : "near a match in its thread");
    }
  }
  if (score.signals[kVector] > 0) why.push_back("cosine " + FractionText(score.signals[kVector]));
  if (is_by_author) why.push_back("by " + std::string(memory.String("author")));
  if (score.parts[kTime] > 0) why.push_back("time fits " + FractionText(score.signals[kTime]));
}

std::string AgeText(const Memory& memory, int64_t now_ms) {
  const int64_t days = memory.IdleMs(now_ms) / kDayMs;
  const std::string span =
      days == 0 ? "under a day" : absl::StrCat(days, days == 1 ? " day" : " days");
  return memory.used_ms > memory.at_ms() ? "used " + span + " ago" : span + " old";
}

void AppendDoubts(const Memory& memory, std::vector<std::string>& why) {
  if (!memory.conflicts.empty())
    why.emplace_back("in conflict with a change on another device: set its text to decide");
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

Score ScoreOfMatch(const Memory& memory, Signals match, const Signals& weights, int64_t now_ms) {
  match[kImportance] = memory.importance();
  match[kRecency] = RecencyOf(memory, now_ms);
  match[kTrust] = memory.trust();
  return WeighSignals(match, weights, PenaltyFactor(memory));
}

Score WeighSignals(const Signals& signals, const Signals& weights, Fraction factor) {
  Score score{signals};
  const Fraction all_weights = std::accumulate(weights.begin(), weights.end(), Fraction{0});
  for (size_t i = 0; i < kSignalCount; ++i) {
    score.parts[i] = score.signals[i] * weights[i] * factor / (all_weights * kOne);
    score.total += score.parts[i];
  }
  return score;
}

Document ExplainMatch(const Memory& memory, const Score& score, const KeywordMatcher& keywords,
                      int64_t repeats, int64_t now_ms) {
  std::vector<std::string> why;
  AppendMatch(memory, score, keywords, why);
  why.push_back("importance " + FractionText(score.signals[kImportance]));
  why.push_back("trust " + FractionText(score.signals[kTrust]));
  why.push_back(AgeText(memory, now_ms));
  why.push_back(std::string(TierName(TierOf(memory, now_ms))) + " tier");
  if (repeats > 0) why.push_back(absl::StrCat("remembered ", repeats + 1, " times"));
  AppendDoubts(memory, why);
  DocumentBuilder parts;
  for (size_t i = 0; i < kSignalCount; ++i) {
    if (i <= kTrust || score.parts[i] > 0)
      parts.Add(kSignalNames[i], FractionValue(score.parts[i]));
  }
  return {{"score", FractionValue(score.total)},
          {"why", absl::StrJoin(why, "; ")},
          {"parts", parts.Build()}};
}

}  // namespace lockstep::docs::memory
