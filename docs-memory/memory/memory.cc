#include "docs-memory/memory/memory.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/memory/dates.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr size_t kNameBytesMax = 256;
constexpr size_t kSourceBytesMax = 2048;
constexpr size_t kTagsMax = 64;

// An import, above all one from CSV, may have the number as text, or a word for it.
std::optional<Fraction> FractionSpelledBy(std::string_view text) {
  const std::string word = absl::AsciiStrToLower(absl::StripAsciiWhitespace(std::string(text)));
  if (word == "low") return Percent(20);
  if (word == "high") return Percent(80);
  const auto number = ValueFromJson(word.starts_with('.') ? "0" + word : word);
  return number.ok() ? ToFraction(*number) : std::nullopt;
}

Fraction FractionField(const Document& document, std::string_view field) {
  const ValueRef value = document.Find(field).value_or(ValueRef());
  return (value.is(Type::kString) ? FractionSpelledBy(value.string()) : ToFraction(value))
      .value_or(Percent(50));
}

absl::Status CheckSize(std::string_view field, std::string_view bytes, size_t max) {
  if (!bytes.empty() && bytes.size() <= max) return absl::OkStatus();
  return Error(ErrorCode::kCommand, field, "",
               absl::StrCat("has ", bytes.size(), " bytes; it must have 1 to ", max));
}

absl::Status CheckTags(ValueRef tags) {
  if (CountElements(tags) > kTagsMax)
    return Error(ErrorCode::kCommand, "tags", "", absl::StrCat("a memory has at most ", kTagsMax));
  ElementReader reader(tags);
  for (Element tag; reader.Next(&tag);) RETURN_IF_ERROR(CheckName("tags", tag.value.string()));
  return absl::OkStatus();
}

absl::Status CheckContentField(std::string_view name, ValueRef value) {
  if (name == "text") {
    if (value.string().find_first_not_of(" \t\r\n") == std::string_view::npos)
      return Error(ErrorCode::kCommand, name, "", "is blank; say what to remember");
    return CheckSize(name, value.string(), kTextBytesMax);
  }
  if (name == "key" || name == "thread" || name == "author" || name == "vectorModel")
    return CheckName(name, value.string());
  if (name == "source") return CheckSize(name, value.string(), kSourceBytesMax);
  if (name == "metadata") return CheckSize(name, value.bytes, kTextBytesMax);
  if (name == "tags") return CheckTags(value);
  if ((name == "importance" || name == "trust") && !ToFraction(value))
    return Error(ErrorCode::kCommand, name, ToText(value), "must be a number from 0 to 1");
  return absl::OkStatus();
}

}  // namespace

Document Scope::ToDocument() const {
  DocumentBuilder fields;
  if (!user.empty()) fields.Add("user", user);
  if (!agent.empty()) fields.Add("agent", agent);
  return fields.Build();
}

bool Scope::Contains(const Document& memory) const {
  return (user.empty() || StringField(memory, "user") == user) &&
         (agent.empty() || StringField(memory, "agent") == agent);
}

std::string_view Memory::String(std::string_view field) const {
  return StringField(stored.document, field);
}
Fraction Memory::importance() const { return FractionField(stored.document, "importance"); }
Fraction Memory::trust() const { return FractionField(stored.document, "trust"); }

int64_t Memory::at_ms() const {
  const auto at = InstantField(*this, "at");
  // The revision is the same in every store that has this version.
  return at ? *at : TimeOfChange(stored.meta.rev, stored.meta.updated_ms);
}

Moment Memory::moment() const {
  const ValueRef position = stored.document.Find("position").value_or(ValueRef());
  return {at_ms(), IsNumber(position.type) ? Truncated(position).value_or(0) : 0, stored.meta.rev};
}

int64_t Memory::IdleMs(int64_t now_ms) const {
  const int64_t at = at_ms();
  return std::max<int64_t>(0, ClampDate(now_ms) - std::max(at, ClampDate(used_ms.value_or(at))));
}

int64_t Memory::CountLinks(std::string_view type) const {
  return std::count_if(links.begin(), links.end(),
                       [&](const Link& link) { return link.type == type; });
}

std::string_view StringField(const Document& document, std::string_view field) {
  const auto value = document.Find(field);
  return value && value->is(Type::kString) ? value->string() : std::string_view();
}

Document IdFilter(ValueRef id) { return {{"_id", Document{{"$eq", id}}}}; }

std::string IdText(ValueRef id) {
  return id.is(Type::kString) ? std::string(id.string()) : ToText(id);
}

std::optional<Value> IdSpelledBy(std::string_view text) {
  const std::string digits(text);
  std::string json = digits;  // IdText writes these types as Extended JSON
  if (text.size() == 24) json = R"({"$oid":")" + digits + R"("})";
  if (text.size() == 36 && text[8] == '-') json = R"({"$uuid":")" + digits + R"("})";
  if (json.starts_with('{')) {
    auto value = ValueFromJson(json);
    if (value.ok() && (value->type() == Type::kObjectId || value->type() == Type::kBinary))
      return *std::move(value);
  }
  int64_t number = 0;
  if (absl::SimpleAtoi(digits, &number) && std::to_string(number) == digits) return Value(number);
  return std::nullopt;
}

absl::Status NoSuchMemory(ValueRef id) {
  return absl::NotFoundError(absl::StrCat("no memory in this scope has the id ",
                                          id.bytes.size() > kIdKeyBytesMax ? "given" : ToText(id),
                                          "; it may have expired or been forgotten"));
}

absl::Status CheckName(std::string_view field, std::string_view name) {
  return CheckSize(field, name, kNameBytesMax);
}

absl::Status CheckContent(const Document& content) {
  if (content.Find("vectorModel") && !content.Find("vector"))
    return Error(ErrorCode::kCommand, "vectorModel", "", "needs a vector; give both or neither");
  ElementReader reader(content.view());
  for (Element field; reader.Next(&field);)
    RETURN_IF_ERROR(CheckContentField(field.name, field.value));
  return absl::OkStatus();
}

}  // namespace lockstep::docs::memory
