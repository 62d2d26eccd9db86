// The models of the operators on numbers and strings, and of conversions.
#include <re2/re2.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/double_text.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/bson/utf8.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

Term LikeOperands(const Term& a, const Term& b, int64_t result) {
  return a.is(Type::kInt32) && b.is(Type::kInt32) ? Term::Narrow(result) : result;
}

Term AddOrSubtract(const Operands& x) {
  const bool subtracts = x.op == "$subtract";
  int dates = 0;
  Term result = 0;
  for (size_t i = 0; i < x.values.size(); ++i) {
    const Term number = x[i].is(Type::kDate) ? x[i].whole() : x[i];
    if (!number.is_number()) return Term::Refusal();
    if (x[i].is(Type::kDate)) dates += subtracts && i == 1 ? -1 : 1;
    result = subtracts && i == 0 ? number : ModelArithmetic(subtracts ? '-' : '+', result, number);
  }
  if (dates == 0) return result;
  if (!result.is_integer()) result = std::round(result.real());
  return dates == 1 && Truncated(result.ref()) ? Value::Date(result.whole()) : Term::Refusal();
}

Term DivideOrRemainder(const Operands& x) {
  const bool divides = x.op == "$divide";
  if (!x[1].is_true()) return Term::Refusal();
  if (x[0].is(Type::kDecimal) || x[1].is(Type::kDecimal))
    return (divides ? DecimalQuotient : DecimalRemainder)(x[0].ref(), x[1].ref());
  if (divides) return x[0].real() / x[1].real();
  if (!x[0].is_integer() || !x[1].is_integer()) return std::fmod(x[0].real(), x[1].real());
  return LikeOperands(x[0], x[1], static_cast<int64_t>(__int128{x[0].whole()} % x[1].whole()));
}

Term Rounded(const Operands& x, Rounding rounding) {
  if (x[1].whole() < -20 || x[1].whole() > 100) return Term::Refusal();
  Term exact = RoundToDecimal(x[0].ref(), static_cast<int>(x[1].whole()), rounding);
  if (x[0].is(Type::kDecimal)) return exact;
  return x[0].is_integer() && Truncated(exact.ref()) ? LikeOperands(x[0], 0, exact.whole())
                                                     : exact.real();
}

Term Power(const Operands& x) {
  if (!x[0].is_true() && x[1].real() < 0) return Term::Refusal();
  if (x[0].is_integer() && x[1].is_integer()) {
    const int64_t times =
        std::abs(x[0].real()) == 1 ? x[1].whole() & 1 : std::min<int64_t>(x[1].whole(), 65);
    Term power = 1;
    for (int64_t i = 0; i < times; ++i) power = ModelArithmetic('*', power, x[0]);
    if (times >= 0 && power.is_integer()) return LikeOperands(x[0], x[1], power.whole());
  }
  return std::pow(x[0].real(), x[1].real());
}

Term Logarithm(const Operands& x) {
  if (x[0].real() <= 0 || (x.Has(1) && (x[1].real() <= 0 || x[1].real() == 1)))
    return Term::Refusal();
  if (x.op == "$log10") return std::log10(x[0].real());
  return std::log(x[0].real()) / (x.Has(1) ? std::log(x[1].real()) : 1);
}

Term AsText(const Term& value) {
  if (value.is(Type::kString)) return value;
  if (value.is(Type::kDate)) return ModelDateText(value);
  const std::string hex = absl::BytesToHexString(std::string(value.ref().bytes));
  if (value.is(Type::kObjectId)) return hex;
  if (value.is(Type::kBinary) && hex.starts_with("1000000004"))
    return hex.substr(10).insert(20, "-").insert(16, "-").insert(12, "-").insert(8, "-");
  if (!value.is_number() && !value.is(Type::kBool)) return {};
  const std::string json = value.Show();
  if (json.starts_with('{')) return Split(json, "\"")[3];
  return json.ends_with(".0") ? Split(json, ".")[0] : json;
}

Term AsNumber(const std::string& type, Term value) {
  if (value.is(Type::kBool)) value = value.is_true() ? 1 : 0;
  if (value.is(Type::kDate) && type != "int") value = value.whole();
  if (!value.is_number() && !value.is(Type::kString)) return {};
  if (type == "decimal") return DecimalFromText(AsText(value).text());
  if (type == "double") return value.is_number() ? Term(value.real()) : ParseDouble(value.text());
  value = value.is_number() ? Term(Truncated(value.ref()))
                            : ValueFromJson(Term::Object({{"$numberLong", value}}).Show());
  if (type == "long" || !value.exists()) return value;
  return Term::Narrow(value.whole()).is(Type::kInt32) ? Term::Narrow(value.whole()) : Term();
}

