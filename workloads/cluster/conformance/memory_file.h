// MemoryFile: a snapshot file in memory.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MEMORY_FILE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MEMORY_FILE_H_

#include <cstdint>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "kv/bbolt/reader.h"

namespace lockstep::mixed {

struct MemoryFile final : bbolt::Source {
  explicit MemoryFile(std::string content) : bytes(std::move(content)) {}
  absl::Status Read(Fiber&, uint64_t offset, absl::Span<char> into) override {
    CHECK_LE(offset + into.size(), bytes.size());
    bytes.copy(into.data(), into.size(), offset);
    return absl::OkStatus();
  }
  uint64_t size() const override { return bytes.size(); }

  std::string bytes;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MEMORY_FILE_H_
