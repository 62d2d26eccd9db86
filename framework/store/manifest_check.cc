#include "framework/store/manifest_check.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cstring>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/crc32c.h"
#include "framework/base/status_macros.h"
#include "framework/store/current_file.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {
namespace {

constexpr size_t kBlockBytes = 32 * 1024;
// A masked checksum of what follows the length, the length, and what part of a record it is.
constexpr size_t kHeaderBytes = 7;
constexpr size_t kLengthAt = 4;
constexpr size_t kPartAt = 6;
constexpr uint32_t kMask = 0xa282ead8;

constexpr int kAttempts = 5;

uint32_t MaskedCrc32c(std::string_view bytes) {
  base::Crc32c crc;
  crc.Add(bytes);
  const uint32_t sum = crc.value();
  return ((sum >> 15) | (sum << 17)) + kMask;
}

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

absl::StatusOr<uint64_t> CheckOnce(rocksdb::Env& env, const std::string& path, bool is_sealed) {
  RETURN_IF_ERROR(CheckCurrentFile(env, path, is_sealed));
  std::string name;
  RETURN_IF_ERROR(FromRocks(ReadFileToString(&env, path + "/CURRENT", &name)));
  const std::string manifest = absl::StrCat(path, "/", name.substr(0, name.find('\n')));
  std::string bytes;
  // (A sealed one was written in pieces of any size, and opens from its beginning only.)
  const rocksdb::Status read = is_sealed ? ReadFileToString(&env, manifest, &bytes)
                                         : ReadWhole(*env.GetFileSystem(), manifest, &bytes);
  if (read.ok() && IsManifestIntact(bytes)) return bytes.size();
  if (!read.ok() && !read.IsCorruption()) return FromRocks(read);
  return absl::DataLossError(absl::StrCat("the file ", manifest, " is damaged"));
}

class ManifestWithoutRecycledRecords final : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  using FSSequentialFileOwnerWrapper::FSSequentialFileOwnerWrapper;

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->Read(size, options, result, scratch, debug);
    // RocksDB's log reader takes one block at a time.
    if (!status.ok() || size != kBlockBytes || result->empty()) return status;
    std::memmove(scratch, result->data(), result->size());
    *result = {scratch, result->size()};
    uint16_t length = 0;
    for (size_t at = 0; at + kHeaderBytes <= result->size(); at += kHeaderBytes + length) {
      std::memcpy(&length, scratch + at + kLengthAt, sizeof(length));
      char& type = scratch[at + kPartAt];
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
  size_t at = 0;
  while (at < bytes.size()) {
    const std::string_view block = bytes.substr(at, kBlockBytes - at % kBlockBytes);
    if (block.size() < kHeaderBytes) {
      // What is too short for a record is filled with zeros, or ends the file.
      at += block.size();
      continue;
    }
    uint32_t checksum = 0;
    uint16_t length = 0;
    std::memcpy(&checksum, block.data(), sizeof(checksum));
    std::memcpy(&length, block.data() + kLengthAt, sizeof(length));
    const size_t whole = kHeaderBytes + length;
    const bool is_last = at + whole >= bytes.size();
    if (whole > block.size()) return is_last && at + block.size() == bytes.size();
    if (checksum != MaskedCrc32c(block.substr(kPartAt, whole - kPartAt))) return is_last;
    at += whole;
  }
  return true;
}

absl::StatusOr<uint64_t> CheckManifest(rocksdb::Env& env, const std::string& path, bool is_sealed) {
  absl::StatusOr<uint64_t> checked;
  // What a read returns by mistake, once, is no damage; and a new manifest may take its place.
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    checked = CheckOnce(env, path, is_sealed);
    if (checked.ok()) break;
  }
  return checked;
}

}  // namespace lockstep::store
