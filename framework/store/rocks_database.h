// Opening a RocksDB database as a store has it.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_DATABASE_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_DATABASE_H_

#include <array>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/store/flush_marker.h"
#include "framework/store/rocks_errors.h"
#include "framework/store/rocks_reader.h"
#include "framework/store/rocks_store.h"
#include "framework/store/spill_files.h"
#include "framework/store/tombstone_budget.h"

namespace rocksdb {
class WriteBufferManager;
}

namespace lockstep::store {

// An open database and its handles, closed in the right order.
struct Database final {
  Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;
  ~Database();

  std::unique_ptr<rocksdb::Env> pinned;   // null unless the files are real
  std::unique_ptr<rocksdb::Env> plain;    // outlives what follows
  std::unique_ptr<rocksdb::Env> env;      // the same
  std::unique_ptr<rocksdb::Env> checked;  // outlives db
  std::unique_ptr<SpillFiles> spills;     // the same; null if transactions stay in memory
  std::shared_ptr<BackgroundErrors> errors;
  // Counts the memory of all columns; nothing is flushed but by the store (see rocks_options.h).
  std::shared_ptr<rocksdb::WriteBufferManager> memory;
  std::unique_ptr<rocksdb::DB> db;
  RocksReader::Handles handles{};
  // By column. Empty in the light profile and in embedded stores.
  std::array<FlushMarker, machine::kColumnCount> flush_markers;
  // Of Column::kIndex. Null in the same cases.
  std::shared_ptr<TombstoneBudget> tombstones;
  bool expects_forks = false;  // it has real threads, in another program's process
};

// Opens it, or creates it. Blocks.
absl::Status OpenDatabase(const RocksStoreOptions& options, Database& database);

// For reading alone, also one that somebody writes to. Blocks. Changes nothing. NOT_FOUND: there is
// none.
absl::StatusOr<std::unique_ptr<Database>> OpenToRead(const RocksStoreOptions& options);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_DATABASE_H_
