// RowCache: single rows in the block cache, for machine::WithRowCache.
//
// A hit skips the memtables, the filters, the index and the block. A row also takes less memory
// than its block, whose other rows may never be read.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROW_CACHE_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROW_CACHE_H_

#include <optional>
#include <string>
#include <string_view>

namespace rocksdb {
class Cache;
class DB;
}  // namespace rocksdb

namespace lockstep::store {

// A handle: copies share their rows. Thread-safe. The database outlives it.
class RowCache final {
 public:
  // It starts empty. The rows of other handles leave as the block cache evicts them.
  explicit RowCache(rocksdb::DB& db);

  // Keys have their group's prefix.
  std::optional<std::string> Find(std::string_view key) const;
  void Add(std::string_view key, std::string_view row) const;

 private:
  rocksdb::Cache* cache_;
  std::string prefix_;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROW_CACHE_H_
