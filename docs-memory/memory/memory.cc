#include "docs-memory/memory/memory.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr size_t kNameBytesMax = 256;
constexpr size_t kSourceBytesMax = 2048;
constexpr size_t kTagsMax = 64;

// Keeps the difference of any two dates far from overflow.
int64_t ClampDate(int64_t ms) { return std::clamp(ms, -(int64_t{1} << 50), int64_t{1} << 50); }

Fraction FractionField(const Document& document, std::string_view field) {
  return ToFraction(document.Find(field).value_or(ValueRef())).value_or(Percent(50));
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
  const auto at = stored.document.Find("at");
  // The revision is the same in every store that has this version.
  return at && at->is(Type::kDate) ? ClampDate(at->int64())
                                   : static_cast<int64_t>(stored.meta.rev.ms);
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
