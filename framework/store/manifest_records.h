// The records of a manifest, in RocksDB's log format
// (github.com/facebook/rocksdb/wiki/Write-Ahead-Log-File-Format).
#ifndef LOCKSTEP_FRAMEWORK_STORE_MANIFEST_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_STORE_MANIFEST_RECORDS_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string_view>

#include "framework/base/crc32c.h"

namespace lockstep::store::manifest {

inline constexpr size_t kBlockBytes = size_t{32} * 1024;
// A masked checksum of what follows the length, the length, and what part of a record it is.
inline constexpr size_t kHeaderBytes = 7;
inline constexpr size_t kLengthAt = 4;
inline constexpr size_t kPartAt = 6;

struct BadRecord final {
  size_t begin = 0;
  size_t end = 0;  // by its header, so it may lie outside the file
  // The stored checksum XOR the computed one. None: it does not fit into its block or the file.
  std::optional<uint32_t> difference{};
};

inline std::optional<BadRecord> FindBadRecord(std::string_view bytes) {
  constexpr uint32_t kMask = 0xa282ead8;
  for (size_t at = 0; at < bytes.size();) {
    const std::string_view block = bytes.substr(at, kBlockBytes - at % kBlockBytes);
    if (block.size() < kHeaderBytes) {
      // What is too short for a record is filled with zeros, or ends the file.
      at += block.size();
      continue;
    }
    uint32_t masked = 0;
    uint16_t length = 0;
    std::memcpy(&masked, block.data(), sizeof(masked));
    std::memcpy(&length, block.data() + kLengthAt, sizeof(length));
    const size_t whole = kHeaderBytes + length;
    if (whole > block.size()) return BadRecord{at, at + whole};
    base::Crc32c crc;
    crc.Add(block.substr(kPartAt, whole - kPartAt));
    const uint32_t difference = std::rotl(masked - kMask, 15) ^ crc.value();
    if (difference != 0) return BadRecord{at, at + whole, difference};
    at += whole;
  }
  return std::nullopt;
}

}  // namespace lockstep::store::manifest

#endif  // LOCKSTEP_FRAMEWORK_STORE_MANIFEST_RECORDS_H_
