// ByteSource: the bytes of a file or an object that does not change.
#ifndef LOCKSTEP_FRAMEWORK_RUNTIME_BYTE_SOURCE_H_
#define LOCKSTEP_FRAMEWORK_RUNTIME_BYTE_SOURCE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/types/span.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::runtime {

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // Fills `into`, or fails. May suspend. REQUIRES: the range ends within size().
  virtual absl::Status Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) = 0;
  virtual uint64_t size() const = 0;
};

}  // namespace lockstep::runtime

#endif  // LOCKSTEP_FRAMEWORK_RUNTIME_BYTE_SOURCE_H_
