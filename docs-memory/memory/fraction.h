// Fixed-point numbers for scores, so that every machine ranks alike.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_FRACTION_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_FRACTION_H_

#include <cstdint>
#include <optional>
#include <string>

#include "docs-memory/bson/value.h"

namespace lockstep::docs::memory {

// In units of 1/10,000.
using Fraction = int64_t;
inline constexpr Fraction kOne = 10'000;
constexpr Fraction Percent(int64_t percent) { return percent * kOne / 100; }

// Rounds to the nearest. Returns nothing unless the value is a number from 0 to `max`.
std::optional<Fraction> ToFraction(ValueRef value, int32_t max = 1);
Value FractionValue(Fraction fraction);
// Two decimals: "0.85".
std::string FractionText(Fraction fraction);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_FRACTION_H_
