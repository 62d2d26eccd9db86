// Tables in the directory of a database that its manifest does not list (machine/unlisted_files.h).
#ifndef LOCKSTEP_FRAMEWORK_STORE_UNLISTED_TABLES_H_
#define LOCKSTEP_FRAMEWORK_STORE_UNLISTED_TABLES_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/store/rocks_store.h"

namespace lockstep::store {

struct Database;

// REQUIRES: it is open for reading alone. Blocks.
absl::StatusOr<bool> HasUnlistedTables(const Database& database, const std::string& path);
// For a closed database, or none. Reads hardly more than the manifest, and changes nothing. Blocks.
absl::StatusOr<bool> HasUnlistedTables(const RocksStoreOptions& options);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_UNLISTED_TABLES_H_
