// Tables: the rows of all tables as one handler sees them, with their secondary indexes, and with
// the rows that a conversion has not reached yet.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TABLES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TABLES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/service/backfills.h"

namespace lockstep::service {

// Nothing reaches the store before WriteTo. Functions throw StoreFailed and HandlerFailure.
class Tables final {
 public:
  struct Parts final {
    Handlers handlers;
    const uint32_t& version;
    Rows& own;   // has the states of the backfills
    View& view;  // hears of rows that do not decode
  };

  // `cache` may be null.
  Tables(Fiber& fiber, const machine::StoreView& store, RowCache* cache, const Parts& parts)
      : parts_(parts),
        has_backfills_(parts.handlers.HasBackfills()),
        rows_(fiber, store, machine::Column::kPrimary, cache),
        entries_(fiber, store, machine::Column::kHistory) {}

  std::optional<std::string> Get(std::string_view table, std::string_view key) const;
  std::vector<machine::Row> Scan(std::string_view table, const internal::RowRange& range) const;
  // As View::ScanIndex.
  std::vector<machine::Row> ScanIndex(std::string_view name, const internal::RowRange& range) const;
  // Without a value, deletes.
  void Set(std::string_view table, std::string_view key, std::optional<std::string> value);
  // Fails the handler if a conversion has replaced the table.
  void CheckIsInUse(std::string_view table) const;

  // Begins the backfills of this version, and drops the indexes that it no longer has. A repeat
  // changes nothing.
  void BeginBackfills();
  // Says how the program's indexes and migrations differ from those that have made this state.
  std::optional<std::string> CheckProgram() const;
  // Runs one batch. `visit` gets each row of a migration. Returns whether the backfill has ended.
  bool RunBatch(const std::string& id, BackfillState state,
                absl::FunctionRef<void(const Handlers::Handler&, const machine::Row&)> visit);

  const Rows& rows() const { return rows_; }
  Rows::Difference Compare() const;
  void WriteTo(machine::StoreTransaction& store);

 private:
  struct Source final {
    std::string_view table;
    const Handlers::Handler& conversion;
  };

  // Where the rows of the table are that have not been converted.
  std::optional<Source> SourceOf(std::string_view table) const;
  bool IsDone(const std::string& id) const;
  std::optional<std::string> EntryOf(std::string_view name, const Handlers::Handler& index,
                                     std::string_view key,
                                     const std::optional<std::string>& value) const;
  // The row of an entry. Nothing if the entry is left over from a conversion.
  std::optional<std::string> RowOf(std::string_view name, const Handlers::Handler& index,
                                   const machine::Row& entry) const;
  // The key of another row with this entry of a unique index.
  std::optional<std::string> DuplicateOf(std::string_view name, const Handlers::Handler& index,
                                         const std::string& entry, std::string_view key) const;
  void AddEntry(std::string_view name, const Handlers::Handler& index, const std::string& entry,
                std::string_view key);
  void UpdateIndexes(std::string_view table, std::string_view key,
                     const std::optional<std::string>& value);
  void DropUnusedIndexes();
  bool FitsItsEntries(const DeclaredBackfill& index) const;
  bool DropEntries(const std::string& id, BackfillState state);

  const Parts parts_;
  const bool has_backfills_;
  Rows rows_;
  Rows entries_;  // index, index key and, unless it is unique, the row's key; to the row's key
};

// The key of a table's row in the store.
std::string TableKey(std::string_view table, std::string_view key);
// Keys in the range and in the result lack the table's name.
std::vector<machine::Row> ScanTable(const Rows& rows, std::string_view table,
                                    internal::RowRange range);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TABLES_H_
