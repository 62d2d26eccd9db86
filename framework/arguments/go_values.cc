#include "framework/arguments/go_values.h"

#include <charconv>
#include <cmath>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"

namespace lockstep::cli {
namespace {

// Takes off what names the base.
int TakeBase(std::string_view& digits) {
  if (digits.size() < 2 || digits.front() != '0') return 10;
  const char kind = absl::ascii_tolower(static_cast<unsigned char>(digits[1]));
  const int base = kind == 'x' ? 16 : kind == 'b' ? 2 : kind == 'o' ? 8 : 0;
  digits.remove_prefix(base == 0 ? 1 : 2);
  return base == 0 ? 8 : base;
}

// Every '_' stands between two digits; the base counts as one, as in 0x_10.
std::optional<std::string> WithoutUnderscores(std::string_view digits, bool has_base) {
  std::string plain;
  bool may_follow = has_base;
  for (const char digit : digits) {
    if (digit == '_' && !may_follow) return std::nullopt;
    may_follow = digit != '_';
    if (digit != '_') plain += digit;
  }
  if (!may_follow) return std::nullopt;
  return plain;
}

// Beyond it not every whole number is a double.
constexpr double kWholeMax = 9'007'199'254'740'992.0;

std::optional<int64_t> ParseWholeDouble(std::string_view text) {
  // (No "inf", "nan" or hexadecimal fractions.)
  if (text.find_first_not_of("0123456789+-.eE") != std::string_view::npos) return std::nullopt;
  double number = 0;
  if (!absl::SimpleAtod({text.data(), text.size()}, &number)) return std::nullopt;
  if (!(std::abs(number) <= kWholeMax) || std::floor(number) != number) return std::nullopt;
  return static_cast<int64_t>(number);
}

}  // namespace

std::optional<bool> ParseGoBool(std::string_view text) {
  const std::string lower = absl::AsciiStrToLower({text.data(), text.size()});
  for (const char* yes : {"1", "t", "true", "yes", "on", "y"}) {
    if (lower == yes) return true;
  }
  for (const char* no : {"0", "f", "false", "no", "off", "n"}) {
    if (lower == no) return false;
  }
  return std::nullopt;
}

std::optional<int64_t> ParseGoInteger(std::string_view text) {
  std::string_view digits = text;
  std::string number;
  if (!digits.empty() && (digits.front() == '-' || digits.front() == '+')) {
    if (digits.front() == '-') number = "-";
    digits.remove_prefix(1);
  }
  const int base = TakeBase(digits);
  const std::optional<std::string> plain = WithoutUnderscores(digits, base != 10);
  // A second sign is none that from_chars may see.
  if (plain && !plain->empty() && absl::ascii_isalnum(static_cast<unsigned char>(plain->front()))) {
    number += *plain;
    int64_t value = 0;
    const char* const end = number.data() + number.size();
    const auto [stopped, error] = std::from_chars(number.data(), end, value, base);
    if (error == std::errc() && stopped == end) return value;
  }
  return ParseWholeDouble(text);
}

}  // namespace lockstep::cli
