// The rules for promotion and fading. A tier is computed from a memory and the time.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_TIERS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_TIERS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "docs-memory/memory/memory.h"

namespace lockstep::docs::memory {

enum class Tier : uint8_t { kWorking, kLongTerm, kArchive };
inline constexpr Tier kTiers[] = {Tier::kWorking, Tier::kLongTerm, Tier::kArchive};

// "working", "long-term", "archive".
std::string_view TierName(Tier tier);
std::optional<Tier> TierNamed(std::string_view name);

// The tier of a memory that is neither pinned nor superseded. `uses` includes repeats.
Tier TierByUse(Fraction importance, int64_t uses, int64_t idle_ms);
Fraction RecencyIn(Tier tier, int64_t idle_ms);

// Both REQUIRE an annotated memory.
Tier TierOf(const Memory& memory, int64_t now_ms);
// 1 for a memory that was just written or used; falls toward 0, more slowly in the long-term tier.
Fraction RecencyOf(const Memory& memory, int64_t now_ms);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_TIERS_H_
