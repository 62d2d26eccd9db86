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

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/machine/ordered_store.h"
#include "framework/runtime/trace.h"
#include "lockstep/codec.h"
#include "lockstep/row_cursor.h"
#include "lockstep/stream_cursor.h"
#include "lockstep/type_info.h"

namespace lockstep {

template <typename Key, typename Value, typename KeyOf>
class SecondaryIndex;
template <typename Input, typename Response, bool kIsQuery>
struct Method;
struct CounterMetric;
struct TimerOptions;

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
  // Who makes the call, by the handler of kAuthentication. Empty without that handler, and in
  // handlers that no client calls.
  virtual std::string_view principal() const { return {}; }
  // The slot whose tables these are, from 1 on. 0: the main group.
  virtual uint32_t slot() const { return 0; }
  // Whether this is the slot of that key. For handlers that run in every group.
  virtual bool IsSlotOf(std::string_view /*key*/) const { return true; }
  // A cursor as that ServerStream hands it out. Use it where another method tells a client from
  // where to follow the stream in the same slot. It differs from `cursor` only after a restore.
  template <typename Input, typename Message>
  internal::CursorType<Message> StreamCursor(
      const Method<Input, std::vector<Message>, true>& stream,
      internal::CursorType<Message> cursor) {
    MarkCursor(stream.name, [&](internal::CursorEditor& marker) {
      internal::StreamCursors<Input, Message>::EditValue(cursor, marker);
    });
    return cursor;
  }
  // The reverse, for another method that takes such a cursor. A stream's own handler calls neither.
  // OUT_OF_RANGE: the cursor is from before a restore.
  template <typename Input, typename Message>
  absl::StatusOr<internal::CursorType<Input>> PlainCursor(
      const Method<Input, std::vector<Message>, true>& stream, internal::CursorType<Input> cursor) {
    absl::Status status = UnmarkCursor(stream.name, [&](internal::CursorEditor& unmarker) {
      internal::StreamCursors<Input, Message>::EditValue(cursor, unmarker);
    });
    if (!status.ok()) return status;
    return cursor;
  }
  // Writes a line to the node's log: Log("payout.sent", {{"id", id}}). A query logs where it runs.
  // A command logs once, on the leader that accepted it, and not at all if that leader is replaced
  // first. A run that waits logs nothing. A group logs up to 1,000 lines a second.
  virtual void Log(std::string_view /*event*/,
                   std::initializer_list<runtime::TraceField> /*fields*/ = {}) {}

 private:
  template <typename, typename>
  friend class Table;
  template <typename, typename, typename>
  friend class SecondaryIndex;
  template <typename>
  friend struct Timer;
  friend struct CounterMetric;

  virtual void MarkCursor(std::string_view /*stream*/, internal::CursorEdit /*edit*/) {}
  virtual absl::Status UnmarkCursor(std::string_view /*stream*/, internal::CursorEdit /*edit*/) {
    return absl::OkStatus();
  }
  virtual std::optional<std::string> GetRow(std::string_view table, std::string_view key) = 0;
  virtual std::vector<machine::Row> ScanRows(std::string_view table,
                                             const internal::RowRange& range) = 0;
  // Does not return.
  virtual void RejectRow(std::string_view table, std::string_view key) = 0;
  virtual void CheckRead(const internal::Stored& /*stored*/) {}
  // A scan's rows take about this much memory so far.
  virtual void NoteScanBytes(size_t /*bytes*/) {}
  // A value is the row's key, with its size, and then the row's value.
  virtual std::vector<machine::Row> ScanIndex(std::string_view /*index*/,
                                              const internal::RowRange& /*range*/) {
    return {};
  }
  virtual bool GetTimer(std::string_view /*timer*/, std::string_view /*key*/,
                        TimerOptions& /*options*/) {
    return false;
  }
  virtual void Count(const CounterMetric& /*metric*/, uint64_t /*amount*/) {}
  virtual internal::HistoryMark GetHistoryMark() const { return {}; }
};

// The changes of one command. Reads see them at once. They take effect together, and only if the
// handler returns no error.
class Transaction : public View {
 public:
  // The command's position in the log. Timers that fire together share one. After a restore it
  // jumps to about 2^51, so that an id made from it is not that of a discarded command.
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
  template <typename>
  friend struct Inbox;

