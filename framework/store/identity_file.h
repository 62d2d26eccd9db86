// RocksDB reads its file IDENTITY at every start, although the manifest has the same id. It fails
// if the file is unreadable, and aborts if an encrypted one is corrupt, but replaces a missing one.
#ifndef LOCKSTEP_FRAMEWORK_STORE_IDENTITY_FILE_H_
#define LOCKSTEP_FRAMEWORK_STORE_IDENTITY_FILE_H_

#include <memory>

namespace rocksdb {
class Env;
class FileSystem;
}  // namespace rocksdb

namespace lockstep::store {

// `base` with these files, in which an IDENTITY that cannot be read counts as missing.
std::unique_ptr<rocksdb::Env> WithOptionalIdentity(rocksdb::Env& base,
                                                   std::shared_ptr<rocksdb::FileSystem> files);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_IDENTITY_FILE_H_
