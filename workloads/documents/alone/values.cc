#include "workloads/documents/alone/values.h"

#include "absl/strings/str_replace.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::alone {

Document Json(const std::string& text) {
  return FromJson(absl::StrReplaceAll(text, {{"'", "\""}})).value();
}

int64_t NumberAt(const Document& document, std::string_view name) {
  const ValueRef value = document.Find(name).value_or(ValueRef());
  if (value.is(Type::kBool)) return value.boolean() ? 1 : 0;
  return IsNumber(value.type) ? ToInteger(value).value_or(-1) : -1;
}

std::string TextAt(const Document& document, std::string_view name) {
  const ValueRef value = document.Find(name).value_or(ValueRef());
  return value.is(Type::kString) ? std::string(value.string()) : "";
}

Document Inner(const Document& document, std::string_view name) {
  const ValueRef value = document.Find(name).value_or(ValueRef());
  return value.is_container() ? Document::FromBytes(std::string(value.bytes)) : Document();
}

std::vector<Document> ListAt(const Document& document, std::string_view name) {
  std::vector<Document> list;
  const Document array = Inner(document, name);
  for (const std::string& index : NamesIn(array)) list.push_back(Inner(array, index));
  return list;
}

std::vector<std::string> NamesIn(const Document& document) {
  std::vector<std::string> names;
  ElementReader reader(document.view());
  for (Element field; reader.Next(&field);) names.emplace_back(field.name);
  return names;
}

Document With(const Document& document, std::string_view name, const std::optional<Value>& value) {
  DocumentBuilder changed;
  ElementReader reader(document.view());
  for (Element field; reader.Next(&field);) {
    if (field.name != name) changed.Add(field.name, field.value);
    if (field.name == name && value) changed.Add(name, *value);
  }
  if (value && !document.Find(name)) changed.Add(name, *value);
  return changed.Build();
}

Document WithJunk(Turns& turns, const Document& envelope, const std::optional<Value>& junk) {
  std::vector<std::string> names;
  for (const std::string& name : NamesIn(envelope)) {
    if (name != "id") names.insert(names.end(), Inner(envelope, name).empty() ? 1 : 6, name);
  }
  if (names.empty()) return envelope;
  const std::string& name = turns.Among(names);
  const Document inner = Inner(envelope, name);
  if (inner.empty() || name == "doc" || name == "spec" || turns.OneIn(6))
    return With(envelope, name, junk);
  return With(envelope, name,
              Value::Of(envelope.Find(name)->type, WithJunk(turns, inner, junk).bytes()));
}

AllRows ReadAllRows(Fiber& fiber, const machine::StoreView& view) {
  AllRows all;
  for (size_t i = 0; i < machine::kColumnCount; ++i) {
    const auto column = static_cast<machine::Column>(i);
    auto rows = view.ReadRows(fiber, column, "", SIZE_MAX);
    for (machine::Row& row : rows.value()) all.emplace_back(column, std::move(row));
  }
  return all;
}

void ReplaceAllRows(Fiber& fiber, machine::GroupStore& store, const AllRows& rows) {
  CHECK_OK(store.Clear(fiber));
  auto transaction = store.Begin();
  for (const auto& [column, row] : rows) transaction->Put(column, row.key, row.value);
  CHECK_OK(store.Commit(fiber, std::move(transaction)));
}

std::string RowWith(const AllRows& rows, std::string_view text) {
  for (const auto& [column, row] : rows) {
    if (row.key.find(text) != row.key.npos || row.value.find(text) != row.value.npos)
      return row.key;
  }
  return "";
}

}  // namespace lockstep::docs::alone