  // Without the last argument, these two delete.
  virtual void SetRow(std::string_view table, std::string_view key,
                      std::optional<std::string> value) = 0;
  virtual void SetTimer(std::string_view timer, std::string_view key,
                        std::optional<Duration> delay) = 0;
  virtual uint64_t AddMessage(std::string_view outbox, std::string_view message) = 0;
  virtual void CheckWrite(const internal::Stored& /*stored*/, std::string_view /*key*/,
                          std::string_view /*value*/) {}
  virtual void ScheduleTimer(std::string_view /*timer*/, std::string_view /*key*/,
                             const TimerOptions& /*options*/) {}
  virtual uint64_t AddOrderedMessage(std::string_view outbox, std::string_view /*order_key*/,
                                     std::string_view message) {
    return AddMessage(outbox, message);
  }
  virtual void SendToKey(std::string_view /*inbox*/, const internal::TypeInfo& /*type*/,
                         std::string_view /*key*/, std::string_view /*message*/) {}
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
    std::string prefix{};  // set by Prefix
  };
  struct Page {
    std::vector<Row> rows;
    std::string next_token;  // URL-safe; empty after the last page
  };
  // For one range-based `for` loop, inside the handler.
  using Cursor = internal::DecodingCursor<Row>;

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

  // For tuples and key structs: the range of the keys that begin with these elements.
  template <typename... First>
  static Range Prefix(const First&... first) {
    return {.prefix = EncodePrefix(std::index_sequence_for<First...>(), first...)};
  }

  // Goes through the rows in key order, with little memory however many there are. It reads ahead,
  // so it may miss the loop's own changes to later rows.
  Cursor Walk(View& view, const Range& range = {}) const {
    return {{Encode(range), Fetcher(view)}, [table = *this, &view](const machine::Row& row) {
              return table.DecodeRow(view, row.key, row.value);
            }};
  }
  // Returns up to `size` rows (0: 100; at most 10,000 or about 1 MiB), and ignores Range::limit.
  // `token` is empty, or from the page before. Tokens do not expire, and hold a key in the clear.
  // INVALID_ARGUMENT: the token is not from this table and prefix. OUT_OF_RANGE: it is from before
  // a restore.
  absl::StatusOr<Page> ReadPage(View& view, const Range& range, size_t size,
                                std::string_view token) const {
    return ReadPageWith(
        view, name_, Encode(range), size, token, Fetcher(view),
        [&](const machine::Row& row) { return DecodeRow(view, row.key, row.value); });
  }
  // Returns copies in key order. The call fails with RESOURCE_EXHAUSTED if they need more than an
  // eighth of --memory-limit, so set a limit or use Walk if the table can be large.
  std::vector<Row> Scan(View& view, const Range& range = {}) const { return Read(view, "", range); }
  // For tuples and key structs: only the rows whose first element is `first`.
  template <typename K = Key>
  std::vector<Row> ScanPrefix(View& view, const internal::KeyElement<0, K>& first,
                              const Range& range = {}) const {
    return Read(view, Codec<std::tuple<internal::KeyElement<0, K>>>::Encode({first}), range);
  }
  std::optional<Row> First(View& view) const {
    std::vector<Row> rows = Scan(view, {.limit = 1});
    if (rows.empty()) return std::nullopt;
    return std::move(rows.front());
  }

 private:
  friend class Service;
  template <typename, typename>
  friend class Table;
  template <typename, typename, typename>
  friend class SecondaryIndex;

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
  Row DecodeRow(View& view, std::string_view key, std::string_view value) const {
    return {Decode<Key>(view, key, key), Decode<Value>(view, key, value)};
  }
  template <size_t... I, typename... First>
  static std::string EncodePrefix(std::index_sequence<I...> /*places*/, const First&... first) {
    return Codec<std::tuple<internal::KeyElement<I, Key>...>>::Encode(
        {internal::KeyElement<I, Key>(first)...});
  }
  static internal::RowRange Encode(const Range& range) {
    internal::RowRange encoded{
        .prefix = range.prefix, .limit = range.limit, .reverse = range.reverse};
    if (range.from) encoded.from = Codec<Key>::Encode(*range.from);
    if (range.to) encoded.to = Codec<Key>::Encode(*range.to);
    return encoded;
  }
  internal::RowCursor::Fetch Fetcher(View& view) const {
    view.CheckRead(stored());
    return [&view, name = name_](const auto& range) { return view.ScanRows(name, range); };
  }
  template <typename DecodeOne>
  static absl::StatusOr<Page> ReadPageWith(View& view, std::string_view name,
                                           internal::RowRange range, size_t size,
                                           std::string_view token,
                                           const internal::RowCursor::Fetch& fetch,
                                           const DecodeOne& decode) {
    std::vector<Row> rows;
    absl::StatusOr<std::string> next = internal::ReadRowPage(
        name, std::move(range), size, token, fetch,
        [&](const machine::Row& row) { rows.push_back(decode(row)); }, view.GetHistoryMark());
    if (!next.ok()) return next.status();
    return Page{std::move(rows), *std::move(next)};
  }
  std::vector<Row> Read(View& view, std::string prefix, const Range& range) const {
    // Not sizeof(Row), because replicas with different programs must count alike.
    constexpr size_t kRowOverheadBytes = 256;
    internal::RowRange encoded = Encode(range);
    if (!prefix.empty()) encoded.prefix = std::move(prefix);
    internal::RowCursor cursor(std::move(encoded), Fetcher(view));
    std::vector<Row> rows;
    for (size_t bytes = 0; const machine::Row* const row = cursor.Next();) {
      bytes += 2 * (row->key.size() + row->value.size()) + kRowOverheadBytes;
      view.NoteScanBytes(bytes);
      rows.push_back(DecodeRow(view, row->key, row->value));
    }
    return rows;
  }

  std::string_view name_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_TABLE_H_
