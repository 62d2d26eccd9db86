#include "docs-memory/bson/double_text.h"

#include <bit>
#include <charconv>
#include <cstddef>
#include <cstdint>

#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

constexpr uint64_t kExponentBits = 0x7FF0000000000000;
constexpr uint64_t kDoubleSignBit = 0x8000000000000000;

// lint: allow(float) what users store, as text and back
using Double = double;

// Between these, people read digits; beyond, they count zeros.
constexpr Double kPlainMin = 1e-6;
constexpr Double kPlainEnd = 1e17;

}  // namespace

bool IsFinite(ValueRef number) { return (number.double_bits() & kExponentBits) != kExponentBits; }

void AppendDoubleText(ValueRef number, std::string& out) {
  CHECK(number.is(Type::kDouble));
  const uint64_t bits = number.double_bits();
  if (!IsFinite(number)) {
    out += (bits & ~(kExponentBits | kDoubleSignBit)) != 0 ? "NaN"
           : (bits & kDoubleSignBit) != 0                  ? "-Infinity"
                                                           : "Infinity";
    return;
  }
  const auto value = std::bit_cast<Double>(bits);
  const auto size = std::bit_cast<Double>(bits & ~kDoubleSignBit);
  const bool is_plain = size == 0 || (size >= kPlainMin && size < kPlainEnd);
  char text[64];
  const auto written =
      std::to_chars(text, text + sizeof(text), value,
                    is_plain ? std::chars_format::fixed : std::chars_format::scientific);
  CHECK(written.ec == std::errc());
  const std::string_view digits(text, static_cast<size_t>(written.ptr - text));
  out += digits;
  if (digits.find_first_of(".e") == std::string_view::npos) out += ".0";
}

std::optional<Value> ParseDouble(std::string_view text) {
  Double value = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, value);
  if (read.ec != std::errc() || read.ptr != end) return std::nullopt;
  // Nothing is left of a number that is not 0 but too near to it.
  const std::string_view digits = text.substr(0, text.find_first_of("eE"));
  if (value == 0 && digits.find_first_of("123456789") != std::string_view::npos)
    return std::nullopt;
  return Value(value);
}

bool IsWholeNumber(ValueRef number, std::string_view digits) {
  char text[400];  // the greatest double has 309 digits
  const auto written =
      std::to_chars(text, text + sizeof(text), std::bit_cast<Double>(number.double_bits()),
                    std::chars_format::fixed, 0);
  CHECK(written.ec == std::errc());
  return digits == std::string_view(text, static_cast<size_t>(written.ptr - text));
}

}  // namespace lockstep::docs
