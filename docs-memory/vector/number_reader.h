// NumberReader: reads the big-endian numbers of a saved graph.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_NUMBER_READER_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_NUMBER_READER_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "framework/base/bytes.h"

namespace lockstep::docs {

class NumberReader final {
 public:
  explicit NumberReader(std::string_view bytes) : rest_(bytes) {}

  // Reads a number of `bytes` bytes. If they are missing or the number is not below `limit`, it
  // returns 0, and ok() is false from then on.
  uint64_t Read(size_t bytes, std::optional<uint64_t> limit = std::nullopt) {
    const uint64_t number = base::ReadBigEndian(rest_.substr(0, bytes));
    ok_ = ok_ && bytes <= rest_.size() && (!limit || number < *limit);
    if (!ok_) return 0;
    rest_.remove_prefix(bytes);
    return number;
  }

  bool ok() const { return ok_; }
  std::string_view rest() const { return rest_; }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_NUMBER_READER_H_
