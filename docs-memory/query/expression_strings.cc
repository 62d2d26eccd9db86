// Expression operators on strings. Positions count code points.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/query/expression_node.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool StartsCodePoint(char byte) { return (static_cast<uint8_t>(byte) & 0xC0) != 0x80; }

int64_t CountCodePoints(std::string_view text) {
  return std::count_if(text.begin(), text.end(), StartsCodePoint);
}

std::string_view FirstCodePoints(std::string_view text, int64_t count) {
  size_t end = 0;
  while (end < text.size() && (!StartsCodePoint(text[end]) || count-- > 0)) ++end;
  return text.substr(0, end);
}

// memmem takes linear time; string_view::find can take quadratic time.
std::optional<size_t> FindSubstring(std::string_view text, std::string_view part) {
  const void* const found = memmem(text.data(), text.size(), part.data(), part.size());
  if (found == nullptr) return std::nullopt;
  return static_cast<size_t>(static_cast<const char*>(found) - text.data());
}

// For the operators that take null as "", and numbers and dates as their text.
absl::StatusOr<std::string> CoercedText(const OperatorCall& call, size_t i) {
  if (call[i].is_null()) return std::string();
  if (auto text = ConvertToText(call[i])) return *std::move(text);
  return call.Needs("a string", call[i]);
}

Evaluated ApplyConcat(OperatorCall& call) {
  std::string text;
  for (size_t i = 0; i < call.size(); ++i) text += call[i].string();
  return Value(text);
}

Evaluated ApplyCase(OperatorCall& call) {
  ASSIGN_OR_RETURN(const std::string text, CoercedText(call, 0));
  return Value(call.name() == "$toLower" ? absl::AsciiStrToLower(text)
                                         : absl::AsciiStrToUpper(text));
}

Evaluated ApplyStrcasecmp(OperatorCall& call) {
  ASSIGN_OR_RETURN(const std::string a, CoercedText(call, 0));
  ASSIGN_OR_RETURN(const std::string b, CoercedText(call, 1));
  return Value(std::clamp(absl::AsciiStrToUpper(a).compare(absl::AsciiStrToUpper(b)), -1, 1));
}

Evaluated ApplyStrLen(OperatorCall& call) {
  const std::string_view text = call[0].string();
  return NarrowestInteger(call.name() == "$strLenCP" ? CountCodePoints(text) : std::ssize(text));
}

Evaluated ApplySubstrCp(OperatorCall& call) {
  ASSIGN_OR_RETURN(const std::string whole, CoercedText(call, 0));
  std::string_view text = whole;
  text.remove_prefix(FirstCodePoints(text, call.Integer(1)).size());
  return Value(FirstCodePoints(text, call.Integer(2)));
}

// A negative length means the rest of the string.
Evaluated ApplySubstrBytes(OperatorCall& call) {
  ASSIGN_OR_RETURN(const std::string text, CoercedText(call, 0));
  const size_t start = std::min(static_cast<size_t>(call.Integer(1)), text.size());
  const std::string part = text.substr(start, static_cast<size_t>(call.Integer(2)));
  if (!StartsCodePoint(text[start]) || !StartsCodePoint(text[start + part.size()]))
    return call.Needs("a range that splits no character; $substrCP counts characters", call[0]);
  return Value(part);
}

Evaluated ApplyIndexOfCp(OperatorCall& call) {
  std::string_view text = call[0].string();
  if (call.Has(3)) text = FirstCodePoints(text, call.Integer(3));
  const int64_t start = call.Has(2) ? call.Integer(2) : 0;
  if (start > CountCodePoints(text)) return Value(-1);
  text.remove_prefix(FirstCodePoints(text, start).size());
  const auto found = FindSubstring(text, call[1].string());
  return NarrowestInteger(found ? start + CountCodePoints(text.substr(0, *found)) : -1);
}

Evaluated ApplySplit(OperatorCall& call) {
  std::string_view text = call[0].string();
  const std::string_view separator = call[1].string();
  if (separator.empty()) return call.Needs("a separator that is not empty", call[1]);
  ArrayBuilder parts;
  while (const auto found = FindSubstring(text, separator)) {
    parts.Add(Value(text.substr(0, *found)));
    RETURN_IF_ERROR(CheckComputedBytes(parts.bytes()));
    text.remove_prefix(*found + separator.size());
  }
  parts.Add(Value(text));
  return parts.Finish();
}

Evaluated ApplyReplace(OperatorCall& call) {
  std::string_view text = call[0].string();
  const std::string_view part = call[1].string();
  if (part.empty()) return call.Needs("a 'find' that is not empty", call[1]);
  std::string replaced;
  while (const auto found = FindSubstring(text, part)) {
    replaced.append(text.substr(0, *found)).append(call[2].string());
    RETURN_IF_ERROR(CheckComputedBytes(replaced.size()));
    RETURN_IF_ERROR(call.work().Charge(1));
    text.remove_prefix(*found + part.size());
    if (call.name() == "$replaceOne") break;
  }
  return Value(replaced.append(text));
}

