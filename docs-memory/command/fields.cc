#include "docs-memory/command/fields.h"

#include <algorithm>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// What an error says that the field must be.
std::string Wanted(FieldType type) {
  switch (type) {
    case FieldType::kAny:
      return "a value";
    case FieldType::kString:
      return "a string";
    case FieldType::kBool:
      return "true or false";
    case FieldType::kCount:
      return "a whole number, 0 or more";
    case FieldType::kDate:
      return "a date: a datetime in Python, a Date in JavaScript, or {\"$date\": ...} in JSON";
    case FieldType::kRevision:
      return "a revision: a string of 34 characters, as 'rev' in replies";
    case FieldType::kDocument:
      return "a document";
    case FieldType::kDocuments:
      return "an array of documents";
    case FieldType::kCounts:
      return "an array of whole numbers";
    case FieldType::kRevisions:
      return "an array of revisions";
    case FieldType::kStrings:
      return "a string, or an array of strings";
    case FieldType::kUpdate:
      return "a document, or an array of stages";
  }
  return "";
}

bool IsCount(ValueRef value) { return IsNumber(value.type) && ToInteger(value).value_or(-1) >= 0; }
bool IsString(ValueRef value) { return value.is(Type::kString); }
bool IsRevision(ValueRef value) {
  return IsString(value) && Revision::FromText(value.string()).has_value();
}
bool IsDocument(ValueRef value) { return value.is(Type::kDocument); }

bool IsArrayOf(ValueRef value, bool (*is_element)(ValueRef)) {
  if (!value.is(Type::kArray)) return false;
  ElementReader reader(value);
  Element element;
  while (reader.Next(&element)) {
    if (!is_element(element.value)) return false;
  }
  return true;
}

bool Fits(ValueRef value, FieldType type) {
  switch (type) {
    case FieldType::kAny:
      return true;
    case FieldType::kString:
      return IsString(value);
    case FieldType::kBool:
      return value.is(Type::kBool);
    case FieldType::kCount:
      return IsCount(value);
    case FieldType::kDate:
      return value.is(Type::kDate);
    case FieldType::kRevision:
      return IsRevision(value);
    case FieldType::kDocument:
      return IsDocument(value);
    case FieldType::kDocuments:
      return IsArrayOf(value, IsDocument);
    case FieldType::kCounts:
      return IsArrayOf(value, IsCount);
    case FieldType::kRevisions:
      return IsArrayOf(value, IsRevision);
    case FieldType::kStrings:
      return IsString(value) || IsArrayOf(value, IsString);
    case FieldType::kUpdate:
      return IsDocument(value) || IsArrayOf(value, IsDocument);
  }
  return false;
}

std::string NamesOf(std::span<const FieldRule> rules) {
  std::string names;
  for (const FieldRule& rule : rules) names.append(names.empty() ? "" : ", ").append(rule.name);
  return names;
}

// Whether it is one of "these|words".
bool IsChoice(std::string_view value, std::string_view choices) {
  for (size_t from = 0; from <= choices.size();) {
    const size_t end = std::min(choices.find('|', from), choices.size());
    if (choices.substr(from, end - from) == value) return true;
    from = end + 1;
  }
  return false;
}

std::string NameIn(const std::string& where, std::string_view name) {
  return where + std::string(name);
}

absl::Status CheckInner(ValueRef value, const FieldRule& rule, const std::string& where) {
  if (rule.inner.empty()) return absl::OkStatus();
  const std::string name = NameIn(where, rule.name) + ".";
  if (rule.type == FieldType::kDocument) return CheckFields(value.bytes, rule.inner, name);
  ElementReader reader(value);
  Element element;
  for (size_t i = 0; reader.Next(&element); ++i)
    RETURN_IF_ERROR(CheckFields(element.value.bytes, rule.inner, name + std::to_string(i) + "."));
  return absl::OkStatus();
}