Term Converted(const Operands& x) {
  const std::string type = absl::AsciiStrToLower(x.Has(1) ? x[1].text() : x.op.substr(3));
  Term result;
  if (type == "string") {
    result = AsText(x[0]);
  } else if (type == "bool") {
    result = x[0].is_true();
  } else if (type == "date") {
    result = ModelDate(x[0]);
  } else if (type == "objectid") {
    result = x[0].is(Type::kObjectId) ? x[0] : ValueFromJson(Term::Object({{"$oid", x[0]}}).Show());
  } else if (Contains({"int", "long", "double", "decimal"}, type)) {
    result = AsNumber(type, x[0]);
  } else {
    return Term::Refusal();
  }
  if (x[0].is_null()) return x.Has(3) ? x[3] : Term::Null();
  return result.Or(x.Has(2) ? x[2] : Term::Refusal());
}

// The operators that take any value with a text.
Term OfCoercedText(const Operands& x) {
  const Terms texts =
      Mapped(x.values, [](const Term& one) { return one.is_null() ? "" : AsText(one); });
  if (Contains(texts, {})) return Term::Refusal();
  const std::string text = texts[0].text();
  if (x.op == "$toLower") return absl::AsciiStrToLower(text);
  if (x.op == "$toUpper") return absl::AsciiStrToUpper(text);
  if (x.op == "$strcasecmp")
    return Order(absl::AsciiStrToUpper(text), absl::AsciiStrToUpper(texts[1].text()));
  if (x.op == "$substrCP") return Concatenated(Slice(Characters(text), x[1].whole(), x[2].whole()));
  const std::string before = text.substr(0, static_cast<size_t>(x[1].whole()));
  const std::string part = text.substr(before.size(), static_cast<size_t>(x[2].whole()));
  return IsUtf8(before) && IsUtf8(part) ? part : Term::Refusal();
}

Term IndexOfText(const Operands& x) {
  const Terms text = Take(Characters(x[0].text()), x[3].Or(INT32_MAX).whole());
  for (int64_t at = x[2].whole(); at <= std::ssize(text); ++at) {
    if (Concatenated(Slice(text, at)).starts_with(x[1].text())) return Term::Narrow(at);
  }
  return -1;
}

Term SplitOrReplace(const Operands& x) {
  if (x[1].text().empty()) return Term::Refusal();
  const Texts parts = Split(x[0].text(), x[1].text());
  if (x.op == "$split") return Term::List(parts);
  std::string text = parts[0];
  for (size_t i = 1; i < parts.size(); ++i)
    text += x[i == 1 || x.op == "$replaceAll" ? 2 : 1].text() + parts[i];
  return text;
}

Term Trimmed(const Operands& x) {
  const Terms unwanted = Characters(x[1].Or(std::string(" \n\0", 3)).text());
  Terms text = Characters(x[0].text());
  for (const char* keeps_end : {"$ltrim", "$rtrim"}) {
    while (x.op != keeps_end && !text.empty() && Contains(unwanted, text.back())) text.pop_back();
    std::ranges::reverse(text);
  }
  return Concatenated(text);
}

Term Searched(const Operands& x) {
  if (!x[0].is_null() && !x[0].is(Type::kString)) return Term::Refusal();
  Term all = Term::Array(x[0].is_null() ? Terms() : RegexMatches(x[1], x[2], x[0].text()));
  if (x.op == "$regexFindAll") return all;
  return x.op == "$regexMatch" ? all["0"].exists() : all["0"].Or(Term::Null());
}

Term Product(const Operands& x) {
  Term product = 1;
  for (const Term& factor : x.values) product = ModelArithmetic('*', product, factor);
  return product;
}

Term Magnitude(const Operands& x) {
  if (x[0].is(Type::kDouble)) return std::abs(x[0].real());
  return Order(x[0], 0) < 0 ? ModelArithmetic('*', x[0], -1) : x[0];
}

