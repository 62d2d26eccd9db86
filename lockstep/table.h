// View, Transaction and Table: the state of a service as its handlers see it.
//
// If the store fails, a table has another type than its rows, or a value could not be read back,
// these functions leave the handler by an exception that the framework catches. A handler must not
// use `catch (...)`.
#ifndef LOCKSTEP_LOCKSTEP_TABLE_H_
#define LOCKSTEP_LOCKSTEP_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "framework/base/time.h"
#include "framework/machine/ordered_store.h"
#include "lockstep/codec.h"
#include "lockstep/type_info.h"

namespace lockstep {
namespace internal {

struct RowRange final {
  std::string prefix{};
  std::string from{};
  std::optional<std::string> to{};
  size_t limit = SIZE_MAX;
  bool reverse = false;
};

}  // namespace internal

// The state at one instant. Valid until the handler returns.
class View {
 public:
  virtual ~View() = default;

  // The version of the service that the cluster has agreed on.
  virtual uint32_t version() = 0;
  // Discards this run's changes and holds its answer back. The handler runs again after a command
  // has notified `event`, and sometimes without a cause. The caller gets the held answer after
  // `timeout` (one hour at most), or shortly before its own deadline. One event per run.
  virtual void WaitFor(std::string_view event, Duration timeout) = 0;

 private:
  template <typename, typename>
  friend class Table;

  virtual std::optional<std::string> GetRow(std::string_view table, std::string_view key) = 0;
  virtual std::vector<machine::Row> ScanRows(std::string_view table,
                                             const internal::RowRange& range) = 0;
  // Does not return.
  virtual void RejectRow(std::string_view table, std::string_view key) = 0;
  virtual void CheckRead(const internal::Stored& /*stored*/) {}
};

// The changes of one command. Reads see them at once. They take effect together, and only if the
// handler returns no error.
class Transaction : public View {
 public:
  // The command's position in the log. Timers that fire together share one.
  virtual uint64_t index() const = 0;
  // The time of day by a majority of the members, for display. It goes back only after their clocks
  // were far ahead and have been corrected. Use a Timer for timeouts.
  virtual WallTime time() const = 0;
  // Wakes the calls that wait for `event`, on all nodes.
  virtual void Notify(std::string_view event) = 0;

 private:
  template <typename, typename>
  friend class Table;
  template <typename>
  friend struct Timer;
  template <typename>
  friend struct Outbox;

  // Without the last argument, these two delete.
  virtual void SetRow(std::string_view table, std::string_view key,
                      std::optional<std::string> value) = 0;
  virtual void SetTimer(std::string_view timer, std::string_view key,
                        std::optional<Duration> delay) = 0;
  virtual uint64_t AddMessage(std::string_view outbox, std::string_view message) = 0;
  virtual void CheckWrite(const internal::Stored& /*stored*/, std::string_view /*key*/,
                          std::string_view /*value*/) {}
};

// An ordered map in the replicated state. The object is only a name:
//
//   constexpr lockstep::Table<std::string, int64_t> kTotals{"totals"};
template <typename Key, typename Value>
class Table final {
 public:
  struct Row {
    Key key;
    Value value;
  };
  // The keys from `from` up to but not including `to`.
  struct Range {
    std::optional<Key> from{};
    std::optional<Key> to{};
    size_t limit = SIZE_MAX;
    bool reverse = false;  // highest key first
  };

  // The name is stored with each row, so it must not change. It is borrowed.
  explicit constexpr Table(std::string_view name) : name_(name) {}

  std::optional<Value> Get(View& view, const Key& key) const {
    view.CheckRead(stored());
    const std::string encoded = Codec<Key>::Encode(key);
    const std::optional<std::string> row = view.GetRow(name_, encoded);
    if (!row) return std::nullopt;
    return Decode<Value>(view, encoded, *row);
  }
  void Put(Transaction& transaction, const Key& key, const Value& value = {}) const {
    const std::string encoded = Codec<Key>::Encode(key);
    std::string row = Codec<Value>::Encode(value);
    transaction.CheckWrite(stored(), encoded, row);
    transaction.SetRow(name_, encoded, std::move(row));
  }
  void Delete(Transaction& transaction, const Key& key) const {
    transaction.CheckRead(stored());
    transaction.SetRow(name_, Codec<Key>::Encode(key), std::nullopt);
  }

  // Returns copies in key order. Set a limit if the table can be large.
  std::vector<Row> Scan(View& view, const Range& range = {}) const { return Read(view, "", range); }
  // For tuple keys: only the rows whose first element is `first`.
  template <typename K = Key>
  std::vector<Row> ScanPrefix(View& view, const std::tuple_element_t<0, K>& first,
                              const Range& range = {}) const {
    return Read(view, Codec<std::tuple<std::tuple_element_t<0, K>>>::Encode({first}), range);
  }
  std::optional<Row> First(View& view) const {
    std::vector<Row> rows = Scan(view, {.limit = 1});
    if (rows.empty()) return std::nullopt;
    return std::move(rows.front());
  }

 private:
  friend class Service;

  internal::Stored stored() const {
    static_cast<void>(&internal::kLinkedTable<Key, Value>);
    return {internal::Storage::kTable, name_, {&internal::kTypeOf<Key>, &internal::kTypeOf<Value>}};
  }
  template <typename T>
  T Decode(View& view, std::string_view key, std::string_view bytes) const {
    std::optional<T> decoded = Codec<T>::Decode(bytes);
    if (!decoded) view.RejectRow(name_, key);
    return std::move(decoded).value();
  }
  std::vector<Row> Read(View& view, std::string prefix, const Range& range) const {
    view.CheckRead(stored());
    internal::RowRange encoded{
        .prefix = std::move(prefix), .limit = range.limit, .reverse = range.reverse};
    if (range.from) encoded.from = Codec<Key>::Encode(*range.from);
    if (range.to) encoded.to = Codec<Key>::Encode(*range.to);
    std::vector<Row> rows;
    for (const machine::Row& row : view.ScanRows(name_, encoded)) {
      rows.push_back(
          {Decode<Key>(view, row.key, row.key), Decode<Value>(view, row.key, row.value)});
    }
    return rows;
  }

  std::string_view name_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_TABLE_H_