absl::Status CheckValue(ValueRef value, const FieldRule& rule, const std::string& where) {
  if (!Fits(value, rule.type)) {
    return Error(ErrorCode::kCommand, NameIn(where, rule.name), ToText(value),
                 "must be " + Wanted(rule.type));
  }
  if (!rule.choices.empty() && !IsChoice(value.string(), rule.choices)) {
    return Error(ErrorCode::kCommand, NameIn(where, rule.name), ToText(value),
                 "must be one of " + std::string(rule.choices));
  }
  return CheckInner(value, rule, where);
}

// What `read` makes of each element.
template <typename Result, typename Read>
std::vector<Result> Elements(std::optional<ValueRef> array, const Read& read) {
  std::vector<Result> all;
  if (!array) return all;
  ElementReader reader(*array);
  Element element;
  while (reader.Next(&element)) all.push_back(read(element.value));
  return all;
}

Document Owned(ValueRef value) { return Document::FromBytes(std::string(value.bytes)); }

}  // namespace

absl::Status CheckFields(std::string_view document, std::span<const FieldRule> rules,
                         const std::string& where) {
  std::vector<bool> seen(rules.size());
  ElementReader reader(document);
  Element element;
  while (reader.Next(&element)) {
    const auto rule = std::find_if(rules.begin(), rules.end(),
                                   [&](const FieldRule& r) { return r.name == element.name; });
    if (rule == rules.end()) {
      return Error(ErrorCode::kCommand, NameIn(where, element.name), "",
                   "is unknown here; possible are " + NamesOf(rules));
    }
    const auto at = static_cast<size_t>(rule - rules.begin());
    if (seen[at])
      return Error(ErrorCode::kCommand, NameIn(where, element.name), "", "is there twice");
    seen[at] = true;
    RETURN_IF_ERROR(CheckValue(element.value, *rule, where));
  }
  for (size_t i = 0; i < rules.size(); ++i) {
    if (seen[i] || !rules[i].is_required) continue;
    return Error(ErrorCode::kCommand, NameIn(where, rules[i].name), "",
                 "is missing; it must be " + Wanted(rules[i].type));
  }
  return absl::OkStatus();
}

std::string Fields::String(std::string_view name, std::string_view otherwise) const {
  const auto value = Get(name);
  return std::string(value ? value->string() : otherwise);
}
bool Fields::Bool(std::string_view name, bool otherwise) const {
  const auto value = Get(name);
  return value ? value->boolean() : otherwise;
}
int64_t Fields::Count(std::string_view name, int64_t otherwise) const {
  return OptionalCount(name).value_or(otherwise);
}
std::optional<int64_t> Fields::OptionalCount(std::string_view name) const {
  const auto value = Get(name);
  return value ? ToInteger(*value) : std::nullopt;
}
std::optional<int64_t> Fields::DateMs(std::string_view name) const {
  const auto value = Get(name);
  return value ? std::optional<int64_t>(value->int64()) : std::nullopt;
}
std::optional<docs::Revision> Fields::Revision(std::string_view name) const {
  const auto value = Get(name);
  return value ? docs::Revision::FromText(value->string()) : std::nullopt;
}
Document Fields::Inner(std::string_view name) const {
  const auto value = Get(name);
  return value ? Owned(*value) : Document();
}
std::vector<Document> Fields::Documents(std::string_view name) const {
  return Elements<Document>(Get(name), Owned);
}
std::vector<int64_t> Fields::Counts(std::string_view name) const {
  return Elements<int64_t>(Get(name), [](ValueRef value) { return *ToInteger(value); });
}
std::vector<docs::Revision> Fields::Revisions(std::string_view name) const {
  return Elements<docs::Revision>(
      Get(name), [](ValueRef value) { return *docs::Revision::FromText(value.string()); });
}
std::vector<std::string> Fields::Strings(std::string_view name) const {
  const auto value = Get(name);
  if (value && value->is(Type::kString)) return {std::string(value->string())};
  return Elements<std::string>(value,
                               [](ValueRef element) { return std::string(element.string()); });
}

}  // namespace lockstep::docs
