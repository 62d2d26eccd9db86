// Expression operators that test and convert types. A conversion returns nullopt if it fails.
#include <charconv>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/double_text.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/arithmetic.h"
#include "docs-memory/query/expression_node.h"

namespace lockstep::docs {
namespace {

MaybeValue ConvertToLong(ValueRef value) {
  if (value.is(Type::kBool)) return Value(int64_t{value.boolean()});
  if (value.is(Type::kDate)) return Value(value.int64());
  if (value.is(Type::kString)) {
    const std::string_view text = value.string();
    int64_t number = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
    return error == std::errc() && end == text.end() ? MaybeValue(number) : std::nullopt;
  }
  const auto whole = IsNumber(value.type) ? Truncated(value) : std::nullopt;
  return whole ? MaybeValue(*whole) : std::nullopt;
}

MaybeValue ConvertToInt(ValueRef value) {
  const MaybeValue wide = ConvertToLong(value);
  if (!wide || value.is(Type::kDate)) return std::nullopt;
  const Value narrow = NarrowestInteger(wide->ref().int64());
  return narrow.type() == Type::kInt32 ? MaybeValue(narrow) : std::nullopt;
}

MaybeValue ConvertToDouble(ValueRef value) {
  if (value.is(Type::kString)) return ParseDouble(value.string());
  const MaybeValue number = IsNumber(value.type) ? MaybeValue(value) : ConvertToLong(value);
  return number ? MaybeValue(AsDouble(*number)) : std::nullopt;
}

MaybeValue ConvertToDecimal(ValueRef value) {
  const MaybeValue source =
      IsNumber(value.type) || value.is(Type::kString) ? MaybeValue(value) : ConvertToLong(value);
  if (!source) return std::nullopt;
  const auto decimal = DecimalFromText(*ConvertToText(*source));
  return decimal.ok() ? MaybeValue(*decimal) : std::nullopt;
}

MaybeValue ConvertToDate(ValueRef value) {
  if (const auto ms = IsNumber(value.type) ? Truncated(value) : InstantOf(value))
    return Value::Date(*ms);
  if (!value.is(Type::kString)) return std::nullopt;
  // As in MongoDB, a text without a time zone is in UTC.
  for (const char* suffix : {"", "Z", "T00:00Z"}) {
    const auto date = ParseDate(std::string(value.string()) + suffix);
    if (date.ok()) return Value::Date(date->ms);
  }
  return std::nullopt;
}

MaybeValue ConvertToObjectId(ValueRef value) {
  if (value.is(Type::kObjectId)) return Value(value);
  if (!value.is(Type::kString)) return std::nullopt;
  const std::string hex(value.string());
  if (hex.size() != 24 || hex.find_first_not_of("0123456789abcdefABCDEF") != std::string::npos)
    return std::nullopt;
  return Value::ObjectId(absl::HexStringToBytes(hex));
}

MaybeValue ConvertToString(ValueRef value) {
  const auto text = ConvertToText(value);
  return text ? MaybeValue(*text) : std::nullopt;
}

MaybeValue ConvertToBool(ValueRef value) { return Value(IsTruthy(Value(value))); }

struct Conversion final {
  std::string_view op;
  Type to;
  MaybeValue (*convert)(ValueRef);
};
constexpr Conversion kConversions[] = {
    {"$toInt", Type::kInt32, ConvertToInt},
    {"$toLong", Type::kInt64, ConvertToLong},
    {"$toDouble", Type::kDouble, ConvertToDouble},
    {"$toDecimal", Type::kDecimal, ConvertToDecimal},
    {"$toDate", Type::kDate, ConvertToDate},
    {"$toObjectId", Type::kObjectId, ConvertToObjectId},
    {"$toString", Type::kString, ConvertToString},
    {"$toBool", Type::kBool, ConvertToBool},
};

// $convert and its short forms.
Evaluated ApplyConvert(OperatorCall& call) {
  for (const Conversion& conversion : kConversions) {
    const std::string_view type = NameOf(conversion.to);
    if (call.Has(1) ? call[1].string() != type : call.name() != conversion.op) continue;
    if (call[0].is_null()) return call.Has(3) ? call.operand(3) : Value();
    if (MaybeValue converted = conversion.convert(call[0])) return converted;
    if (call.Has(2)) return call.operand(2);
    return call.Needs("a value that converts to " + std::string(type) +
                          "; $convert with 'onError' gives a default",
                      call[0]);
  }
  return call.Needs("int, long, double, decimal, date, objectId, string or bool as 'to'", call[1]);
}

Evaluated ApplyType(OperatorCall& call) {
  return Value(call.operand(0) ? NameOf(call[0].type) : "missing");
}
Evaluated ApplyIsNumber(OperatorCall& call) { return Value(IsNumber(call[0].type)); }
Evaluated ApplyIsArray(OperatorCall& call) { return Value(call[0].is(Type::kArray)); }

std::optional<std::string> UuidText(ValueRef binary) {
  constexpr char kUuidSubtype = 4;
  const std::string bytes(BinaryContent(binary));
  if (binary.bytes[4] != kUuidSubtype || bytes.size() != 16) return std::nullopt;
  std::string text = absl::BytesToHexString(bytes);
  for (const size_t dash : {8u, 13u, 18u, 23u}) text.insert(dash, 1, '-');
  return text;
}

}  // namespace

std::optional<std::string> ConvertToText(ValueRef value) {
  std::string text;
  switch (value.type) {
    case Type::kString:
      return std::string(value.string());
    case Type::kBool:
      return value.boolean() ? "true" : "false";
    case Type::kInt32:
    case Type::kInt64:
      return std::to_string(*Truncated(value));
    case Type::kDouble:
      AppendDoubleText(value, text);
      if (text.ends_with(".0")) text.resize(text.size() - 2);
      return text;
    case Type::kDecimal:
    case Type::kObjectId:
      // The last string of the Extended JSON: {"$oid": "..."}.
      text = ToText(value);
      text.resize(text.rfind('"'));
      return text.substr(text.rfind('"') + 1);
    case Type::kDate:
      return IsoDateText(value.int64());
    case Type::kBinary:
      return UuidText(value);
    default:
      return std::nullopt;
  }
}

std::span<const ExpressionOperator> TypeOperators() {
  using enum ExpressionOperator::Mode;
  static constexpr ExpressionOperator kTable[] = {
      {"$type", ApplyType, kEager},
      {"$isNumber", ApplyIsNumber, kEager},
      {"$isArray", ApplyIsArray, kEager},
      {"$convert", ApplyConvert, kEager, 2, 4, "*s*", "input to onError onNull"},
      {"$toInt", ApplyConvert},
      {"$toLong", ApplyConvert},
      {"$toDouble", ApplyConvert},
      {"$toDecimal", ApplyConvert},
      {"$toDate", ApplyConvert},
      {"$toObjectId", ApplyConvert},
      {"$toString", ApplyConvert},
      {"$toBool", ApplyConvert},
  };
  return kTable;
}

}  // namespace lockstep::docs
