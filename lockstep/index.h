// SecondaryIndex: another order of a table's rows, which the framework keeps up to date.
//
//   constexpr lockstep::SecondaryIndex kByOwner{kAccounts, "accounts-by-owner",
//       [](const std::string& id, const Account& account) { return std::tuple(account.owner); }};
//
//   Declare(kByOwner);  // in the service's constructor
//   for (const auto& [id, account] : kByOwner.Walk(view, kByOwner.Prefix("ann"))) { ... }
#ifndef LOCKSTEP_LOCKSTEP_INDEX_H_
#define LOCKSTEP_LOCKSTEP_INDEX_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "lockstep/table.h"

namespace lockstep {

enum class Uniqueness : uint8_t {
  kNotUnique,
  // A Put that would give two rows one index key ends the handler. The call fails with
  // ALREADY_EXISTS and changes nothing. Each slot is checked by itself.
  kUnique,
};

// `key_of(const Key&, const Value&)` returns a std::tuple, or a std::optional of one to leave rows
// out. To change the function, declare an index with a new name and pass this one to Service::Drop.
//
// An index that a later version declares is built in the background. It answers and enforces
// uniqueness meanwhile. If its build has stopped at a row, a read that could be wrong fails with
// FAILED_PRECONDITION.
// A member refuses to start if an index was added, removed or changed without a new version.
template <typename Key, typename Value, typename KeyOf>
class SecondaryIndex final {
 public:
  using IndexKey = typename decltype(std::optional(
      std::declval<std::invoke_result_t<const KeyOf&, const Key&, const Value&>>()))::value_type;
  using Row = typename Table<Key, Value>::Row;
  using Page = typename Table<Key, Value>::Page;
  using Cursor = typename Table<Key, Value>::Cursor;
  // Of index keys. Rows with one index key come in the table's order.
  using Range = typename Table<IndexKey, Empty>::Range;

  // The name is stored with each entry, so it must not change. It is borrowed.
  constexpr SecondaryIndex(Table<Key, Value> table, std::string_view name, KeyOf key_of,
                           Uniqueness uniqueness = Uniqueness::kNotUnique)
      : table_(table), name_(name), key_of_(key_of), uniqueness_(uniqueness) {}

  // These three are as in Table.
  template <typename... First>
  static Range Prefix(const First&... first) {
    return Keys::Prefix(first...);
  }
  Cursor Walk(View& view, const Range& range = {}) const {
    return {{Keys::Encode(range), Fetcher(view)}, Decoder(view)};
  }
  absl::StatusOr<Page> ReadPage(View& view, const Range& range, size_t size,
                                std::string_view token) const {
    return table_.ReadPageWith(view, name_, Keys::Encode(range), size, token, Fetcher(view),
                               Decoder(view));
  }
  // The first row with this index key.
  std::optional<Row> Find(View& view, const IndexKey& key) const {
    Cursor rows = Walk(view, {.limit = 1, .prefix = Codec<IndexKey>::Encode(key)});
    const auto first = rows.begin();
    return first == rows.end() ? std::nullopt : std::optional(std::move(*first));
  }

 private:
  friend class Service;
  using Keys = Table<IndexKey, Empty>;
  static_assert(internal::kTypeOf<IndexKey>.kind == internal::TypeInfo::Kind::kTuple,
                "the function of an index returns a std::tuple, even for one element");

  internal::RowCursor::Fetch Fetcher(View& view) const {
    view.CheckRead(table_.stored());
    return [&view, name = name_](const auto& range) { return view.ScanIndex(name, range); };
  }
  auto Decoder(View& view) const {
    return [table = table_, &view](const machine::Row& entry) {
      std::string_view value = entry.value;
      const std::string_view key = internal::TakeSized(value).value_or("");
      return table.DecodeRow(view, key, value);
    };
  }
  std::optional<std::string> EncodeKey(View& view, std::string_view key,
                                       std::string_view value) const {
    const Row row = table_.DecodeRow(view, key, value);
    const std::optional<IndexKey> own = key_of_(row.key, row.value);
    return own ? std::optional(Codec<IndexKey>::Encode(*own)) : std::nullopt;
  }

  Table<Key, Value> table_;
  std::string_view name_;
  KeyOf key_of_;
  Uniqueness uniqueness_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_INDEX_H_
