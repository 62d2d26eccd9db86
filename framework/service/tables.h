// Tables: the rows of all tables as one handler sees them, with their secondary indexes, and with
// the rows that a conversion has not reached yet.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TABLES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TABLES_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/service/backfills.h"
#include "framework/service/index_cache.h"

namespace lockstep::service {

// Both are empty unless a batch is running.
struct RunningRow final {
  std::string_view backfill;  // its id
  std::string_view key;
};

// Nothing reaches the store before WriteTo. Functions throw StoreFailed and HandlerFailure.
class Tables final {
 public:
  // How a run reads an index that lacks the entries of some rows.
  struct UnbuiltIndexes final {
    bool are_usable = true;       // see kUnbuiltIndexesVersion
    IndexCache* cache = nullptr;  // null: the run shares no work with others
    size_t cache_bytes_max = 0;
    std::optional<uint64_t> command_index{};  // nothing for a query
  };
  struct Parts final {
    Handlers handlers;
    const uint32_t& version;
    Rows& own;   // has the states of the backfills
    View& view;  // hears of rows that do not decode
    UnbuiltIndexes unbuilt;
    RunningRow& running_row;
  };

  // `cache` may be null.
  Tables(Fiber& fiber, const machine::StoreView& store, RowCache* cache, const Parts& parts)
      : fiber_(fiber),
        store_(store),
        parts_(parts),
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
  // Whether the index has the entry that its function gives the row.
  bool HasEntry(const DeclaredBackfill& index, const machine::Row& row) const;
  // Runs one batch. `visit` gets each row of a migration. Returns whether the backfill has ended.
  bool RunBatch(const std::string& id, BackfillState state,
                absl::FunctionRef<void(const Handlers::Handler&, const machine::Row&)> visit);
  // In place of a batch that has crashed. Stops all backfills that call the same functions.
  void StopAfterCrash(const std::string& id, const std::string& error);

  const Rows& rows() const { return rows_; }
  Rows::Difference Compare() const;
  void WriteTo(machine::StoreTransaction& store);

 private:
  struct Source final {
    std::string_view table;
    const Handlers::Handler& conversion;
    uint32_t since;  // the version of that function
    std::string id;  // of the migration
    bool has_crashed;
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
  // For a failure's detail, because it depends on the program's types.
  std::string KeyAsJson(std::string_view table, std::string_view key) const;

  // These are in crashed_batch.cc.
  // Whether the backfill has crashed before it had passed that row.
  bool MayCrashAt(const std::string& id, std::string_view key) const;
  // Postpones the handler if the row may crash the member.
  std::optional<std::string> Convert(const Source& source, std::string_view key,
                                     std::string_view value) const;

  // These are in unindexed_rows.cc.
  // The key from which rows may lack their entries. Nothing if the index is complete.
  std::optional<std::string> FirstUnindexed(std::string_view name,
                                            const Handlers::Handler& index) const;
  IndexChunk ReadChunk(const Rows& rows, std::string_view name, const Handlers::Handler& index,
                       const internal::RowRange& range) const;
  // With an `entry`, it may leave out the chunks that lack it.
  void WalkUnindexed(std::string_view name, const Handlers::Handler& index, const std::string& from,
                     std::optional<std::string_view> entry,
                     absl::FunctionRef<void(const IndexChunk&)> visit) const;
  bool HasUnindexedDuplicate(std::string_view name, const Handlers::Handler& index,
                             const std::string& entry, std::string_view key) const;
  // Postpones the handler if a row's index key is unknown, because any answer could then be wrong.
  void CheckFailingRows(std::string_view name, const Handlers::Handler& index,
                        const IndexChunk& chunk) const;
  std::vector<machine::Row> ScanUnbuiltIndex(std::string_view name, const Handlers::Handler& index,
                                             const std::string& from,
                                             const internal::RowRange& range) const;

  Fiber& fiber_;
  const machine::StoreView& store_;
  const Parts parts_;
  const bool has_backfills_;
  Rows rows_;
  Rows entries_;  // index, index key and, unless it is unique, the row's key; to the row's key
  mutable std::unique_ptr<IndexCache> own_chunks_;  // in place of UnbuiltIndexes::cache
  bool is_converting_ = false;                      // a batch moves rows, which adds no index key
};

// The key of a table's row in the store.
std::string TableKey(std::string_view table, std::string_view key);
// Keys in the range and in the result lack the table's name.
std::vector<machine::Row> ScanTable(const Rows& rows, std::string_view table,
                                    internal::RowRange range);
// The same as a cursor, which borrows the rows and the name.
internal::RowCursor WalkTable(const Rows& rows, std::string_view table,
                              const internal::RowRange& range);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TABLES_H_
