// A file system that passes each call on under other paths.
#ifndef LOCKSTEP_FRAMEWORK_STORE_REDIRECTED_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_REDIRECTED_FILES_H_

#include <functional>
#include <memory>
#include <string>

namespace rocksdb {
class FileSystem;
}

namespace lockstep::store {

// Any of RocksDB's threads may call it.
using PathResolver = std::function<std::string(const std::string& path)>;

std::shared_ptr<rocksdb::FileSystem> RedirectFiles(const std::shared_ptr<rocksdb::FileSystem>& base,
                                                   PathResolver resolve);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_REDIRECTED_FILES_H_
