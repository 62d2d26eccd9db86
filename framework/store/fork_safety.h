// Lets the child of a fork() open databases although its parent has used RocksDB.
//
// The child inherits RocksDB's process-wide state without the threads that belong to it. It must
// neither use nor destroy its parent's databases, and must end with _exit(): RocksDB's static
// destructors would join the missing threads.
#ifndef LOCKSTEP_FRAMEWORK_STORE_FORK_SAFETY_H_
#define LOCKSTEP_FRAMEWORK_STORE_FORK_SAFETY_H_

#include <cstddef>
#include <memory>

namespace rocksdb {
class Env;
}

namespace lockstep::store {

// fork() waits while one exists. Hold it around code that takes process-wide locks, such as the
// opening and closing of a database. Guards may nest; their holder must not fork or suspend.
class ForkGuard final {
 public:
  ForkGuard();
  ForkGuard(const ForkGuard&) = delete;
  ForkGuard& operator=(const ForkGuard&) = delete;
  ~ForkGuard();
};

// Writes and reads a table in memory, so that flushes, compactions and reads find their statics
// initialized. Call it under a ForkGuard.
void InitializeRocksStatics();

// The number of forks between this process and its first ancestor that used RocksDB.
size_t ForkDepth();

// Returns `env` itself unless the process was forked. Then the result runs flushes and compactions
// on threads of its own.
std::unique_ptr<rocksdb::Env> WithThreadsAfterFork(std::unique_ptr<rocksdb::Env> env);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_FORK_SAFETY_H_
