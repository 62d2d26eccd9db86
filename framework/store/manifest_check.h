// The manifest: the file that says which tables a RocksDB database consists of. It is written to,
// and read at the next start only.
#ifndef LOCKSTEP_FRAMEWORK_STORE_MANIFEST_CHECK_H_
#define LOCKSTEP_FRAMEWORK_STORE_MANIFEST_CHECK_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace rocksdb {
class DB;
class Env;
class FSSequentialFile;
}  // namespace rocksdb

namespace lockstep::store {

// Whether all records are what was written, by their checksums: RocksDB's log format, blocks of 32
// KiB (github.com/facebook/rocksdb/wiki/Write-Ahead-Log-File-Format). The last one may not be all
// there: somebody is writing it.
bool IsManifestIntact(std::string_view bytes);

// Reads CURRENT and its manifest as a start does, and returns the number of bytes. DATA_LOSS: one
// of them is damaged; an end that a power loss has torn is no damage (torn_manifest.h). Changes
// nothing, blocks. `env`: as RocksDB sees the files.
absl::StatusOr<uint64_t> CheckManifest(rocksdb::Env& env, const std::string& path, bool is_sealed);
// The same for a database that is open for writing. It knows how much of its manifest is synced, so
// none of that may be torn or missing. It bypasses the page cache if it can.
absl::StatusOr<uint64_t> CheckOpenManifest(rocksdb::DB& db, bool is_sealed);

// Wraps a manifest that RocksDB recovers from. One flipped bit gives a record the type of a
// recycled log: RocksDB 7.8 then ignores the rest of the file, and 9.10 loops forever
// (db/log_reader.cc). The wrapper shows an unknown type instead, for which RocksDB compares the
// checksum.
std::unique_ptr<rocksdb::FSSequentialFile> WithoutRecycledRecords(
    std::unique_ptr<rocksdb::FSSequentialFile> manifest);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_MANIFEST_CHECK_H_
