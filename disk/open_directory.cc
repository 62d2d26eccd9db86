#include "disk/open_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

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

// Of other directories it reads only the links, because a stat of their files could hang.
std::optional<std::set<std::string>> OpenDirectory::FilesBeingWritten() const {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path own = fs::read_symlink(absl::StrCat("/proc/self/fd/", fd_), error);
  if (error) return std::nullopt;
  std::set<std::string> names;
  for (fs::directory_iterator link("/proc/self/fd", error), end; !error && link != end;
       link.increment(error)) {
    std::error_code closed;
    const fs::path file = fs::read_symlink(link->path(), closed);
    // The link's mode says how the file was opened.
    struct stat mode = {};
    if (file.parent_path() != own || lstat(link->path().c_str(), &mode) != 0 ||
        (mode.st_mode & S_IWUSR) == 0)
      continue;
    // The link keeps this suffix although a hard link has given the file its name back.
    const std::string shown = file.filename();
    const std::string name(absl::StripSuffix(shown, " (deleted)"));
    if (name == shown || fs::equivalent(link->path(), own / name, closed)) names.insert(name);
  }
  return error ? std::nullopt : std::optional(std::move(names));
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
