#include "disk/access_probes.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "disk/errno_status.h"
#include "disk/file_thread.h"

namespace lockstep::disk {
namespace {

constexpr size_t kProbeBytes = 4096;

absl::Status ProbeOpening(const std::string& file, int flags) {
  const FileInUse in_use(file);
  const int fd = open(file.c_str(), flags | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  if (fd < 0) return ErrnoStatus(errno, "open", file);
  close(fd);
  return absl::OkStatus();
}

bool MayAccess(const std::string& path, int mode) {
  return faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0;
}

// Without a name, so that neither a crash nor a copy of the directory keeps it.
int CreateNamelessFile(const std::string& directory) {
  const int fd = open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) return fd;
  std::string name = directory + "/.probe-XXXXXX";
  const int named = mkostemp(name.data(), O_CLOEXEC);
  if (named >= 0) unlink(name.c_str());
  return named;
}

}  // namespace

absl::Status ProbeReadingBlocking(const std::string& file) { return ProbeOpening(file, O_RDONLY); }

absl::Status ProbeWritingBlocking(const std::string& file) {
  const FileInUse in_use(file);
  std::error_code ignored;
  const std::filesystem::file_status found = std::filesystem::status(file, ignored);
  // The reader of a pipe would notice that it was opened and closed.
  if (std::filesystem::is_other(found)) return absl::OkStatus();
  if (std::filesystem::exists(found)) return ProbeOpening(file, O_WRONLY | O_APPEND);
  const std::string parent = std::filesystem::absolute(file, ignored).parent_path();
  return MayAccess(parent, W_OK | X_OK) ? absl::OkStatus() : ErrnoStatus(errno, "create", file);
}

absl::Status ProbeChangingBlocking(const std::string& file) {
  if (MayAccess(file, R_OK | W_OK) || errno == ENOENT) return absl::OkStatus();
  return ErrnoStatus(errno, "read and write", file);
}

absl::Status ProbeNewFileBlocking(const std::string& directory) {
  const int fd = CreateNamelessFile(directory);
  if (fd < 0) return ErrnoStatus(errno, "create a file in", directory);
  const absl::Cleanup closing = [fd] { close(fd); };
  const std::string block(kProbeBytes, 'x');
  if (write(fd, block.data(), block.size()) < 0)
    return ErrnoStatus(errno, "write a file in", directory);
  return fsync(fd) == 0 ? absl::OkStatus() : ErrnoStatus(errno, "sync a file in", directory);
}

absl::Status ProbeContentsBlocking(const std::string& directory) {
  if (!MayAccess(directory, R_OK | W_OK | X_OK))
    return ErrnoStatus(errno, "read and change", directory);
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    std::error_code ignored;
    const std::string path = it->path();
    // A running node deletes files at any time.
    if (it->is_regular_file(ignored) && !MayAccess(path, R_OK) && errno != ENOENT)
      return ErrnoStatus(errno, "read", path);
  }
  return error ? ErrnoStatus(error.value(), "list", directory) : absl::OkStatus();
}

}  // namespace lockstep::disk
