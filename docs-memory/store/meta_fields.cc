#include "docs-memory/store/meta_fields.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/store/expiry_field.h"

namespace lockstep::docs {
namespace {

constexpr std::string_view kRev = "_rev";
constexpr std::string_view kUpdated = "_updated_at";
constexpr std::string_view kSource = "_source_node";
constexpr std::string_view kScore = "_score";
constexpr std::string_view kConflicts = "_conflicts";
constexpr std::string_view kNames[] = {kRev, kUpdated, kSource, kScore, kConflicts};
constexpr std::string_view kTogether = "_lockstep";
constexpr std::string_view kExpiryField = "_lockstep_expires_at";

bool IsOurs(std::string_view name) {
  return std::find(std::begin(kNames), std::end(kNames), name) != std::end(kNames);
}

// The last part of a revision's text.
std::string NodeOf(const Revision& rev) { return Revision{0, 0, rev.node}.ToText().substr(18); }

void Append(const MetaFields& meta, Writer& writer) {
  writer.AppendString(kRev, meta.rev.ToText());
  writer.Append(kUpdated, Value::Date(meta.updated_ms));
  writer.AppendString(kSource, NodeOf(meta.rev));
  if (meta.score) writer.AppendInt64(kScore, *meta.score);
  if (meta.conflicts.empty()) return;
  const size_t list = writer.Begin(kConflicts, Type::kArray);
  for (size_t i = 0; i < meta.conflicts.size(); ++i)
    writer.AppendString(std::to_string(i), meta.conflicts[i].ToText());
  writer.End(list);
}

// Whether a revision of ours is there, and the node that made it: nobody else's `_rev` has that
// beside it.
bool HasMeta(std::string_view document) {
  const auto rev = FindField(document, kRev);
  const auto source = FindField(document, kSource);
  if (!rev || !source || !rev->is(Type::kString) || !source->is(Type::kString)) return false;
  const auto parsed = Revision::FromText(rev->string());
  return parsed && source->string() == NodeOf(*parsed);
}

void AddAllButExpiry(const Document& document, DocumentBuilder& fields) {
  ElementReader reader(document.view());
  for (Element field; reader.Next(&field);) {
    if (field.name != kExpiryField) fields.Add(field.name, field.value);
  }
}

}  // namespace

Document WithMeta(const Document& document, const MetaFields& meta) {
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(document.view());
  Element element;
  bool is_taken = false;
  while (reader.Next(&element)) {
    is_taken = is_taken || IsOurs(element.name);
    writer.Append(element);
  }
  if (is_taken) {
    std::string name(kTogether);
    while (document.Find(name)) name += '_';
    const size_t inner = writer.Begin(name, Type::kDocument);
    Append(meta, writer);
    writer.End(inner);
  } else {
    Append(meta, writer);
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

Document WithoutMeta(const Document& document) {
  const bool is_flat = HasMeta(document.view());
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(document.view());
  Element element;
  while (reader.Next(&element)) {
    const bool is_together = element.name.substr(0, kTogether.size()) == kTogether &&
                             element.value.is(Type::kDocument) && HasMeta(element.value.bytes);
    if (!is_together && !(is_flat && IsOurs(element.name))) writer.Append(element);
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

Document WithExpiryField(const Document& document, int64_t expires_ms) {
  if (expires_ms == 0) return document;
  DocumentBuilder fields;
  AddAllButExpiry(document, fields);
  fields.Add(kExpiryField, Value::Date(expires_ms));
  return fields.Build();
}

ExpiringDocument TakeExpiryField(Document document) {
  const auto expiry = document.Find(kExpiryField);
  if (!expiry || !expiry->is(Type::kDate)) return {std::move(document), 0};
  DocumentBuilder fields;
  AddAllButExpiry(document, fields);
  return {fields.Build(), expiry->int64()};
}

bool IsForeignTombstone(const Document& document) {
  const auto deleted = document.Find("_deleted");
  const auto rev = document.Find("_rev");
  if (!deleted || !deleted->is(Type::kBool) || !deleted->boolean()) return false;
  if (!rev || !rev->is(Type::kString)) return false;
  const std::string_view text = rev->string();
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  return digits > 0 && digits + 1 < text.size() && text[digits] == '-' &&
         text.find_first_not_of("0123456789abcdefghijklmnopqrstuvwxyz", digits + 1) ==
             std::string_view::npos;
}

}  // namespace lockstep::docs
