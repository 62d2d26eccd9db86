#include "workloads/documents/language/trial.h"

#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/json.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/random.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {

void Grammar::Rule::Add(const std::string& pattern) {
  for (const std::string& one : Split(pattern, " | ")) {
    if (one.starts_with('!')) {
      mistakes.push_back(one.substr(1));
    } else {
      valid.push_back(one);
    }
  }
}

void Grammar::Add(const std::string& lines) {
  for (const std::string& line : Split(lines, "\n")) {
    const size_t colon = line.find(": ");
    if (!line.empty()) rules[line.substr(0, colon)].Add(line.substr(colon + 2));
  }
}

void Trial::Choose(const Grammar::Rule& rule, int depth, std::string& out) {
  constexpr int kFreeDepth = 11;
  if (may_err_ && Below(rule.mistakes.size() + 10) >= 10) {
    may_err_ = false;
    has_mistake_ = true;
    return Expand(Pick(rule.mistakes), depth, out);
  }
  Expand(rule.valid[depth > kFreeDepth ? 0 : Below(rule.valid.size())], depth, out);
}

// Values recur, so that a document often has exactly the operand of a query.
void Trial::Refer(const std::string& name, int depth, std::string& out) {
  const auto rule = grammar_.rules.find(name);
  CHECK(rule != grammar_.rules.end()) << "the grammar needs a rule for " << name;
  if (const auto first = first_values_.find(name); first != first_values_.end() && OneIn(4)) {
    out += first->second;
    return;
  }
  const size_t start = out.size();
  Choose(rule->second, depth, out);
  for (const std::string_view recurring : {"value", "ordered", "number", "string", "regex"}) {
    if (name == recurring) first_values_.emplace(name, out.substr(start));
  }
}

void Trial::Expand(std::string_view pattern, int depth, std::string& out) {
  for (size_t at = 0; at < pattern.size(); ++at) {
    const char symbol = pattern[at];
    if (symbol != '<' && symbol != '`') {
      if (symbol != ',' || !out.ends_with('{')) out += symbol == '\'' ? '"' : symbol;
      continue;
    }
    const size_t end = pattern.find(symbol == '<' ? '>' : '`', at + 1);
    const std::string_view inner = pattern.substr(at + 1, end - at - 1);
    at = end;
    if (symbol == '`') {
      if (OneIn(2)) Expand(inner, depth, out);
      continue;
    }
    const std::string name(inner.substr(0, inner.find_first_of("*+")));
    const size_t count = inner.ends_with('*') ? Below(4) : inner.ends_with('+') ? 1 + Below(3) : 1;
    for (size_t i = 0; i < count; ++i) Refer(name, depth + 1, out.append(i > 0 ? ", " : ""));
  }
}

std::string Trial::Text(const std::string& pattern) {
  Grammar::Rule rule;
  rule.Add(pattern);
  std::string text;
  Choose(rule, 0, text);
  Note(text);
  return text;
}

Term Trial::Draw(const std::string& pattern) {
  const std::string text = Text(pattern);
  const auto value = ValueFromJson(text);
  CHECK(value.ok()) << value.status() << ": " << text;
  return *value;
}

Term Trial::DrawFallibly(const std::string& pattern) {
  has_mistake_ = false;
  may_err_ = OneIn(4);
  Term drawn = Draw(pattern);
  may_err_ = false;
  return drawn;
}

Term Trial::Damage(const Term& term) {
  Members parts = Term(term.document()).members();
  if (parts.empty() || OneIn(8)) return Draw("<value> | <scalar> | '$' | '' | {'$x': 1} | [1]");
  const size_t at = Below(parts.size());
  if (OneIn(10)) {
    parts.push_back(parts[at]);
  } else {
    parts[at].second = OneIn(8) ? Term() : Damage(parts[at].second);
  }
  const Term damaged = Value::Of(term.ref().type, Term::Object(parts).document().bytes());
  // BSON from a client may number the items of an array in any way.
  return term.is_array() && !OneIn(4) ? Term::Array(damaged.items()) : damaged;
}

std::string Trial::DamageBytes(std::string bytes) {
  const size_t at = Below(bytes.size());
  const char byte = OneIn(2) ? Pick("\"\\{}[],:-.e0 \n\1\2\xFF") : static_cast<char>(Bits());
  if (OneIn(5)) return bytes.erase(at, OneIn(2) ? 1 : bytes.npos);
  bytes[at] = OneIn(4) ? static_cast<char>(bytes[at] ^ 1) : byte;
  return bytes;
}

void Trial::Note(const std::string& input) { absl::StrAppend(&input_, " ", input); }

bool Trial::Expect(bool holds, std::string_view failure) {
  ++comparisons_;
  if (!holds)
    verdict_.Update(absl::InternalError(
        absl::StrCat(std::string(failure), ": after drawing",
                     absl::StrReplaceAll(input_, {{"\n", "\\n"}, {"\r", "\\r"}}))));
  return holds;
}

bool Trial::Same(std::string_view what, const Term& found, const Term& expected) {
  if (found == expected) return Expect(true, what);
  const auto show = [&](const Term& term) {
    return found.Show() == expected.Show() ? ToCanonicalJson({{"typed", term.ref()}}) : term.Show();
  };
  return Expect(false, absl::StrCat("wrong ", std::string(what), ": ", show(found), " instead of ",
                                    show(expected)));
}

bool Trial::Close(std::string_view what, double found, double expected, double tolerance) {
  return std::abs(found - expected) <= tolerance || Same(what, found, expected);
}

bool Trial::Parsed(const absl::Status& status) {
  if (!has_mistake_) return Expect(status.ok(), "valid input is refused: " + status.ToString());
  marks::Reach({"query.mistake_refused"});
  Expect(!status.ok(), "a mistake is accepted");
  return false;
}

uint64_t Trial::hash() const { return base::KeyedDraw(comparisons_, input_, 0, 0); }

}  // namespace lockstep::docs::queries
