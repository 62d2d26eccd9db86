#include "framework/store/torn_manifest.h"

#include <rocksdb/file_system.h>

#include <optional>
#include <string>
#include <utility>

#include "framework/store/manifest_records.h"

namespace lockstep::store {
namespace {

// Whether other values of a record's last `count` bytes would give it the stored checksum. Most
// intact records end in a zero, so without this a flipped bit in the last one would look torn.
bool LastBytesExplain(uint32_t difference, size_t count) {
  if (count >= sizeof(difference)) return true;
  // A CRC is linear. Running it backwards gives the one change of the last four bytes that fits.
  constexpr uint32_t kCastagnoli = 0x82f63b78;
  uint32_t change = difference;
  for (int bit = 0; bit < 32; ++bit)
    change = (change >> 31) != 0 ? (change ^ kCastagnoli) << 1 | 1 : change << 1;
  return change << (8 * count) == 0;
}

class ManifestWithoutTornEnd final : public rocksdb::FSSequentialFile {
 public:
  explicit ManifestWithoutTornEnd(std::unique_ptr<rocksdb::FSSequentialFile> file)
      : file_(std::move(file)) {}

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) override {
    *result = {};
    if (!loaded_) loaded_ = Load(options, debug);
    if (!loaded_->ok()) return *loaded_;
    *result = {scratch, unread_.copy(scratch, size)};
    unread_.remove_prefix(result->size());
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Skip(uint64_t) override { return rocksdb::IOStatus::NotSupported(); }

 private:
  rocksdb::IOStatus Load(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) {
    std::string block(manifest::kBlockBytes, '\0');
    for (rocksdb::Slice read = block; read.size() == block.size();) {
      rocksdb::IOStatus status = file_->Read(block.size(), options, &read, block.data(), debug);
      if (!status.ok()) return status;
      bytes_.append(read.data(), read.size());
    }
    unread_ = WithoutTornEnd(bytes_);
    return rocksdb::IOStatus::OK();
  }

  const std::unique_ptr<rocksdb::FSSequentialFile> file_;
  std::optional<rocksdb::IOStatus> loaded_;
  std::string bytes_;
  std::string_view unread_;
};

}  // namespace

std::string_view WithoutTornEnd(std::string_view manifest) {
  const std::optional<manifest::BadRecord> bad = manifest::FindBadRecord(manifest);
  if (!bad || !bad->difference) return manifest;
  const size_t zeros_from = manifest.find_last_not_of('\0') + 1;
  const bool is_torn =
      zeros_from <= bad->begin + manifest::kPartAt ||
      (zeros_from < bad->end && LastBytesExplain(*bad->difference, bad->end - zeros_from));
  return is_torn ? manifest.substr(0, bad->begin) : manifest;
}

std::unique_ptr<rocksdb::FSSequentialFile> WithoutTornEnd(
    std::unique_ptr<rocksdb::FSSequentialFile> manifest) {
  return std::make_unique<ManifestWithoutTornEnd>(std::move(manifest));
}

}  // namespace lockstep::store
