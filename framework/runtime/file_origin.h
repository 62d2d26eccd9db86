// Tells an open file from its copies.
#ifndef LOCKSTEP_FRAMEWORK_RUNTIME_FILE_ORIGIN_H_
#define LOCKSTEP_FRAMEWORK_RUNTIME_FILE_ORIGIN_H_

#include <cstdint>

#include "framework/runtime/disk.h"

namespace lockstep::runtime {

// A File may also implement this.
class FileOrigin {
 public:
  virtual ~FileOrigin() = default;
  // A rename and a snapshot of the volume keep this number, and a copy has another. 0: unknown.
  virtual uint64_t Origin(Fiber& fiber) = 0;
};

inline uint64_t OriginOf(Fiber& fiber, File& file) {
  auto* const known = dynamic_cast<FileOrigin*>(&file);
  return known != nullptr ? known->Origin(fiber) : 0;
}

}  // namespace lockstep::runtime

#endif  // LOCKSTEP_FRAMEWORK_RUNTIME_FILE_ORIGIN_H_
