// RocksDB's manifest. The wrapper hides every record type of a recycled log and changes nothing
// else.
#include <rocksdb/file_system.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/check.h"
#include "framework/store/manifest_check.h"

namespace {

constexpr size_t kManifestBlockBytes = size_t{32} * 1024;

// Like a mapped file, it does not use the reader's buffer.
class ManifestInMemory final : public rocksdb::FSSequentialFile {
 public:
  explicit ManifestInMemory(std::string_view bytes) : rest_(bytes) {}

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions&, rocksdb::Slice* result, char*,
                         rocksdb::IODebugContext*) override {
    *result = rest_.substr(0, size);
    return Skip(result->size());
  }
  rocksdb::IOStatus Skip(uint64_t size) override {
    rest_.remove_prefix(size);
    return rocksdb::IOStatus::OK();
  }

 private:
  std::string_view rest_;
};

// A record is a checksum of 4 bytes, a length of 2, a type and the payload.
void CheckShownBlock(std::string_view written, std::string shown) {
  CHECK_EQ(shown.size(), written.size());
  const auto byte = [&](size_t at) -> size_t { return static_cast<uint8_t>(written[at]); };
  for (size_t type = 6; type < written.size(); type += 7 + byte(type - 2) + 256 * byte(type - 1)) {
    if (byte(type) <= 4) continue;
    CHECK_GE(static_cast<uint8_t>(shown[type]), 127);
    shown[type] = written[type];
  }
  CHECK(shown == written);
}

void CheckWrappedManifest(std::string_view bytes) {
  // A manifest that is still being written is not corrupt.
  if (lockstep::store::IsManifestIntact(bytes)) {
    CHECK(lockstep::store::IsManifestIntact(bytes.substr(0, bytes.size() / 2)));
  }
  const auto file =
      lockstep::store::WithoutRecycledRecords(std::make_unique<ManifestInMemory>(bytes));
  std::vector<char> buffer(kManifestBlockBytes);
  for (size_t at = 0; at <= bytes.size(); at += kManifestBlockBytes) {
    rocksdb::Slice block;
    CHECK(file->Read(buffer.size(), rocksdb::IOOptions(), &block, buffer.data(), nullptr).ok());
    CheckShownBlock(bytes.substr(at, kManifestBlockBytes), block.ToString());
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string bytes(data, data + size);
  CheckWrappedManifest(bytes);
  // Inputs are short, so they reach the end of a block only if they are repeated.
  while (!bytes.empty() && bytes.size() <= kManifestBlockBytes) bytes += bytes;
  CheckWrappedManifest(bytes);
  return 0;
}
