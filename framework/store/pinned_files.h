// Keeps RocksDB in the directory that it opened. RocksDB names every file by path, so after a
// `mv` or `rm -r` it would write and delete the files of whichever database has that path now.
#ifndef LOCKSTEP_FRAMEWORK_STORE_PINNED_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_PINNED_FILES_H_

#include <memory>
#include <string>

#include "framework/store/real_env.h"

namespace lockstep::store {

// RealEnv(), in which paths below `directory` go through a descriptor of that directory. The
// directory is opened now, or when it is created through the result. Needs /proc; without it, calls
// fail once the directory is no longer at its path.
std::unique_ptr<rocksdb::Env> PinnedEnv(const std::string& directory);

// Replaces the descriptors' paths in an error message by the directories' names.
std::string WithDirectoryNames(std::string message);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_PINNED_FILES_H_
