// Makes RocksDB keep its memtables in a HashedSkipList.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_MEMTABLE_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_MEMTABLE_H_

#include <cstddef>
#include <memory>

namespace rocksdb {
class MemTableRepFactory;
}

namespace lockstep::store {

// For memtables of about that size, with the bytewise comparator and one writer at a time. No file
// depends on it.
std::shared_ptr<rocksdb::MemTableRepFactory> HashedMemtables(size_t write_buffer_bytes);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_MEMTABLE_H_
