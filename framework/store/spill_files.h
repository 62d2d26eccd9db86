// SpillFiles: the temporary tables of transactions that do not fit in memory (decision 58).
#ifndef LOCKSTEP_FRAMEWORK_STORE_SPILL_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_SPILL_FILES_H_

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "framework/store/rocks_reader.h"

namespace rocksdb {
class Env;
}  // namespace rocksdb

namespace lockstep::store {

// Their names start with this. They are no part of the database.
inline constexpr char kSpillPrefix[] = "spill-";

// Owns a path, and deletes the file there when it is destroyed.
class SpillFile final {
 public:
  SpillFile(rocksdb::Env& env, std::string path) : env_(env), path_(std::move(path)) {}
  SpillFile(SpillFile&& other) noexcept : env_(other.env_), path_(std::exchange(other.path_, {})) {}
  ~SpillFile();

  const std::string& path() const { return path_; }

 private:
  rocksdb::Env& env_;
  std::string path_;
};

// By column. The tables of one column do not overlap.
using SpillTables = std::array<std::vector<SpillFile>, machine::kColumnCount>;

// One per database, which must be opened on env(). Outlives the database and all its files.
class SpillFiles final {
 public:
  SpillFiles(rocksdb::Env& base, std::string directory);
  ~SpillFiles();

  rocksdb::Env& env() const { return *env_; }
  // Deletes what a crash left. REQUIRES: this process holds the database's lock. Blocks.
  void RemoveLeftovers() const;

  // A run is read by its own transaction only, and is never synced. A table is for Ingest.
  SpillFile NewRun();
  SpillFile NewTable();

  // Moves the tables into the database, atomically and durably. After an error the database must be
  // reopened, and then has all of them or none. REQUIRES: no memtable overlaps them. Blocks.
  absl::Status Ingest(const RocksReader& database, const SpillTables& tables) const;

 private:
  class FileSystem;

  const std::string directory_;
  const std::shared_ptr<FileSystem> files_;
  const std::unique_ptr<rocksdb::Env> env_;
  uint64_t named_ = 0;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_SPILL_FILES_H_
