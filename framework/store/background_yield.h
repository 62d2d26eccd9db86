// Has RocksDB's flushes and compactions offer their core to other threads several times in a
// millisecond. Without that, a request that needs the core waits for the rest of a time slice.
// docs/decisions/0055 has the reasons.
#ifndef LOCKSTEP_FRAMEWORK_STORE_BACKGROUND_YIELD_H_
#define LOCKSTEP_FRAMEWORK_STORE_BACKGROUND_YIELD_H_

#include <cstdint>
#include <functional>

namespace rocksdb {
struct ColumnFamilyOptions;
class Env;
}  // namespace rocksdb

namespace lockstep::store {

// A thread works at least so long between two yields.
inline constexpr uint64_t kYieldAfterNanos = 200'000;
// It does not yield while it has lost more than this multiple of its working time by yields. So it
// cannot starve on a busy machine.
inline constexpr uint64_t kYieldedTimesMax = 2;

// Any of RocksDB's threads may call these.
struct YieldCalls final {
  std::function<uint64_t()> monotonic_nanos;
  std::function<void()> yield;
};
// Those of the operating system. `env` outlives them.
YieldCalls SystemYieldCalls(rocksdb::Env& env);

// Call it before the column is opened with these options.
void AddBackgroundYield(rocksdb::ColumnFamilyOptions& column, YieldCalls calls);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_BACKGROUND_YIELD_H_
