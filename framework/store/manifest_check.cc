#include "framework/store/manifest_check.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cstring>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/store/current_file.h"
#include "framework/store/manifest_records.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {
namespace {

constexpr int kAttempts = 5;

// By the FileSystem: the older interface of an Env may lead past what was put in front of its
// files.
rocksdb::Status ReadWhole(rocksdb::FileSystem& files, const std::string& path, std::string* bytes) {
  rocksdb::FileOptions options;
  options.use_direct_reads = true;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  uint64_t size = 0;
  rocksdb::IOStatus status = files.GetFileSize(path, options.io_options, &size, nullptr);
  if (status.ok()) status = files.NewRandomAccessFile(path, options, &file, nullptr);
  if (!status.ok()) return status;
  std::string room(size, '\0');
  rocksdb::Slice read;
  status = file->Read(0, room.size(), options.io_options, &read, room.data(), nullptr);
  bytes->assign(read.data(), read.size());
  return status;
}

// What a database has synced of a manifest. Empty if that is unknown.
struct SyncedManifest final {
  std::string name;
  uint64_t bytes = 0;
};

absl::StatusOr<SyncedManifest> SyncedManifestOf(rocksdb::DB& db) {
  SyncedManifest synced;
  std::vector<std::string> names;  // with a leading slash
  RETURN_IF_ERROR(FromRocks(db.GetLiveFiles(names, &synced.bytes, /*flush_memtable=*/false)));
  for (const std::string& name : names) {
    if (name.starts_with("/MANIFEST-")) synced.name = name;
  }
  return synced;
}

bool HasRecordsUpTo(std::string_view manifest, uint64_t end) {
  return manifest.size() >= end && !manifest::FindBadRecord(manifest.substr(0, end));
}

absl::StatusOr<uint64_t> CheckManifestOnce(rocksdb::Env& env, const std::string& path,
                                           bool is_sealed, bool reads_as_at_start,
                                           const SyncedManifest& synced) {
  RETURN_IF_ERROR(CheckCurrentFile(env, path, is_sealed));
  std::string name;
  RETURN_IF_ERROR(FromRocks(ReadFileToString(&env, path + "/CURRENT", &name)));
  const std::string manifest = absl::StrCat(path, "/", name.substr(0, name.find('\n')));
  std::string bytes;
  const rocksdb::Status read = reads_as_at_start
                                   ? ReadFileToString(&env, manifest, &bytes)
                                   : ReadWhole(*env.GetFileSystem(), manifest, &bytes);
  // A new manifest may have replaced the synced one meanwhile.
  const uint64_t synced_bytes = manifest == path + synced.name ? synced.bytes : 0;
  if (read.ok() && IsManifestIntact(bytes) && HasRecordsUpTo(bytes, synced_bytes))
    return bytes.size();
  if (!read.ok() && !read.IsCorruption()) return FromRocks(read);
  return absl::DataLossError(absl::StrCat("the file ", manifest, " is damaged"));
}

absl::StatusOr<uint64_t> CheckRepeatedly(rocksdb::Env& env, const std::string& path, bool is_sealed,
                                         bool reads_as_at_start,
                                         const SyncedManifest& synced = {}) {
  absl::StatusOr<uint64_t> checked;
  // What a read returns by mistake, once, is no damage; and a new manifest may take its place.
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    checked = CheckManifestOnce(env, path, is_sealed, reads_as_at_start, synced);
    if (checked.ok()) break;
  }
  return checked;
}

class ManifestWithoutRecycledRecords final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  using FSSequentialFileOwnerWrapper::FSSequentialFileOwnerWrapper;

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->Read(size, options, result, scratch, debug);
    // RocksDB's log reader takes one block at a time.
    if (!status.ok() || size != manifest::kBlockBytes || result->empty()) return status;
    std::memmove(scratch, result->data(), result->size());
    *result = {scratch, result->size()};
    uint16_t length = 0;
    for (size_t at = 0; at + manifest::kHeaderBytes <= result->size();
         at += manifest::kHeaderBytes + length) {
      std::memcpy(&length, scratch + at + manifest::kLengthAt, sizeof(length));
      char& type = scratch[at + manifest::kPartAt];
      if (type > kLastManifestType) type = kUnknownType;
    }
    return status;
  }

 private:
  static constexpr char kLastManifestType = 4;
  static constexpr char kUnknownType = 127;
};

}  // namespace

std::unique_ptr<rocksdb::FSSequentialFile> WithoutRecycledRecords(
    std::unique_ptr<rocksdb::FSSequentialFile> manifest) {
  return std::make_unique<ManifestWithoutRecycledRecords>(std::move(manifest));
}

bool IsManifestIntact(std::string_view bytes) {
  const std::optional<manifest::BadRecord> bad = manifest::FindBadRecord(bytes);
  if (!bad) return true;
  const bool is_in_last_block =
      bad->begin / manifest::kBlockBytes == (bytes.size() - 1) / manifest::kBlockBytes;
  return is_in_last_block && bad->end >= bytes.size();
}

absl::StatusOr<uint64_t> CheckManifest(rocksdb::Env& env, const std::string& path, bool is_sealed) {
  return CheckRepeatedly(env, path, is_sealed, /*reads_as_at_start=*/true);
}

absl::StatusOr<uint64_t> CheckOpenManifest(rocksdb::DB& db, bool is_sealed) {
  ASSIGN_OR_RETURN(const SyncedManifest synced, SyncedManifestOf(db));
  // A sealed one was written in pieces of any size, and opens from its beginning only.
  return CheckRepeatedly(*db.GetEnv(), db.GetName(), is_sealed, /*reads_as_at_start=*/is_sealed,
                         synced);
}

}  // namespace lockstep::store
