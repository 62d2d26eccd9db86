#include "framework/store/scan_compaction.h"

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/perf_context.h>

#include <algorithm>

#include "framework/base/check.h"
#include "framework/base/tunable.h"

namespace lockstep::store {
namespace {

constexpr limits::TunableCap kSkippedRowsCap{"store.scan_skipped_rows", 16, 1024};
// Compacting a row takes about as long as skipping so many.
constexpr uint64_t kSkipsPerCompactedRow = 3;
// Large rows cost by their bytes. Also, RocksDB has not counted the rows of files from before the
// database was opened.
constexpr uint64_t kFileBytesPerRow = 128;
// A flush writes all columns, so it is left out if less than this share of the rows is in memory.
constexpr uint64_t kFlushShare = 8;

uint64_t RowsInFiles(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* column) {
  rocksdb::ColumnFamilyMetaData files;
  db.GetColumnFamilyMetaData(column, &files);
  uint64_t rows = 0;
  for (const rocksdb::LevelMetaData& level : files.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files) {
      rows += std::max<uint64_t>(file.num_entries, file.size / kFileBytesPerRow);
    }
  }
  return rows;
}

}  // namespace

uint64_t ScanCompaction::RowsPassed(const rocksdb::PerfContext& counts) {
  return counts.internal_key_skipped_count + counts.internal_delete_skipped_count;
}

ScanCompaction::Remedy ScanCompaction::TakeRemedy(rocksdb::DB& db,
                                                  rocksdb::ColumnFamilyHandle* column) {
  if (skipped_ < kSkippedRowsCap(next_look_)) return Remedy::kNone;
  uint64_t in_memory = 0;
  CHECK(db.GetIntProperty(column, rocksdb::DB::Properties::kNumEntriesActiveMemTable, &in_memory));
  const uint64_t rows = in_memory + RowsInFiles(db, column);
  if (skipped_ < kSkipsPerCompactedRow * rows) {
    next_look_ = skipped_ + kSkippedMin;
    return Remedy::kNone;
  }
  *this = ScanCompaction();
  return in_memory * kFlushShare > rows ? Remedy::kFlushAndCompact : Remedy::kCompact;
}

}  // namespace lockstep::store
