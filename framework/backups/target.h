// Target: a directory or a bucket prefix that holds backups.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_TARGET_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_TARGET_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/runtime/byte_source.h"

namespace lockstep::backups {

// A file that is being written. It appears under its name as a whole, or not at all.
class Upload {
 public:
  virtual ~Upload() = default;
  virtual absl::Status Append(Fiber& fiber, std::string_view bytes) = 0;
  // The file is durable after OK. After an error it may or may not exist.
  virtual absl::Status Commit(Fiber& fiber) = 0;
  // Tries to free the space of an upload that was not committed.
  virtual void Abort(Fiber& fiber) = 0;
};

// Used by one fiber at a time. It outlives its uploads and sources. Names have no '/'. All methods
// may suspend, and their errors name the place but no secret.
class Target {
 public:
  using NameFilter = std::function<bool(const std::string& name)>;

  virtual ~Target() = default;
  virtual absl::StatusOr<std::unique_ptr<Upload>> Create(Fiber& fiber, const std::string& name) = 0;
  virtual absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                                    const std::string& name) = 0;
  // The sorted names of the committed files that start with `prefix`.
  virtual absl::StatusOr<std::vector<std::string>> List(Fiber& fiber,
                                                        const std::string& prefix) = 0;
  // Grows when the file is written, in a unit of the target's own. 0: files cannot be changed.
  virtual absl::StatusOr<int64_t> ModifiedAt(Fiber& /*fiber*/, const std::string& /*name*/) {
    return 0;
  }
  // OK if there is no such file.
  virtual absl::Status Remove(Fiber& fiber, const std::string& name) = 0;
  // Aborts the chosen uploads, also those of other or crashed processes.
  virtual absl::Status AbortUploads(Fiber& fiber, const NameFilter& is_chosen) = 0;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_TARGET_H_
