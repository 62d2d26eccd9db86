#include "disk/posix_disk.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/file_birth.h"
#include "disk/pinned_paths.h"
#include "disk/posix_file.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/runtime/file_origin.h"

namespace lockstep::disk {
namespace {

using runtime::Lane;
using runtime::OpenMode;

constexpr mode_t kFileMode = 0600;  // nobody else reads a node's data

int FlagsOf(OpenMode mode) {
  switch (mode) {
    case OpenMode::kRead:
    case OpenMode::kReadMedium:
      return O_RDONLY | O_CLOEXEC;
    case OpenMode::kReadWrite:
      return O_RDWR | O_CLOEXEC;
    case OpenMode::kCreate:
      return O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC;
  }
  CHECK(false) << "open mode " << static_cast<int>(mode);
  return 0;
}

// The path as the *at calls want it.
std::string Checked(const std::string& path) {
  if (path.empty()) return ".";
  CHECK_NE(path.front(), '/') << "absolute path " << path;
  for (const absl::string_view part : absl::StrSplit(path, '/')) {
    CHECK(part != "..") << "path leaves the data directory: " << path;
  }
  return path;
}

int ErrnoIf(bool failed) { return failed ? errno : 0; }

uint64_t FreeBytes(const struct statvfs& status) { return status.f_bavail * status.f_frsize; }

// ramfs, tmpfs without a limit and FUSE without statfs report zero for all numbers of blocks.
bool HasSize(const struct statvfs& status) { return status.f_blocks > 0; }

bool IsLink(const PinnedPaths::Place& place) {
  struct stat status {};
  return fstatat(place.fd(), place.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISLNK(status.st_mode);
}

bool IsMissing(const PinnedPaths::Place& place) {
  struct stat status {};
  return fstatat(place.fd(), place.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0 &&
         errno == ENOENT;
}

// A log that is linked to another disk outlives its data directory, but is useless without it.
std::function<bool()> DeletionCheck(int fd, const PinnedPaths::Place& log_directory) {
  if (IsLink(log_directory) || IsMissing(log_directory))
    return [fd, log_directory] { return IsUnlinked(fd) || IsMissing(log_directory); };
  return [fd] { return IsUnlinked(fd); };
}

class FileWithOrigin final : public PosixFile, public runtime::FileOrigin {
 public:
  FileWithOrigin(runtime::Offload& offload, Lane lane, int fd, const std::string& path,
                 std::function<bool()> is_deleted)
      : PosixFile(offload, lane, fd, path, std::move(is_deleted)),
        threads_(offload),
        full_path_(path) {}

  uint64_t Origin(Fiber& fiber) override {
    std::string birth;
    threads_.Run(fiber, Lane::kGeneral, [&] { birth = FileBirthBlocking(full_path_); });
    return birth.empty() ? 0 : base::Checksum64(birth);
  }

 private:
  runtime::Offload& threads_;
  const std::string full_path_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<PosixDisk>> PosixDisk::OpenBlocking(runtime::Offload& offload,
                                                                   const std::string& root,
                                                                   std::string log_directory) {
  auto directory = OpenDirectory::Open(AT_FDCWD, root);
  if (directory == nullptr) return ErrnoStatus(errno, "open", root);
  auto paths = std::make_unique<PinnedPaths>(std::move(directory), log_directory);
  return std::unique_ptr<PosixDisk>(
      new PosixDisk(offload, std::move(paths), root, std::move(log_directory)));
}

PosixDisk::PosixDisk(runtime::Offload& offload, std::unique_ptr<PinnedPaths> paths,
                     std::string root, std::string log_directory)
    : offload_(offload),
      paths_(std::move(paths)),
      root_(std::move(root)),
      log_directory_(std::move(log_directory)) {}

PosixDisk::~PosixDisk() = default;

absl::StatusOr<std::unique_ptr<runtime::File>> PosixDisk::Open(Fiber& fiber,
                                                               const std::string& path,
                                                               OpenMode mode) {
  const std::string at = Checked(path);
  const int flags = FlagsOf(mode);
  // Owns the descriptor if the fiber is unwound when the file is open already.
  struct Opened {
    int fd = -1;
    ~Opened() {
      if (fd >= 0) close(fd);
    }
  } opened;
  std::function<bool()> is_deleted;
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto place = paths_->NameOf(at);
    opened.fd = openat(place.fd(), place.name.c_str(), flags, kFileMode);
    error = ErrnoIf(opened.fd < 0);
    // Some FUSE file systems report no links for any file.
    if (error == 0 && !IsUnlinked(opened.fd)) {
      const std::string log = LaneOf(path) == Lane::kLog ? log_directory_ : ".";
      is_deleted = DeletionCheck(opened.fd, paths_->NameOf(log));
    }
    // (A hint: pages that are not written yet stay.)
    if (mode == OpenMode::kReadMedium && error == 0) {
      (void)posix_fadvise(opened.fd, 0, 0, POSIX_FADV_DONTNEED);
    }
  });
  RETURN_IF_ERROR(StatusOf(error, mode == OpenMode::kCreate ? "create" : "open", path));
  return std::make_unique<FileWithOrigin>(offload_, LaneOf(path), std::exchange(opened.fd, -1),
                                          FullPath(path), std::move(is_deleted));
}

absl::Status PosixDisk::Rename(Fiber& fiber, const std::string& from, const std::string& to) {
  const std::string at_from = Checked(from);
  const std::string at_to = Checked(to);
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto source = paths_->NameOf(at_from);
    const auto target = paths_->NameOf(at_to);
    error =
        ErrnoIf(renameat(source.fd(), source.name.c_str(), target.fd(), target.name.c_str()) != 0);
    paths_->Forget(at_from);
    paths_->Forget(at_to);
  });
  return StatusOf(error, "rename", from);
}

absl::Status PosixDisk::Remove(Fiber& fiber, const std::string& path) {
  const std::string at = Checked(path);
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto place = paths_->NameOf(at);
    error = ErrnoIf(unlinkat(place.fd(), place.name.c_str(), 0) != 0);
    paths_->Forget(at);
  });
  return StatusOf(error, "remove", path);
}

