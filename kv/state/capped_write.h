// A capped write is applied only if the keys and values of its response fit into the memory that
// the caller holds for them (decision 129). The cap is a field at the end of etcd's request, so
// readers of the log that do not need it skip it.
#ifndef LOCKSTEP_KV_STATE_CAPPED_WRITE_H_
#define LOCKSTEP_KV_STATE_CAPPED_WRITE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/bytes.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {

// The protocol version from which replicas obey a cap.
inline constexpr uint32_t kCappedWritesVersion = 9;
inline constexpr size_t kNoWriteCap = SIZE_MAX;
// Field 2047 with a length of 8.
inline constexpr std::string_view kWriteCapTag = "\xfa\x7f\x08";

// The result of a write that exceeds its cap. Nothing was written.
inline constexpr Refusal kWriteNeedsRoom{GrpcCode::kResourceExhausted,
                                         "etcdserver: no memory is reserved for the response"};

// The bytes to append to a serialized request.
inline std::string EncodeWriteCap(size_t bytes) {
  return std::string(kWriteCapTag) + base::BigEndian64(bytes);
}

// Takes the cap off a serialized request. A value that only looks like one does no harm, because
// a write whose response has no keys fits any cap.
inline size_t TakeWriteCap(std::string_view& request) {
  constexpr size_t kBytes = kWriteCapTag.size() + sizeof(uint64_t);
  if (request.size() < kBytes) return kNoWriteCap;
  const std::string_view last = request.substr(request.size() - kBytes);
  if (!last.starts_with(kWriteCapTag)) return kNoWriteCap;
  request.remove_suffix(kBytes);
  return base::ReadBigEndian(last.substr(kWriteCapTag.size()));
}

// What the next attempt should reserve, and its cap. The caller's replica appends this to the text
// of kWriteNeedsRoom. It never leaves that node.
struct NeededRoom final {
  size_t bytes = 0;
  size_t cap = 0;

  std::string Encode() const { return base::BigEndian64(bytes) + base::BigEndian64(cap); }
  static std::optional<NeededRoom> Decode(std::string_view encoded) {
    if (encoded.size() != 2 * sizeof(uint64_t)) return std::nullopt;
    return NeededRoom{base::ReadBigEndian(encoded.substr(0, sizeof(uint64_t))),
                      base::ReadBigEndian(encoded.substr(sizeof(uint64_t)))};
  }
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_CAPPED_WRITE_H_
