#include "docs-memory/hub/suspended_tokens.h"

#include <string>
#include <vector>

#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_keys.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr char kSuspendedField[] = "suspended";

absl::StatusOr<std::vector<machine::Row>> ReadTokenRows(Fiber& fiber,
                                                        const machine::StoreView& view,
                                                        std::string_view hash) {
  std::vector<machine::Row> rows;
  const std::string prefix = TokenKey(hash);
  const auto row = view.NewIterator(machine::Column::kPrimary);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber))
    rows.push_back({std::string(row->key()), std::string(row->value())});
  RETURN_IF_ERROR(row->status());
  return rows;
}

}  // namespace

bool IsSuspended(const Document& row) { return row.Find(kSuspendedField).has_value(); }

absl::StatusOr<int64_t> SetSuspended(Fiber& fiber, std::string_view hash, bool is_suspended,
                                     machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(const std::vector<machine::Row> rows, ReadTokenRows(fiber, store, hash));
  for (const machine::Row& row : rows) {
    ASSIGN_OR_RETURN(const Document claims, ParseDocument(row.value));
    std::string bytes;
    Writer writer(bytes);
    ElementReader reader(claims.ref());
    for (Element element; reader.Next(&element);) {
      if (element.name != kSuspendedField) writer.Append(element.name, element.value);
    }
    if (is_suspended) writer.AppendBool(kSuspendedField, true);
    writer.Finish();
    store.Put(machine::Column::kPrimary, row.key, bytes);
  }
  return std::ssize(rows);
}

}  // namespace lockstep::docs