absl::Status PosixDisk::CreateDirectory(Fiber& fiber, const std::string& path) {
  const std::string at = Checked(path);
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto place = paths_->NameOf(at);
    error = CreateDirectories(place.fd(), place.name);
  });
  return StatusOf(error, "create directory", path);
}

absl::Status PosixDisk::RemoveDirectory(Fiber& fiber, const std::string& path) {
  const std::string at = Checked(path);
  CHECK_NE(at, ".") << "the data directory itself stays";
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto place = paths_->NameOf(at);
    error = RemoveTree(place.fd(), place.name);
    paths_->Forget(at);
  });
  return StatusOf(error, "remove directory", path);
}

absl::Status PosixDisk::SyncDirectory(Fiber& fiber, const std::string& path) {
  const std::string at = Checked(path);
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto place = paths_->Inside(at);
    error = SyncDirectoryAt(place.fd(), place.name);
  });
  return StatusOf(error, "sync directory", path);
}

absl::StatusOr<std::vector<std::string>> PosixDisk::List(Fiber& fiber, const std::string& path) {
  const std::string at = Checked(path);
  std::vector<std::string> names;
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    const auto place = paths_->Inside(at);
    error = ListNames(place.fd(), place.name, names);
    std::sort(names.begin(), names.end());
  });
  RETURN_IF_ERROR(StatusOf(error, "list", path));
  return names;
}

absl::StatusOr<bool> PosixDisk::Exists(Fiber& fiber, const std::string& path) {
  const std::string at = Checked(path);
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    struct stat status {};
    const auto place = paths_->NameOf(at);
    error = ErrnoIf(fstatat(place.fd(), place.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0);
  });
  if (error == ENOENT || error == ENOTDIR) return false;
  RETURN_IF_ERROR(StatusOf(error, "stat", path));
  return true;
}

// The kernel draws this UUID once; see random(4). Reading it waits for no device.
uint64_t PosixDisk::BootId() const {
  const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  std::array<char, 64> text{};
  const ssize_t size = read(fd, text.data(), text.size());
  close(fd);
  return size > 0 ? base::Checksum64({text.data(), static_cast<size_t>(size)}) : 0;
}

absl::StatusOr<runtime::Space> PosixDisk::FreeSpace(Fiber& fiber) {
  struct statvfs status {};
  int error = 0;
  offload_.Run(fiber, Lane::kGeneral, [&] {
    error = ErrnoIf(fstatvfs(paths_->NameOf(".").fd(), &status) != 0);
    // The log may be linked to a disk of its own: the one that is full first counts.
    struct statvfs of_log {};
    const bool is_elsewhere = IsLink(paths_->NameOf(log_directory_)) &&
                              fstatvfs(paths_->Inside(log_directory_).fd(), &of_log) == 0;
    if (!is_elsewhere || !HasSize(of_log)) return;
    if (!HasSize(status) || FreeBytes(of_log) < FreeBytes(status)) status = of_log;
  });
  RETURN_IF_ERROR(StatusOf(error, "statvfs", ""));
  if (!HasSize(status)) return absl::UnimplementedError("the file system reports no size");
  return runtime::Space{.total_bytes = status.f_blocks * status.f_frsize,
                        .free_bytes = FreeBytes(status)};
}

Lane PosixDisk::LaneOf(const std::string& path) const {
  const bool is_log = !log_directory_.empty() &&
                      (path == log_directory_ || absl::StartsWith(path, log_directory_ + "/"));
  return is_log ? Lane::kLog : Lane::kGeneral;
}

std::string PosixDisk::FullPath(const std::string& path) const {
  return path.empty() ? root_ : absl::StrCat(root_, "/", path);
}

absl::Status PosixDisk::StatusOf(int error, const char* what, const std::string& path) const {
  return error == 0 ? absl::OkStatus() : ErrnoStatus(error, what, FullPath(path));
}

}  // namespace lockstep::disk
