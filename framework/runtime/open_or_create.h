// Opens a file that may not exist yet.
#ifndef LOCKSTEP_FRAMEWORK_RUNTIME_OPEN_OR_CREATE_H_
#define LOCKSTEP_FRAMEWORK_RUNTIME_OPEN_OR_CREATE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/runtime/disk.h"

namespace lockstep::runtime {

// For reading and writing. Does not sync the directory. Suspends.
inline absl::StatusOr<std::unique_ptr<File>> OpenOrCreate(Fiber& fiber, Disk& disk,
                                                          const std::string& path) {
  auto file = disk.Open(fiber, path, OpenMode::kReadWrite);
  if (!absl::IsNotFound(file.status())) return file;
  return disk.Open(fiber, path, OpenMode::kCreate);
}

}  // namespace lockstep::runtime

#endif  // LOCKSTEP_FRAMEWORK_RUNTIME_OPEN_OR_CREATE_H_
