#include "framework/store/rocks_purge.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/store/rocks_errors.h"

namespace lockstep::store {
namespace {

constexpr Duration kPurgePollPause = Milliseconds(20);
constexpr Duration kCleanupPauseMin = Seconds(1);
constexpr Duration kCleanupPauseMax = Seconds(60);

class RocksPurge final {
 public:
  RocksPurge(const PurgedDatabase& database, MonoTime deadline)
      : database_(database), db_(database.reader.db()), deadline_(deadline) {}

  absl::Status Run(Fiber& fiber) {
    // First, because a deferred row replaces its old value only when it reaches RocksDB.
    RETURN_IF_ERROR(database_.flush(fiber));
    const rocksdb::SequenceNumber begun = db_.GetLatestSequenceNumber();
    // A compaction keeps what a snapshot can see.
    while (HasSnapshotBefore(begun))
      RETURN_IF_ERROR(Pause(fiber, "a backup or a snapshot still reads the deleted rows"));
    for (size_t column = 0; column < machine::kColumnCount; ++column)
      RETURN_IF_ERROR(Rewrite(fiber, static_cast<machine::Column>(column)));
    ASSIGN_OR_RETURN(std::set<std::string> old_files, ListTablesAndManifests(fiber));
    RETURN_IF_ERROR(BeginManifest(fiber));
    return AwaitRemoval(fiber, std::move(old_files));
  }

 private:
  bool HasSnapshotBefore(rocksdb::SequenceNumber sequence) const {
    uint64_t count = 0;
    uint64_t oldest = 0;
    db_.GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &count);
    db_.GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
    return count > 0 && oldest < sequence;
  }

  absl::Status Pause(Fiber& fiber, const char* obstacle) const {
    if (fiber.now() >= deadline_) return absl::DeadlineExceededError(obstacle);
    fiber.SleepFor(kPurgePollPause);
    return absl::OkStatus();
  }

  rocksdb::Status Offloaded(Fiber& fiber, absl::FunctionRef<rocksdb::Status()> call) const {
    runtime::Offload* const offload = database_.reader.offload();
    if (offload == nullptr) return call();
    rocksdb::Status status;
    offload->Run(fiber, runtime::Lane::kGeneral, [&] { status = call(); });
    return status;
  }

  absl::Status Rewrite(Fiber& fiber, machine::Column column) {
    for (;;) {
      const rocksdb::Status status =
          Offloaded(fiber, [&] { return RewriteColumn(db_, database_.reader.handle(column)); });
      // A background compaction is using one of the tables, or has just replaced it.
      if (!status.IsAborted() && !status.IsInvalidArgument()) return FromRocks(status);
      RETURN_IF_ERROR(Pause(fiber, "other compactions keep the store's tables busy"));
    }
  }

  // The manifest has the first and last key of every table that there was. RocksDB replaces it only
  // when it outgrows its limit, so a tombstone with a key of that size passes through a table.
  absl::Status BeginManifest(Fiber& fiber) {
    const std::string key(db_.GetDBOptions().max_manifest_file_size / 2 + 64, '\xff');
    // Twice, because the table's first key may be short, and the replacement needs a further edit.
    for (int round = 0; round < 2; ++round) {
      RETURN_IF_ERROR(database_.delete_system_row(fiber, key));
      RETURN_IF_ERROR(database_.flush(fiber));
    }
    return Rewrite(fiber, machine::Column::kSystem);
  }

  absl::StatusOr<std::set<std::string>> ListTablesAndManifests(Fiber& fiber) const {
    std::vector<std::string> names;
    RETURN_IF_ERROR(FromRocks(
        Offloaded(fiber, [&] { return db_.GetEnv()->GetChildren(db_.GetName(), &names); })));
    std::erase_if(names, [](const std::string& name) {
      return !name.ends_with(".sst") && !name.starts_with("MANIFEST-");
    });
    return std::set<std::string>(names.begin(), names.end());
  }

  // Tables that are in use by now were written after the deletions.
  absl::Status AwaitRemoval(Fiber& fiber, std::set<std::string> files) {
    Duration cleanup_pause = kCleanupPauseMin;
    for (MonoTime cleaned = fiber.now();;) {
      ASSIGN_OR_RETURN(const std::set<std::string> present, ListTablesAndManifests(fiber));
      std::erase_if(files, [&](const std::string& name) { return !present.contains(name); });
      std::vector<rocksdb::LiveFileMetaData> live;
      db_.GetLiveFilesMetaData(&live);
      for (const rocksdb::LiveFileMetaData& table : live) files.erase(table.relative_filename);
      if (files.empty()) break;
      RETURN_IF_ERROR(Pause(fiber, "the store still uses a file from before the purge"));
      if (fiber.now() < cleaned + cleanup_pause) continue;
      // If a point read was a table's last user, only a flush or a compaction deletes the file.
      // An idle store has neither, and this makes both.
      RETURN_IF_ERROR(BeginManifest(fiber));
      cleaned = fiber.now();
      cleanup_pause = std::min(2 * cleanup_pause, kCleanupPauseMax);
    }
    return FromRocks(Offloaded(fiber, [&]() -> rocksdb::Status {
      std::unique_ptr<rocksdb::FSDirectory> directory;
      const rocksdb::IOStatus opened =
          db_.GetFileSystem()->NewDirectory(db_.GetName(), {}, &directory, nullptr);
      return opened.ok() ? directory->Fsync({}, nullptr) : opened;
    }));
  }

  const PurgedDatabase& database_;
  rocksdb::DB& db_;
  const MonoTime deadline_;
};

}  // namespace

rocksdb::Status RewriteColumn(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* column) {
  rocksdb::ColumnFamilyMetaData files;
  db.GetColumnFamilyMetaData(column, &files);
  std::vector<std::string> names;
  for (const rocksdb::LevelMetaData& level : files.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files) names.push_back(file.name);
  }
  if (names.empty()) return rocksdb::Status::OK();
  const rocksdb::Options options = db.GetOptions(column);
  rocksdb::CompactionOptions compaction;
  compaction.compression = rocksdb::kDisableCompressionOption;  // what the column says
  compaction.output_file_size_limit = options.target_file_size_base;
  return db.CompactFiles(compaction, column, names, options.num_levels - 1);
}

absl::Status PurgeRocksFiles(Fiber& fiber, const PurgedDatabase& database, MonoTime deadline) {
  return RocksPurge(database, deadline).Run(fiber);
}

}  // namespace lockstep::store
