// Rewrites the tables and the manifest of a RocksDB database, so that they hold no deleted rows.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_PURGE_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_PURGE_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {

// Compacts all tables of the column into the last level. Unlike CompactRange it never flushes, and
// waits for no other thread: simulated worlds have none. Blocks.
rocksdb::Status RewriteColumn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* column);

struct PurgedDatabase final {
  const RocksReader& reader;
  absl::FunctionRef<absl::Status(Fiber&)> flush;
  absl::FunctionRef<absl::Status(Fiber&, const std::string& key)> delete_system_row;
};

// See machine::PurgeableStore.
absl::Status PurgeRocksFiles(Fiber& fiber, const PurgedDatabase& database, MonoTime deadline);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_PURGE_H_
