// Numbers of all four types, against exact fractions.
#include <algorithm>
#include <boost/multiprecision/cpp_int.hpp>
#include <cmath>
#include <cstdint>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/number.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

using Whole = boost::multiprecision::number<boost::multiprecision::cpp_int_backend<>,
                                            boost::multiprecision::et_off>;

struct Ratio final {
  Ratio operator+(const Ratio& other) const {
    return {top * other.bottom + other.top * bottom, bottom * other.bottom};
  }
  Ratio operator*(const Ratio& other) const { return {top * other.top, bottom * other.bottom}; }
  Ratio operator/(const Ratio& other) const {
    return *this * Ratio{other.bottom * other.top.sign(), abs(other.top)};
  }
  Ratio operator-(const Ratio& other) const { return *this + other * Ratio{-1}; }
  int Versus(const Ratio& other) const { return (*this - other).top.sign(); }

  Whole top;
  Whole bottom = 1;  // positive
};

Ratio PowerOf(int base, int exponent) {
  const Whole power = pow(Whole(base), static_cast<unsigned>(std::abs(exponent)));
  return exponent < 0 ? Ratio{1, power} : Ratio{power};
}

// libbson prints decimals.
std::string Printed(const Term& number) {
  const Texts parts = Split(number.Show(), "\"");
  return parts[parts.size() > 1 ? 3 : 0];
}

bool IsFiniteNumber(const Term& number) {
  return absl::ascii_isdigit(static_cast<uint8_t>(Printed(number).back()));
}

Ratio RatioOf(const Term& number) {
  int exponent = 0;
  if (number.is(Type::kDouble)) {
    const auto mantissa =
        static_cast<int64_t>(std::ldexp(std::frexp(number.real(), &exponent), 53));
    return Ratio{mantissa} * PowerOf(2, exponent - 53);
  }
  const Texts parts = Split(Printed(number) + "E0", "E");
  Whole digits = 0;
  for (const char digit : parts[0]) {
    if (digit >= '0') digits = digits * 10 + (digit - '0');
  }
  exponent = std::stoi(parts[1]) - static_cast<int>(Split(parts[0] + ".", ".")[1].size());
  return Ratio{parts[0][0] == '-' ? -digits : digits} * PowerOf(10, exponent);
}

// Only the sign of a finite number matters beside one that is not.
double StandIn(const Term& number) {
  return IsFiniteNumber(number) ? RatioOf(number).top.sign() : std::stod(Printed(number));
}

Ratio RoundedAt(const Ratio& number, int exponent, Rounding rounding) {
  const Ratio units = number * PowerOf(10, -exponent);
  Ratio whole{units.top / units.bottom};
  const Ratio rest = units - whole;
  const int half = (rest * Ratio{2 * rest.top.sign()}).Versus({1});
  const bool moves = rounding == Rounding::kHalfEven
                         ? half > 0 || (half == 0 && whole.top % 2 != 0)
                         : rounding == (rest.top > 0 ? Rounding::kUp : Rounding::kDown);
  if (moves) whole.top += rest.top.sign();
  return whole * PowerOf(10, exponent);
}

Ratio In34Digits(const Ratio& number) {
  if (number.top == 0) return number;
  const Ratio size{abs(number.top), number.bottom};
  int digits =
      (static_cast<int>(msb(size.top)) - static_cast<int>(msb(size.bottom))) * 30103 / 100000 - 2;
  while (size.Versus(PowerOf(10, digits)) >= 0) ++digits;
  return RoundedAt(number, std::max(digits - 34, -6176), Rounding::kHalfEven);
}

void ExpectDecimal(Trial& trial, const char* what, const Term& found, const Ratio& exact) {
  const Ratio rounded = In34Digits(exact);
  const bool is_right =
      IsFiniteNumber(found)
          ? RatioOf(found).Versus(rounded) == 0
          : StandIn(found) * exact.top.sign() > 0 &&
                Ratio{abs(rounded.top), rounded.bottom}.Versus(PowerOf(10, 6145)) >= 0;
  trial.Expect(is_right && IsCanonicalDecimal(found.ref()),
               absl::StrCat("wrong ", what, ": ", found.Show()));
}

int ExactOrder(const Term& a, const Term& b) {
  if (IsFiniteNumber(a) && IsFiniteNumber(b)) return RatioOf(a).Versus(RatioOf(b));
  const auto rank = [](double number) {
    return std::isnan(number) ? -3 : std::clamp(number, -2.0, 2.0);
  };
  return std::clamp(static_cast<int>(rank(StandIn(a)) - rank(StandIn(b))), -1, 1);
}

}  // namespace

