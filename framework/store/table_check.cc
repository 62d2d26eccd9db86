#include "framework/store/table_check.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cstring>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/varint.h"
#include "framework/store/manifest_check.h"
#include "framework/store/rocks_env.h"

namespace lockstep::store {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

// Of block-based tables, little-endian, and where it and the format's number are.
constexpr uint64_t kMagic = 0x88e241b785f4cff7;
constexpr size_t kMagicAt = kTableFooterBytes - 8;
constexpr size_t kFormatAt = kMagicAt - 4;
constexpr size_t kHandlesAt = 1;
// Behind each block: how it is compressed, and a checksum of both.
constexpr uint64_t kBlockTrailerBytes = 5;
constexpr size_t kBlockChecksumBytes = 4;
constexpr std::string_view kPropertiesName = "rocksdb.properties";

// Of bytes in a file.
struct Place final {
  uint64_t offset = 0;
  uint64_t size = 0;
};

template <typename Number>
Number NumberAt(std::string_view bytes, size_t at) {
  Number number;
  std::memcpy(&number, bytes.data() + at, sizeof(number));
  return number;
}

// Takes a number off the front; nothing if it is longer than it need be.
std::optional<uint64_t> TakeNumber(std::string_view& from) {
  const std::string_view all = from;
  const std::optional<uint64_t> number = base::TakeVarint(from);
  const size_t length = all.size() - from.size();
  if (length > 1 && all[length - 1] == '\0') return std::nullopt;
  return number;
}

// Takes the place of a block, with what is behind it, off the front; nothing if no such block fits
// in front of the footer.
std::optional<Place> TakeBlock(std::string_view& from, uint64_t blocks_end) {
  const std::optional<uint64_t> offset = TakeNumber(from);
  const std::optional<uint64_t> size = offset ? TakeNumber(from) : std::nullopt;
  const bool fits = size && *size > 0 && *offset < blocks_end && *size < blocks_end &&
                    *offset + *size + kBlockTrailerBytes <= blocks_end;
  return fits ? std::optional(Place{*offset, *size + kBlockTrailerBytes}) : std::nullopt;
}

// [RocksDB 7.8, table/format.cc, ComputeBuiltinChecksum: the last byte is added by itself.]
bool HasItsChecksum(std::string_view block) {
  constexpr uint32_t kLastBytePrime = 0x6b9083d9;
  const size_t checksum_at = block.size() - kBlockChecksumBytes;
  const auto last = static_cast<unsigned char>(block[checksum_at - 1]);
  const auto sum = static_cast<uint32_t>(base::Checksum64(block.substr(0, checksum_at - 1)));
  return NumberAt<uint32_t>(block, checksum_at) == (sum ^ last * kLastBytePrime);
}

// RocksDB reads the footer, where it says that the index of meta blocks is, and where that says
// that the properties are; or all at once. So each read tells where to look in the next.
class CheckedTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  CheckedTable(std::unique_ptr<rocksdb::FSRandomAccessFile> base, uint64_t size, std::string name)
      : FSRandomAccessFileOwnerWrapper(std::move(base)), size_(size), name_(std::move(name)) {}

  IOStatus Read(uint64_t offset, size_t n, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) const override {
    IOStatus read =
        FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug);
    if (!read.ok() || size_ < kTableFooterBytes) return read;
    const char* const damage = DamageIn(offset, {result->data(), result->size()});
    return damage == nullptr ? read : IOStatus::Corruption(damage, name_);
  }

 private:
  // What is wrong with these bytes, which begin at `offset`; null: nothing that is looked for.
  const char* DamageIn(uint64_t offset, std::string_view bytes) const {
    // Empty: it is not among them, or not wholly.
    const auto part = [&](const Place& place) {
      const bool is_there =
          place.offset >= offset && place.offset + place.size <= offset + bytes.size();
      return is_there ? bytes.substr(place.offset - offset, place.size) : std::string_view();
    };
    const uint64_t blocks_end = size_ - kTableFooterBytes;
    if (std::string_view footer = part({blocks_end, kTableFooterBytes}); !footer.empty()) {
      if (!IsTableFooter(footer, size_)) return "the footer of a table is damaged";
      footer.remove_prefix(kHandlesAt);
      if (!index_) index_ = TakeBlock(footer, blocks_end);
    }
    if (index_ && !properties_) {
      std::string_view index = part(*index_);
      const size_t at = index.find(kPropertiesName);
      index.remove_prefix(at == index.npos ? index.size() : at + kPropertiesName.size());
      properties_ = TakeBlock(index, blocks_end);
    }
    const std::string_view properties = properties_ ? part(*properties_) : std::string_view();
    const bool is_intact = properties.empty() || HasItsChecksum(properties);
    return is_intact ? nullptr : "the properties of a table are damaged";
  }

  const uint64_t size_;
  const std::string name_;
  // Found while the table is opened, by one thread; they stay as they are when others read.
  mutable std::optional<Place> index_;
  mutable std::optional<Place> properties_;
};

class FilesWithCheckedTables final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "FilesWithCheckedTables"; }
  IOStatus NewSequentialFile(const std::string& name, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    IOStatus opened = target()->NewSequentialFile(name, options, file, debug);
    if (opened.ok() && name.substr(name.rfind('/') + 1).starts_with("MANIFEST-"))
      *file = WithoutRecycledRecords(std::move(*file));
    return opened;
  }
  IOStatus NewRandomAccessFile(const std::string& name, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> base;
    IOStatus opened = target()->NewRandomAccessFile(name, options, &base, debug);
    if (!opened.ok() || !absl::EndsWith(name, ".sst")) {
      *file = std::move(base);
      return opened;
    }
    uint64_t size = 0;
    IOStatus measured = target()->GetFileSize(name, options.io_options, &size, debug);
    if (!measured.ok()) return measured;
    *file = std::make_unique<CheckedTable>(std::move(base), size, name);
    return opened;
  }
};

}  // namespace

bool IsTableFooter(std::string_view footer, uint64_t file_bytes) {
  CHECK_EQ(footer.size(), kTableFooterBytes);
  CHECK_GE(file_bytes, kTableFooterBytes);
  if (NumberAt<uint64_t>(footer, kMagicAt) != kMagic) return true;
  if (NumberAt<uint32_t>(footer, kFormatAt) != kTableFormat) return false;
  if (static_cast<unsigned char>(footer.front()) != kTableChecksum) return false;
  std::string_view handles = footer.substr(kHandlesAt, kFormatAt - kHandlesAt);
  const uint64_t blocks_end = file_bytes - kTableFooterBytes;
  if (!TakeBlock(handles, blocks_end) || !TakeBlock(handles, blocks_end)) return false;
  return handles.find_first_not_of('\0') == handles.npos;
}

std::unique_ptr<rocksdb::Env> WithCheckedTables(rocksdb::Env& base) {
  return WithFiles(base, std::make_shared<FilesWithCheckedTables>(base.GetFileSystem()));
}

}  // namespace lockstep::store
