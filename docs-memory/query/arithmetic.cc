#include "docs-memory/query/arithmetic.h"

#include <bit>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "docs-memory/bson/number.h"
#include "docs-memory/query/computed_value.h"

namespace lockstep::docs {

double AsDouble(ValueRef number) {
  if (number.is(Type::kInt32)) return number.int32();
  if (number.is(Type::kInt64)) return static_cast<double>(number.int64());
  if (number.is(Type::kDouble)) return std::bit_cast<double>(number.double_bits());
  return AsDouble(DecimalToDouble(number));
}

Value DoubleResult(double number) {
  return std::isnan(number) ? CanonicalNan(Value(number)) : Value(number);
}

Value WideningAdd(ValueRef a, ValueRef b) {
  auto sum = Add(a, b);
  return sum.ok() ? *std::move(sum) : Value(AsDouble(a) + AsDouble(b));
}

Value WideningSubtract(ValueRef a, ValueRef b) {
  if (a.is(Type::kDecimal) || b.is(Type::kDecimal))
    return WideningAdd(a, WideningMultiply(b, Value(-1)));
  int64_t difference = 0;
  if (a.is(Type::kDouble) || b.is(Type::kDouble) ||
      __builtin_sub_overflow(*Truncated(a), *Truncated(b), &difference))
    return DoubleResult(AsDouble(a) - AsDouble(b));
  return a.is(Type::kInt32) && b.is(Type::kInt32) ? NarrowestInteger(difference)
                                                  : Value(difference);
}

Value WideningMultiply(ValueRef a, ValueRef b) {
  auto product = Multiply(a, b);
  return product.ok() ? *std::move(product) : Value(AsDouble(a) * AsDouble(b));
}

Value Quotient(ValueRef a, ValueRef b) {
  if (a.is(Type::kDecimal) || b.is(Type::kDecimal)) return DecimalQuotient(a, b);
  return DoubleResult(AsDouble(a) / AsDouble(b));
}

// Decimals are computed exactly, in time quadratic in their exponent.
uint64_t ArithmeticSteps(ValueRef value) {
  if (!value.is(Type::kDecimal)) return 1;
  const int64_t exponent = DecimalExponent(value);
  return static_cast<uint64_t>(16 + exponent * exponent / 1024);
}

}  // namespace lockstep::docs
