#include "workloads/documents/language/term.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/value.h"

namespace lockstep::docs::queries {

Term::Term() = default;
Term::Term(Value value) : value_(std::make_shared<const Value>(std::move(value))) {}
Term::Term(ValueRef value) : Term(Value(value)) {}
Term::Term(const Document& value) : Term(Value(value)) {}
Term::Term(bool value) : Term(Value(value)) {}
Term::Term(int32_t value) : Term(Value(value)) {}
Term::Term(int64_t value) : Term(Value(value)) {}
Term::Term(double value) : Term(Value(std::isnan(value) ? std::nan("") : value)) {}
Term::Term(const char* value) : Term(Value(value)) {}
Term::Term(const std::string& value) : Term(Value(value)) {}
Term::Term(const Term& other) = default;
Term& Term::operator=(const Term& other) = default;
Term::~Term() = default;

Term Term::Null() { return Value(); }

Term Term::Refusal(const std::string& code) {
  Term refusal(code);
  refusal.is_refusal_ = true;
  return refusal;
}

Term Term::Of(const absl::Status& status) {
  if (status.ok()) return true;
  const std::string code(CodeOf(status));
  return Refusal(code.empty() ? absl::StatusCodeToString(status.code()) : code);
}

Term Term::Narrow(int64_t number) {
  return number < INT32_MIN || number > INT32_MAX ? Term(number) : static_cast<int32_t>(number);
}

Term Term::Array(const Terms& items) {
  DocumentBuilder array;
  for (size_t i = 0; i < items.size(); ++i) array.Add(std::to_string(i), items[i].ref());
  return Value::Of(Type::kArray, array.Build().bytes());
}

Term Term::Object(const Members& members) {
  DocumentBuilder object;
  for (const auto& [name, value] : members) {
    if (value.exists()) object.Add(name, value.ref());
  }
  return object.Build();
}

bool Term::exists() const { return value_ != nullptr && !is_refusal_; }
bool Term::is_refusal() const { return is_refusal_; }
ValueRef Term::ref() const { return exists() ? value_->ref() : ValueRef(); }

bool Term::is_call() const {
  Element first;
  return is_object() && ElementReader(ref()).Next(&first) && first.name.starts_with('$');
}

bool Term::is_true() const {
  return !is_null() && Order(*this, false) != 0 && Order(*this, 0) != 0;
}

Document Term::document() const {
  return ref().is_container() ? Document::FromBytes(std::string(ref().bytes)) : Document();
}

std::vector<Document> Term::documents() const {
  std::vector<Document> all;
  for (const Term& item : items()) all.push_back(item.document());
  return all;
}

std::string Term::text() const {
  return std::string(is(Type::kString) || is(Type::kSymbol) ? ref().string() : "");
}

int64_t Term::whole() const {
  if (is(Type::kDate)) return ref().int64();
  return is_number() ? Truncated(ref()).value_or(0) : 0;
}

double Term::real() const {
  if (is(Type::kDecimal)) return Term(DecimalToDouble(ref())).real();
  return is(Type::kDouble) ? std::bit_cast<double>(ref().double_bits())
                           : static_cast<double>(whole());
}

Terms Term::items() const {
  Terms all;
  if (!is_array()) return all;
  ElementReader reader(ref());
  for (Element item; reader.Next(&item);) all.emplace_back(item.value);
  return all;
}

Terms Term::spread() const { return is_array() ? items() : Terms{*this}; }

Members Term::members() const {
  Members all;
  if (!is_object()) return all;
  ElementReader reader(ref());
  for (Element member; reader.Next(&member);) all.emplace_back(member.name, member.value);
  return all;
}

Term Term::operator[](std::string_view name) const {
  return ref().is_container() ? Term(FindField(ref(), name)) : Term();
}

Term Term::With(const std::string& name, const Term& value) const {
  Members all = members();
  const auto known = std::ranges::find(all, name, &Members::value_type::first);
  (known == all.end() ? all.emplace_back() : *known) = {name, value};
  return Object(all);
}

std::string Term::Show() const {
  if (is_refusal_) return std::string(value_->ref().string());
  return exists() ? ToText(ref()) : "nothing";
}

bool Term::operator==(const Term& other) const {
  if (value_ == nullptr || other.value_ == nullptr) return value_ == other.value_;
  return is_refusal_ == other.is_refusal_ && value_->ref() == other.value_->ref();
}

int Order(const Term& a, const Term& b) {
  if (!a.exists() || !b.exists()) return int{a.exists()} - int{b.exists()};
  return std::clamp(Compare(a.ref(), b.ref()), -1, 1);
}

bool Contains(const Terms& terms, const Term& wanted) {
  return std::ranges::any_of(terms, [&](const Term& one) { return Order(one, wanted) == 0; });
}

Terms Sorted(Terms terms, int direction) {
  std::ranges::stable_sort(terms,
                           [&](const Term& a, const Term& b) { return Order(b, a) == direction; });
  return terms;
}

Terms Distinct(const Terms& terms) {
  Terms kept;
  for (const Term& one : terms) {
    if (!Contains(kept, one)) kept.push_back(one);
  }
  return kept;
}

Terms Joined(Terms first, const Terms& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

Terms Where(const Terms& terms, absl::FunctionRef<bool(const Term&)> holds) {
  Terms kept;
  for (const Term& one : terms) {
    if (holds(one)) kept.push_back(one);
  }
  return kept;
}

Terms Mapped(const Terms& terms, absl::FunctionRef<Term(const Term&)> map) {
  Terms mapped = terms;
  for (Term& one : mapped) one = map(one);
  return mapped;
}

Terms Slice(const Terms& terms, int64_t start, int64_t count) {
  if (start < 0) start += std::ssize(terms);
  int64_t at = 0;
  return Where(terms, [&](const Term&) { return at++ >= start && count-- > 0; });
}

Terms Take(const Terms& terms, int64_t count) {
  return count < 0 ? Slice(terms, count) : Slice(terms, 0, count);
}

Texts Split(const std::string& text, const std::string& separator) {
  return absl::StrSplit(text, separator);
}

Terms Characters(const std::string& text) {
  Terms characters;
  for (size_t at = 0, size = 0; at < text.size(); at += size) {
    size = static_cast<size_t>(std::max(1, std::countl_one(static_cast<uint8_t>(text[at]))));
    characters.emplace_back(text.substr(at, size));
  }
  return characters;
}

std::string Concatenated(const Terms& texts) {
  std::string all;
  for (const Term& one : texts) all += one.text();
  return all;
}

}  // namespace lockstep::docs::queries
