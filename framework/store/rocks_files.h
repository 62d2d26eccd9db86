// RocksFiles: looks into the files of a database that is in use.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_FILES_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/store/rocks_reader.h"
#include "framework/store/rocks_store.h"

namespace lockstep::store {

// What it finds damaged the reader is told of. Owned by the store; the reader outlives it.
class RocksFiles final {
 public:
  RocksFiles(const RocksReader& reader, const RocksStoreOptions& options)
      : reader_(reader), options_(options) {}

  // As OrderedStore::VerifyNextFile and OrderedStore::ReadAgain.
  absl::StatusOr<uint64_t> VerifyNext(Fiber& fiber, std::string* after);
  absl::Status ReadAgain(Fiber& fiber);

 private:
  // Brings tables_ up to date.
  void ListTables();
  // Reads a live file whole. OK also if it is gone. UNAVAILABLE: it cannot be read. DATA_LOSS: it
  // is damaged, or the medium has said so many times in a row that it has lost some of it.
  absl::Status CheckTable(Fiber& fiber, const std::string& name, int attempts_max);
  // Whether the device gives bytes of a file other than `table`. Blocks.
  bool ReadsAnotherFile(const std::string& table) const;
  // How many bytes it read.
  absl::StatusOr<uint64_t> CheckTheManifest(Fiber& fiber);
  // In the Offload, if there is one.
  void Run(Fiber& fiber, absl::FunctionRef<void()> work);

  const RocksReader& reader_;
  const RocksStoreOptions options_;
  std::map<std::string, uint64_t> tables_;  // names with a leading slash, and sizes
  uint64_t listed_version_ = 0;
  std::map<std::string, int> unreadable_;  // files, and in how many passes by now
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_FILES_H_
