// Expression operators on numbers.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "docs-memory/bson/number.h"
#include "docs-memory/query/arithmetic.h"
#include "docs-memory/query/expression_node.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool HasIntegerType(ValueRef value) { return value.is(Type::kInt32) || value.is(Type::kInt64); }
bool IsZero(ValueRef number) { return CompareNumbers(number, Value(0)) == 0; }

Value IntegerLikeOperands(const OperatorCall& call, int64_t result) {
  return call[0].is(Type::kInt32) && call[1].is(Type::kInt32) ? NarrowestInteger(result)
                                                              : Value(result);
}

// Charges for the operands, then applies the operator.
template <Evaluated (*kApply)(OperatorCall&)>
Evaluated Charged(OperatorCall& call) {
  uint64_t steps = 0;
  for (size_t i = 0; i < call.size(); ++i) steps = std::max(steps, ArithmeticSteps(call[i]));
  RETURN_IF_ERROR(call.work().Charge(steps * call.size()));
  return kApply(call);
}

Evaluated RoundedDate(const OperatorCall& call, ValueRef ms) {
  const auto whole =
      HasIntegerType(ms) ? Truncated(ms) : Truncated(Value(std::round(AsDouble(ms))));
  if (!whole) return call.Needs("a result within the range of dates", ms);
  return Value::Date(*whole);
}

Evaluated ApplyAdd(OperatorCall& call) {
  Value sum(0);
  bool has_date = false;
  for (size_t i = 0; i < call.size(); ++i) {
    ValueRef term = call[i];
    if (term.is(Type::kDate) && !std::exchange(has_date, true)) term.type = Type::kInt64;
    if (!IsNumber(term.type)) return call.Needs("numbers and at most one date", term);
    sum = WideningAdd(sum, term);
  }
  if (has_date) return RoundedDate(call, sum);
  return sum;
}

Evaluated ApplySubtract(OperatorCall& call) {
  const ValueRef a = call[0];
  const ValueRef b = call[1];
  if (a.is(Type::kDate) && b.is(Type::kDate))
    return WideningSubtract(Value(a.int64()), Value(b.int64()));
  if (!IsNumber(b.type)) return call.Needs("a number, or two dates", b);
  if (a.is(Type::kDate)) return RoundedDate(call, WideningSubtract(Value(a.int64()), b));
  if (!IsNumber(a.type)) return call.Needs("a number or a date", a);
  return WideningSubtract(a, b);
}

Evaluated ApplyMultiply(OperatorCall& call) {
  Value product(1);
  for (size_t i = 0; i < call.size(); ++i) product = WideningMultiply(product, call[i]);
  return product;
}

Evaluated ApplyDivide(OperatorCall& call) {
  if (IsZero(call[1])) return call.Needs("a divisor that is not zero", call[1]);
  return Quotient(call[0], call[1]);
}

Evaluated ApplyMod(OperatorCall& call) {
  if (IsZero(call[1])) return call.Needs("a divisor that is not zero", call[1]);
  if (call[0].is(Type::kDecimal) || call[1].is(Type::kDecimal))
    return DecimalRemainder(call[0], call[1]);
  if (!HasIntegerType(call[0]) || !HasIntegerType(call[1]))
    return DoubleResult(std::fmod(AsDouble(call[0]), AsDouble(call[1])));
  // INT64_MIN % -1 traps.
  return IntegerLikeOperands(call, call.Integer(1) == -1 ? 0 : call.Integer(0) % call.Integer(1));
}

Evaluated ApplyAbs(OperatorCall& call) {
  if (call[0].is(Type::kDouble)) return Value(std::abs(AsDouble(call[0])));
  return WideningMultiply(call[0], Value(CompareNumbers(call[0], Value(0)) < 0 ? -1 : 1));
}

// Rounds in decimal, so that the exact value of a double decides a tie.
Evaluated RoundOperand(OperatorCall& call, Rounding rounding) {
  const int64_t places = call.Has(1) ? call.Integer(1) : 0;
  if (places < -20 || places > 100) return call.Needs("-20 to 100 places", call[1]);
  if (HasIntegerType(call[0]) && places >= 0) return call.operand(0);
  Value rounded = RoundToDecimal(call[0], static_cast<int>(places), rounding);
  RETURN_IF_ERROR(call.work().Charge(ArithmeticSteps(rounded) + ArithmeticSteps(call[0])));
  if (call[0].is(Type::kDecimal)) return rounded;
  const auto whole = HasIntegerType(call[0]) ? Truncated(rounded) : std::nullopt;
  if (!whole) return DecimalToDouble(rounded);
  return call[0].is(Type::kInt32) ? NarrowestInteger(*whole) : Value(*whole);
}

