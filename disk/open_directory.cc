#include "disk/open_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "absl/strings/str_cat.h"

namespace lockstep::disk {

std::shared_ptr<const OpenDirectory> OpenDirectory::Open(int at_fd, const std::string& path) {
  const int fd = openat(at_fd, path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return nullptr;
  return std::shared_ptr<const OpenDirectory>(new OpenDirectory(fd));
}

OpenDirectory::~OpenDirectory() { close(fd_); }

bool OpenDirectory::IsAt(const std::string& path) const {
  struct stat ours = {};
  struct stat named = {};
  return fstat(fd_, &ours) == 0 && stat(path.c_str(), &named) == 0 && ours.st_dev == named.st_dev &&
         ours.st_ino == named.st_ino;
}

std::string OpenDirectory::StablePath(const std::string& fallback) const {
  const std::string path = absl::StrCat("/proc/self/fd/", fd_);
  return IsAt(path) ? path : fallback;
}

// This runs after each sync of a log, so it asks for the link count alone.
bool IsUnlinked(int fd) {
  struct statx status = {};
  return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &status) == 0 &&
         (status.stx_mask & STATX_NLINK) != 0 && status.stx_nlink == 0;
}

}  // namespace lockstep::disk
