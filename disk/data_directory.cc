#include "disk/data_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/open_directory.h"
#include "framework/base/check.h"

namespace lockstep::disk {

absl::StatusOr<std::unique_ptr<DataDirectory>> DataDirectory::LockBlocking(
    const std::string& path) {
  if (path.empty()) return absl::InvalidArgumentError("the data directory has no name");
  if (access(path.c_str(), F_OK) != 0) {
    // The name of a fresh directory is durable before anything in it is promised to anybody.
    int error = CreateDirectories(AT_FDCWD, path);
    if (error == 0) error = SyncDirectoryAt(AT_FDCWD, path + "/..");
    if (error != 0) return ErrnoStatus(error, "create directory", path);
  }
  return Lock(path, O_RDWR | O_CREAT, LOCK_EX);
}

absl::StatusOr<std::unique_ptr<DataDirectory>> DataDirectory::LockForReadingBlocking(
    const std::string& path) {
  auto held = Lock(path, O_RDONLY, LOCK_SH);
  if (absl::IsNotFound(held.status())) return nullptr;
  return held;
}

absl::StatusOr<std::unique_ptr<DataDirectory>> DataDirectory::Lock(const std::string& path,
                                                                   int open_flags, int lock_mode) {
  const std::string file = absl::StrCat(path, "/LOCK");
  const int fd = open(file.c_str(), open_flags | O_CLOEXEC, 0600);
  if (fd < 0) return ErrnoStatus(errno, "open", file);
  std::unique_ptr<DataDirectory> held(new DataDirectory(path, fd));
  held->directory_ = OpenDirectory::Open(AT_FDCWD, path);
  if (held->directory_ == nullptr) return ErrnoStatus(errno, "open", path);
  held->counts_links_ = !IsUnlinked(fd);
  if (flock(fd, lock_mode | LOCK_NB) == 0) return held;
  if (errno == EWOULDBLOCK) {
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", path, " is in use by another process"));
  }
  return ErrnoStatus(errno, "lock", file);
}

DataDirectory::DataDirectory(std::string path, int lock_fd)
    : path_(std::move(path)), lock_fd_(lock_fd) {
  CHECK_GE(lock_fd_, 0);
}

absl::StatusOr<std::string> DataDirectory::CurrentPath() const {
  std::string path = directory_->IsAt(path_) ? path_ : directory_->StablePath("");
  if (!path.empty() && !(counts_links_ && IsUnlinked(lock_fd_))) return path;
  return absl::FailedPreconditionError(
      absl::StrCat("data directory ", path_, " was deleted or replaced while in use"));
}

DataDirectory::~DataDirectory() { close(lock_fd_); }

}  // namespace lockstep::disk
