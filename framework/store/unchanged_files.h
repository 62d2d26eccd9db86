// Files for a database that is open only for reading.
#ifndef LOCKSTEP_FRAMEWORK_STORE_UNCHANGED_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_UNCHANGED_FILES_H_

#include <memory>

#include "framework/store/rocks_env.h"

namespace lockstep::store {

// Refuses to delete, rename or truncate a file. Some versions of RocksDB 11 delete the tables that
// a read-only database does not know when it closes, although a writer may need them (its pull
// request 14881). `base` outlives the result.
std::unique_ptr<rocksdb::Env> WithUnchangedFiles(rocksdb::Env& base);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_UNCHANGED_FILES_H_