constexpr OperatorModel kScalarModels[] = {
    {"$eq ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]) == 0; }},
    {"$ne ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]) != 0; }},
    {"$gt ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]) > 0; }},
    {"$gte ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]) >= 0; }},
    {"$lt ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]) < 0; }},
    {"$lte ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]) <= 0; }},
    {"$cmp ", "*", [](const Operands& x) -> Term { return Order(x[0], x[1]); }},
    {"$not ", "*", [](const Operands& x) -> Term { return !x[0].is_true(); }},
    {"$add $subtract ", "?*", AddOrSubtract},
    {"$multiply ", "?n", Product},
    {"$divide $mod ", "?n", DivideOrRemainder},
    {"$abs ", "?n", Magnitude},
    {"$ceil ", "?n", [](const Operands& x) { return Rounded(x, Rounding::kUp); }},
    {"$floor ", "?n", [](const Operands& x) { return Rounded(x, Rounding::kDown); }},
    {"$round ", "?ni", [](const Operands& x) { return Rounded(x, Rounding::kHalfEven); }},
    {"$trunc ", "?ni", [](const Operands& x) { return Rounded(x, Rounding::kTowardZero); }},
    {"$pow ", "?n", Power},
    {"$sqrt ", "?n",
     [](const Operands& x) { return x[0].real() < 0 ? Term::Refusal() : std::sqrt(x[0].real()); }},
    {"$exp ", "?n", [](const Operands& x) -> Term { return std::exp(x[0].real()); }},
    {"$ln $log10 $log ", "?n", Logarithm},
    {"$concat ", "?s", [](const Operands& x) -> Term { return Concatenated(x.values); }},
    {"$toLower $toUpper $strcasecmp ", "*", OfCoercedText},
    {"$substrCP ", "*u", OfCoercedText},
    {"$substr $substrBytes ", "*ui", OfCoercedText},
    {"$strLenCP ", "s",
     [](const Operands& x) { return Term::Narrow(std::ssize(Characters(x[0].text()))); }},
    {"$strLenBytes ", "s", [](const Operands& x) { return Term::Narrow(std::ssize(x[0].text())); }},
    {"$indexOfCP ", "?ssu", IndexOfText},
    {"$split $replaceOne $replaceAll ", "?s", SplitOrReplace},
    {"$trim $ltrim $rtrim ", "?s", Trimmed},
    {"$regexMatch $regexFind $regexFindAll ", "*", Searched},
    {"$type ", "*",
     [](const Operands& x) -> Term {
       return Value(x[0].exists() ? NameOf(x[0].ref().type) : "missing");
     }},
    {"$isNumber ", "*", [](const Operands& x) -> Term { return x[0].is_number(); }},
    {"$isArray ", "*", [](const Operands& x) -> Term { return x[0].is_array(); }},
    {"$convert $toInt $toLong $toDouble $toDecimal $toDate $toObjectId $toString $toBool ", "*s*",
     Converted},
};

// RE2's spelling of the options. It lacks x, so this knows the spaces and comments of the grammar.
std::string WithInlineOptions(const Term& regex, const Term& options) {
  const Texts parts = regex.is(Type::kRegex)
                          ? Split(std::string(regex.ref().bytes), std::string(1, '\0'))
                          : Texts{regex.text(), ""};
  std::string pattern = parts[0];
  for (const char option : parts[1] + options.text()) {
    if (option == 'x') pattern = absl::StrReplaceAll(pattern, {{" b", "b"}, {"#c\n", ""}});
    if (option != 'x' && option != 'u') pattern.insert(0, {'(', '?', option, ')'});
  }
  return pattern;
}

}  // namespace

std::span<const OperatorModel> ScalarOperatorModels() { return kScalarModels; }

Term ModelArithmetic(char op, const Term& a, const Term& b) {
  if (a.is(Type::kDecimal) || b.is(Type::kDecimal)) {
    if (op == '*') return Multiply(a.ref(), b.ref());
    return Add(a.ref(), (op == '+' ? b : ModelArithmetic('*', b, -1)).ref());
  }
  const auto apply = [op](auto x, auto y) { return op == '+' ? x + y : op == '-' ? x - y : x * y; };
  if (a.is_integer() && b.is_integer()) {
    const __int128 exact = apply(__int128{a.whole()}, __int128{b.whole()});
    if (exact >= INT64_MIN && exact <= INT64_MAX)
      return LikeOperands(a, b, static_cast<int64_t>(exact));
  }
  return apply(a.real(), b.real());
}

Terms RegexMatches(const Term& regex, const Term& options, const std::string& text) {
  const RE2 compiled(WithInlineOptions(regex, options));
  const int count = 1 + compiled.NumberOfCapturingGroups();
  std::vector<re2::StringPiece> groups(static_cast<size_t>(count));
  const Terms characters = Characters(text);
  Terms matches;
  for (int64_t at = 0; at == 0 || at < std::ssize(characters);) {
    const size_t start = Concatenated(Take(characters, at)).size();
    if (!compiled.Match(text, start, text.size(), RE2::ANCHOR_START, groups.data(), count)) {
      ++at;
      continue;
    }
    Terms found(groups.size());
    for (size_t i = 0; i < groups.size(); ++i) {
      if (groups[i].data() != nullptr) found[i] = std::string(groups[i]);
    }
    matches.push_back(Term::Object({{"match", found[0]},
                                    {"idx", Term::Narrow(at)},
                                    {"captures", Term::Array(Slice(found, 1))}}));
    at += std::max<int64_t>(1, std::ssize(Characters(found[0].text())));
  }
  return matches;
}

}  // namespace lockstep::docs::queries
