#include "docs-memory/memory/fraction.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/number.h"

namespace lockstep::docs::memory {

std::optional<Fraction> ToFraction(ValueRef value, int32_t max) {
  if (!IsNumber(value.type) || CompareNumbers(value, Value(0)) < 0 ||
      CompareNumbers(value, Value(max)) > 0)
    return std::nullopt;
  const auto halves = Multiply(value, Value(2 * kOne));
  if (!halves.ok()) return std::nullopt;
  return (Truncated(*halves).value_or(0) + 1) / 2;
}

Value FractionValue(Fraction fraction) {
  return static_cast<double>(fraction) / kOne;  // lint: allow(float) for replies only
}

std::string FractionText(Fraction fraction) {
  const int64_t percent = (fraction * 100 + kOne / 2) / kOne;
  return absl::StrCat(percent / 100, ".", absl::Dec(percent % 100, absl::kZeroPad2));
}

}  // namespace lockstep::docs::memory
