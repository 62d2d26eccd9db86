// FlushMarker: has RocksDB compact the file of a flush as soon as it is written.
//
// SuggestCompactRange cannot do that. It misses a flush that is under way, and it skips the lowest
// level that has files, even if that is level 0 (RocksDB 7.8).
#ifndef LOCKSTEP_FRAMEWORK_STORE_FLUSH_MARKER_H_
#define LOCKSTEP_FRAMEWORK_STORE_FLUSH_MARKER_H_

#include <functional>

namespace rocksdb {
struct ColumnFamilyOptions;
}

namespace lockstep::store {

// Marks the next file that the column gets in level 0. For any thread; does not block.
using FlushMarker = std::function<void()>;

// Call it before the column is opened with these options.
FlushMarker AddFlushMarker(rocksdb::ColumnFamilyOptions& column);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_FLUSH_MARKER_H_