template <Rounding kRounding>
Evaluated ApplyRounding(OperatorCall& call) {
  return RoundOperand(call, kRounding);
}

// nullopt if the result is not an int64.
std::optional<int64_t> IntegerPower(int64_t base, int64_t exponent) {
  if (base == 1 || base == -1) return exponent % 2 == 0 ? 1 : base;
  if (exponent < 0) return std::nullopt;
  int64_t power = 1;
  for (; exponent > 0 && power != 0; --exponent) {
    if (__builtin_mul_overflow(power, base, &power)) return std::nullopt;
  }
  return power;
}

Evaluated ApplyPow(OperatorCall& call) {
  if (IsZero(call[0]) && AsDouble(call[1]) < 0)
    return call.Needs("an exponent that is not negative if the base is zero", call[1]);
  if (HasIntegerType(call[0]) && HasIntegerType(call[1])) {
    if (const auto power = IntegerPower(call.Integer(0), call.Integer(1)))
      return IntegerLikeOperands(call, *power);
  }
  return DoubleResult(std::pow(AsDouble(call[0]), AsDouble(call[1])));
}

Evaluated ApplySqrt(OperatorCall& call) {
  if (AsDouble(call[0]) < 0) return call.Needs("a number that is not negative", call[0]);
  return DoubleResult(std::sqrt(AsDouble(call[0])));
}

Evaluated ApplyExp(OperatorCall& call) { return DoubleResult(std::exp(AsDouble(call[0]))); }

Evaluated ApplyLogarithm(OperatorCall& call) {
  const double number = AsDouble(call[0]);
  if (number <= 0) return call.Needs("a positive number", call[0]);
  if (!call.Has(1))
    return DoubleResult(call.name() == "$ln" ? std::log(number) : std::log10(number));
  const double base = AsDouble(call[1]);
  if (base <= 0 || base == 1) return call.Needs("a positive base other than 1", call[1]);
  return DoubleResult(std::log(number) / std::log(base));
}

Evaluated ApplyMeta(OperatorCall& call) {
  if (call[0].string() != "textScore") return call.Needs("\"textScore\"", call[0]);
  if (!call.text_score()) return NoTextScore();
  return DoubleResult(static_cast<double>(*call.text_score()) / 65536);
}

}  // namespace

std::span<const ExpressionOperator> NumberOperators() {
  using enum ExpressionOperator::Mode;
  static constexpr ExpressionOperator kTable[] = {
      {"$add", Charged<ApplyAdd>, kStrict, 0, ExpressionOperator::kMany},
      {"$subtract", Charged<ApplySubtract>, kStrict, 2, 2},
      {"$multiply", Charged<ApplyMultiply>, kStrict, 0, ExpressionOperator::kMany, "n"},
      {"$divide", Charged<ApplyDivide>, kStrict, 2, 2, "n"},
      {"$mod", Charged<ApplyMod>, kStrict, 2, 2, "n"},
      {"$abs", Charged<ApplyAbs>, kStrict, 1, 1, "n"},
      {"$ceil", ApplyRounding<Rounding::kUp>, kStrict, 1, 1, "n"},
      {"$floor", ApplyRounding<Rounding::kDown>, kStrict, 1, 1, "n"},
      {"$round", ApplyRounding<Rounding::kHalfEven>, kStrict, 1, 2, "ni"},
      {"$trunc", ApplyRounding<Rounding::kTowardZero>, kStrict, 1, 2, "ni"},
      {"$meta", ApplyMeta, kEager, 1, 1, "s"},
      {"$pow", ApplyPow, kStrict, 2, 2, "n"},
      {"$sqrt", ApplySqrt, kStrict, 1, 1, "n"},
      {"$exp", ApplyExp, kStrict, 1, 1, "n"},
      {"$ln", ApplyLogarithm, kStrict, 1, 1, "n"},
      {"$log10", ApplyLogarithm, kStrict, 1, 1, "n"},
      {"$log", ApplyLogarithm, kStrict, 2, 2, "n"},
  };
  return kTable;
}

}  // namespace lockstep::docs
