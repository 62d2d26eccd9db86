// Keeps a fault in one of RocksDB's own small files from costing the whole store.
//
// - If the first write of a new manifest fails, RocksDB deletes the old one, which CURRENT still
//   names (facebook/rocksdb#12865). Here the old one stays until CURRENT has been replaced.
// - If the sync of a manifest or of CURRENT fails, RocksDB may delete tables that the next open
//   needs. Here they stay until another manifest is durable.
// - RocksDB fails if a power loss has left zeros in the last record of the manifest. Here that
//   record is left out (torn_manifest.h).
// - RocksDB fails if IDENTITY is unreadable, and aborts if an encrypted one is corrupt. Here such a
//   file counts as missing, and RocksDB takes the id from the manifest.
// - RocksDB's log is off, but an encrypted log file has a header. If that cannot be read, the file
//   counts as empty.
#ifndef LOCKSTEP_FRAMEWORK_STORE_METADATA_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_METADATA_FILES_H_

#include <memory>

namespace rocksdb {
class Env;
class FileSystem;
}  // namespace rocksdb

namespace lockstep::store {

// `base` with these files, for one database. `base` outlives the result.
std::unique_ptr<rocksdb::Env> WithGuardedMetadata(rocksdb::Env& base,
                                                  std::shared_ptr<rocksdb::FileSystem> files);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_METADATA_FILES_H_
