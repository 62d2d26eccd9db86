#include "docs-memory/memory/tiers.h"

#include "docs-memory/memory/dates.h"

namespace lockstep::docs::memory {
namespace {

constexpr Fraction kImportanceToPromote = Percent(70);
constexpr int64_t kUsesToPromote = 3;
constexpr int64_t kWorkingFadeMs = 30 * kDayMs;
constexpr int64_t kLongTermFadeMs = 365 * kDayMs;
constexpr int64_t kHalfRecencyMs = 7 * kDayMs;
constexpr int64_t kLongTermHalfRecencyMs = 90 * kDayMs;

}  // namespace

std::string_view TierName(Tier tier) {
  constexpr std::string_view kNames[] = {"working", "long-term", "archive"};
  return kNames[static_cast<size_t>(tier)];
}

std::optional<Tier> TierNamed(std::string_view name) {
  for (const Tier tier : kTiers) {
    if (TierName(tier) == name) return tier;
  }
  return std::nullopt;
}

Tier TierOf(const Memory& memory, int64_t now_ms) {
  if (const auto pinned = TierNamed(memory.String("tier"))) return *pinned;
  if (memory.superseded_by || HasEndedBy(memory, now_ms)) return Tier::kArchive;
  return TierByUse(memory.importance(), memory.uses + memory.CountLinks(kRepeats),
                   memory.IdleMs(now_ms));
}

Tier TierByUse(Fraction importance, int64_t uses, int64_t idle_ms) {
  const bool is_promoted = importance >= kImportanceToPromote || uses >= kUsesToPromote;
  if (idle_ms >= (is_promoted ? kLongTermFadeMs : kWorkingFadeMs)) return Tier::kArchive;
  return is_promoted ? Tier::kLongTerm : Tier::kWorking;
}

Fraction RecencyIn(Tier tier, int64_t idle_ms) {
  const int64_t half_ms = tier == Tier::kLongTerm ? kLongTermHalfRecencyMs : kHalfRecencyMs;
  return kOne * half_ms / (half_ms + idle_ms);
}

Fraction RecencyOf(const Memory& memory, int64_t now_ms) {
  return RecencyIn(TierOf(memory, now_ms), memory.IdleMs(now_ms));
}

}  // namespace lockstep::docs::memory
