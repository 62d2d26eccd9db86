// Envelopes as JSON, and bodies as envelopes.
#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool IsExtended(std::string_view name) { return name == "doc" || name == "id" || name == "filter"; }

// Names of envelopes are plain, but those in a schema are the user's.
void RenderName(std::string_view name, std::string& out) {
  const auto needs_escape = [](unsigned char c) { return c < ' ' || c == '"' || c == '\\'; };
  if (std::any_of(name.begin(), name.end(), needs_escape)) {
    AppendCanonicalJson(Value(name), out);
  } else {
    out.append("\"").append(name).append("\"");
  }
  out += ':';
}

void Render(ValueRef value, std::string& out) {
  if (value.is(Type::kInt64)) {
    absl::StrAppend(&out, value.int64());
  } else if (value.is(Type::kInt32)) {
    absl::StrAppend(&out, value.int32());
  } else if (value.is_container()) {
    const bool is_array = value.is(Type::kArray);
    out += is_array ? "[" : "{";
    ElementReader reader(value);
    Element element;
    for (bool first = true; reader.Next(&element); first = false) {
      if (!first) out += ",";
      if (!is_array) RenderName(element.name, out);
      if (!is_array && IsExtended(element.name)) {
        AppendCanonicalJson(element.value, out);
      } else {
        Render(element.value, out);
      }
    }
    out += is_array ? "]" : "}";
  } else {
    AppendCanonicalJson(value, out);
  }
}

// Of a field that is there twice one reader takes the first and another one the last.
absl::Status CheckNames(ValueRef container) {
  std::set<std::string_view> names;
  ElementReader reader(container);
  Element element;
  while (reader.Next(&element)) {
    if (container.is(Type::kDocument) && !names.insert(element.name).second)
      return ParseError(element.name, "", "is there twice");
    if (!element.value.is_container() || IsExtended(element.name)) continue;
    RETURN_IF_ERROR(CheckNames(element.value));
  }
  return absl::OkStatus();
}

}  // namespace

std::string RenderJson(const Document& envelope) {
  std::string out;
  out.reserve(envelope.bytes().size() * 2);
  Render(envelope.ref(), out);
  return out;
}

absl::StatusOr<Document> ParseEnvelope(std::string_view body, std::string_view content_type) {
  const bool is_bson = content_type.substr(0, kBsonType.size()) == kBsonType;
  auto envelope = is_bson ? ParseDocument(body) : FromJson(body);
  if (envelope.ok()) {
    RETURN_IF_ERROR(CheckNames(envelope->ref()));
    return envelope;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("E_PARSE: the body is no ", is_bson ? "BSON" : "JSON", ": ",
                   std::string(envelope.status().message()).substr(0, 200)));
}

}  // namespace lockstep::docs
