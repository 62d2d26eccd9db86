// Integers as big-endian bytes, which sort as the numbers do: keys in stores are made of them.
#ifndef LOCKSTEP_FRAMEWORK_BASE_BYTES_H_
#define LOCKSTEP_FRAMEWORK_BASE_BYTES_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "framework/base/check.h"

namespace lockstep::base {

// The last `bytes` bytes of the value. REQUIRES: bytes <= 8.
inline void AppendBigEndian(uint64_t value, size_t bytes, std::string& out) {
  CHECK_LE(bytes, sizeof(value));
  if constexpr (std::endian::native == std::endian::little) value = __builtin_bswap64(value);
  out.append(reinterpret_cast<const char*>(&value) + sizeof(value) - bytes, bytes);
}

inline std::string BigEndian64(uint64_t value) {
  std::string out;
  AppendBigEndian(value, sizeof(value), out);
  return out;
}

// All bytes as one number; of more than 8 the last 8 count.
inline uint64_t ReadBigEndian(std::string_view bytes) {
  uint64_t value = 0;
  for (const char c : bytes) value = value << 8 | static_cast<uint8_t>(c);
  return value;
}

}  // namespace lockstep::base

#endif  // LOCKSTEP_FRAMEWORK_BASE_BYTES_H_
