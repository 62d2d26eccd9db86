#ifndef LOCKSTEP_DISK_DATA_DIRECTORY_H_
#define LOCKSTEP_DISK_DATA_DIRECTORY_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace lockstep::disk {

class OpenDirectory;

// Holds a data directory for this process alone, by an flock on its file LOCK, which the kernel
// releases however the process ends.
class DataDirectory final {
 public:
  // Creates the directory, and its parents, if need be. FAILED_PRECONDITION: somebody else holds
  // it. Blocks: call it before the loop runs.
  static absl::StatusOr<std::unique_ptr<DataDirectory>> LockBlocking(const std::string& path);
  // For a program that only reads: creates nothing, and works on a read-only file system. Returns
  // null if there is no file LOCK. Errors as above. Blocks.
  static absl::StatusOr<std::unique_ptr<DataDirectory>> LockForReadingBlocking(
      const std::string& path);
  DataDirectory(const DataDirectory&) = delete;
  DataDirectory& operator=(const DataDirectory&) = delete;
  ~DataDirectory();

  const std::string& path() const { return path_; }
  // For opening files later: path(), or another path to this directory if it has been moved.
  // FAILED_PRECONDITION: it has been deleted or emptied. Blocks.
  absl::StatusOr<std::string> CurrentPath() const;

 private:
  static absl::StatusOr<std::unique_ptr<DataDirectory>> Lock(const std::string& path,
                                                             int open_flags, int lock_mode);
  DataDirectory(std::string path, int lock_fd);

  std::string path_;
  int lock_fd_;
  std::shared_ptr<const OpenDirectory> directory_;
  bool counts_links_ = false;  // some FUSE file systems do not
};

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_DATA_DIRECTORY_H_
