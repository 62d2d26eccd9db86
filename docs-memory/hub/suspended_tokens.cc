#include "docs-memory/hub/suspended_tokens.h"

#include <algorithm>
#include <string>
#include <vector>

#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/token.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr char kSuspendedField[] = "suspended";

std::string HashOfJwts() {
  std::string hash(32, '\0');
  return hash;
}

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
  return std::ranges::count_if(rows, [](const machine::Row& row) { return !IsRowOfJwts(row.key); });
}

bool IsRowOfJwts(std::string_view key) { return key == TokenKey(HashOfJwts()); }

absl::Status SuspendJwts(Fiber& fiber, machine::StoreTransaction& store) {
  Claims claims;
  claims.tenant = "jwts";
  claims.spaces = {"*"};
  claims.permissions = kMayRead;
  claims.not_after_ms = 1;
  store.Put(machine::Column::kPrimary, TokenKey(HashOfJwts()), Encode(claims).bytes());
  return SetSuspended(fiber, HashOfJwts(), true, store).status();
}

absl::StatusOr<bool> AreJwtsSuspended(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row,
                   view.Get(fiber, machine::Column::kPrimary, TokenKey(HashOfJwts())));
  if (!row) return false;
  ASSIGN_OR_RETURN(const Document claims, ParseDocument(*row));
  return IsSuspended(claims);
}

}  // namespace lockstep::docs