void CheckNumbers(Trial& trial) {
  const Term a = trial.Draw("<wide-number>");
  const Term neighbour = RoundToDecimal(a.ref(), 7000, Rounding::kUp);
  for (const Term& b : {trial.Draw("<wide-number>"), Term(a.real()),
                        Term(std::nextafter(a.real(), 0)), Term(a.whole() ^ 1), neighbour}) {
    const int order = ExactOrder(a, b);
    trial.Same("order of numbers", Order(a, b), order);
    trial.Same("order of number keys", std::clamp(KeyOf(a.ref()).compare(KeyOf(b.ref())), -1, 1),
               order);
  }
  trial.Same("double", a.real(), std::strtod(Printed(a).c_str(), nullptr));
  Term whole;
  if (IsFiniteNumber(a)) {
    const Whole cut = RoundedAt(RatioOf(a), 0, Rounding::kTowardZero).top;
    if (cut >= INT64_MIN && cut <= INT64_MAX) whole = static_cast<int64_t>(cut);
  }
  trial.Same("truncation", Truncated(a.ref()), whole);
  trial.Same("integer", ToInteger(a.ref()),
             whole.exists() && ExactOrder(a, whole) == 0 ? whole : Term());
}

void CheckDecimalArithmetic(Trial& trial) {
  Term a = trial.Draw("<wide-decimal> | <wide-decimal> | <decimal>");
  Term b = trial.Draw("<wide-number>");
  if (trial.OneIn(2)) std::swap(a, b);
  const Term sum = Add(a.ref(), b.ref());
  const Term product = Multiply(a.ref(), b.ref());
  if (!IsFiniteNumber(a) || !IsFiniteNumber(b)) {
    trial.Close("sum", StandIn(sum), StandIn(a) + StandIn(b), 0);
    trial.Close("product", StandIn(product), StandIn(a) * StandIn(b), 0);
    if (!b.is_true()) return;
    trial.Close("quotient", StandIn(DecimalQuotient(a.ref(), b.ref())), StandIn(a) / StandIn(b), 0);
    trial.Close("remainder", StandIn(DecimalRemainder(a.ref(), b.ref())),
                std::fmod(StandIn(a), StandIn(b)), 0);
    return;
  }
  ExpectDecimal(trial, "sum", sum, RatioOf(a) + RatioOf(b));
  ExpectDecimal(trial, "product", product, RatioOf(a) * RatioOf(b));
  const Ratio x = In34Digits(RatioOf(a));
  const Ratio y = In34Digits(RatioOf(b));
  const auto places = static_cast<int>(trial.Draw("<small>").whole());
  const auto rounding = static_cast<Rounding>(trial.Below(4));
  ExpectDecimal(trial, "rounding", RoundToDecimal(a.ref(), places, rounding),
                RoundedAt(x, -places, rounding));
  if (y.top == 0) return;
  ExpectDecimal(trial, "quotient", DecimalQuotient(a.ref(), b.ref()), x / y);
  ExpectDecimal(trial, "remainder", DecimalRemainder(a.ref(), b.ref()),
                x - y * RoundedAt(x / y, 0, Rounding::kTowardZero));
}

void CheckStatistics(Trial& trial) {
  const Terms numbers = trial
                            .Draw(
                                "[<small*>] | [<small+>, <small>.5, 2147483647`, <decimal>`] | "
                                "[<small>.25`, Infinity`]")
                            .items();
  const auto count = static_cast<double>(numbers.size());
  Term sum = 0;
  for (const Term& one : numbers) sum = ModelArithmetic('+', sum, one);
  double squares = 0;
  for (const Term& one : numbers) squares += std::pow(one.real() - sum.real() / count, 2);
  trial.Same("sum", ModelFold("$sum", numbers), sum);
  const auto expect = [&](const char* op, double divisor, double expected) {
    const Term found = ModelFold(op, numbers);
    if (trial.Same(op, found.is_null(), divisor <= 0) && divisor > 0)
      trial.Close(op, found.real(), expected, 1e-5);
  };
  expect("$avg", count, sum.real() / std::max(count, 1.0));
  expect("$stdDevPop", count, std::sqrt(squares / std::max(count, 1.0)));
  expect("$stdDevSamp", count - 1, std::sqrt(squares / std::max(count - 1, 1.0)));
  trial.Same("compensated sum", ModelFold("$sum", {1.0, 1e100, count, -1e100}), count + 1);
}

}  // namespace lockstep::docs::queries