Evaluated ApplyTrim(OperatorCall& call) {
  using std::string_view_literals::operator""sv;
  constexpr std::string_view kSpaces =
      "\0 \t\n\v\f\r\u00A0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200A"sv;
  const std::string_view unwanted = call.Has(1) ? call[1].string() : kSpaces;
  std::string_view text = call[0].string();
  while (call.name() != "$rtrim" && !text.empty()) {
    RETURN_IF_ERROR(call.work().ChargeBytes(unwanted.size()));
    const std::string_view first = FirstCodePoints(text, 1);
    if (!FindSubstring(unwanted, first)) break;
    text.remove_prefix(first.size());
  }
  while (call.name() != "$ltrim" && !text.empty()) {
    RETURN_IF_ERROR(call.work().ChargeBytes(unwanted.size()));
    size_t last = text.size() - 1;
    while (last > 0 && !StartsCodePoint(text[last])) --last;
    if (!FindSubstring(unwanted, text.substr(last))) break;
    text = text.substr(0, last);
  }
  return Value(text);
}

Evaluated ApplyRegexMatch(OperatorCall& call) {
  if (call[0].is_null()) return Value(false);
  if (!call[0].is(Type::kString)) return call.Needs("a string", call[0]);
  return Value(call.regex().Matches(call[0].string()));
}

// $regexFind and $regexFindAll.
Evaluated ApplyRegexFind(OperatorCall& call) {
  const bool finds_all = call.name() == "$regexFindAll";
  ArrayBuilder matches;
  if (call[0].is_null()) return finds_all ? matches.Finish() : Value();
  if (!call[0].is(Type::kString)) return call.Needs("a string", call[0]);
  const std::string_view text = call[0].string();
  size_t start = 0;
  do {
    // A search may read to the end of the text.
    RETURN_IF_ERROR(call.work().ChargeBytes(text.size()));
    const std::vector<std::string_view> groups = call.regex().Find(text, start);
    if (groups.empty()) break;
    ArrayBuilder captures;
    for (size_t i = 0; i < groups.size(); ++i) {
      if (!IsUtf8(groups[i])) return call.Needs("a pattern that splits no character", call[1]);
      if (i > 0) captures.Add(groups[i].data() == nullptr ? Value() : Value(groups[i]));
      RETURN_IF_ERROR(CheckComputedBytes(matches.bytes() + captures.bytes()));
    }
    start = static_cast<size_t>(groups[0].data() - text.data());
    const Document match{{"match", groups[0]},
                         {"idx", NarrowestInteger(CountCodePoints(text.substr(0, start)))},
                         {"captures", captures.Finish()}};
    if (!finds_all) return Value(match);
    matches.Add(match.ref());
    start += std::max(groups[0].size(), FirstCodePoints(text.substr(start), 1).size());
  } while (start < text.size());
  return finds_all ? matches.Finish() : Value();
}

}  // namespace

std::span<const ExpressionOperator> StringOperators() {
  using enum ExpressionOperator::Mode;
  static constexpr ExpressionOperator kTable[] = {
      {"$concat", ApplyConcat, kStrict, 0, ExpressionOperator::kMany, "s"},
      {"$toLower", ApplyCase, kEager},
      {"$toUpper", ApplyCase, kEager},
      {"$strcasecmp", ApplyStrcasecmp, kEager, 2, 2},
      {"$strLenCP", ApplyStrLen, kEager, 1, 1, "s"},
      {"$strLenBytes", ApplyStrLen, kEager, 1, 1, "s"},
      {"$substrCP", ApplySubstrCp, kEager, 3, 3, "*u"},
      {"$substrBytes", ApplySubstrBytes, kEager, 3, 3, "*ui"},
      {"$substr", ApplySubstrBytes, kEager, 3, 3, "*ui"},
      {"$indexOfCP", ApplyIndexOfCp, kStrict, 2, 4, "ssu"},
      {"$split", ApplySplit, kStrict, 2, 2, "s"},
      {"$replaceOne", ApplyReplace, kStrict, 3, 3, "s", "input find replacement"},
      {"$replaceAll", ApplyReplace, kStrict, 3, 3, "s", "input find replacement"},
      {"$trim", ApplyTrim, kStrict, 1, 2, "s", "input chars"},
      {"$ltrim", ApplyTrim, kStrict, 1, 2, "s", "input chars"},
      {"$rtrim", ApplyTrim, kStrict, 1, 2, "s", "input chars"},
      {"$regexMatch", ApplyRegexMatch, kEager, 2, 3, "*", "input regex options"},
      {"$regexFind", ApplyRegexFind, kEager, 2, 3, "*", "input regex options"},
      {"$regexFindAll", ApplyRegexFind, kEager, 2, 3, "*", "input regex options"},
  };
  return kTable;
}

}  // namespace lockstep::docs
