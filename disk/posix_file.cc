#include "disk/posix_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <limits>
#include <utility>

#include "disk/errno_status.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::disk {
namespace {

bool Fits(uint64_t offset, size_t bytes) {
  constexpr auto kMax = static_cast<uint64_t>(std::numeric_limits<off_t>::max());
  return offset <= kMax && bytes <= kMax - offset;
}

// Reads until `into` is full or the file ends. Bytes read, or a negative errno.
ssize_t ReadAll(int fd, uint64_t offset, absl::Span<char> into) {
  size_t done = 0;
  while (done < into.size()) {
    const ssize_t n =
        pread(fd, into.data() + done, into.size() - done, static_cast<off_t>(offset + done));
    if (n == 0) break;
    if (n > 0) {
      done += static_cast<size_t>(n);
    } else if (errno != EINTR) {
      return -errno;
    }
  }
  return static_cast<ssize_t>(done);
}

}  // namespace

PosixFile::PosixFile(runtime::Offload& offload, runtime::Lane lane, int fd, std::string path,
                     std::function<bool()> is_deleted)
    : offload_(offload),
      lane_(lane),
      fd_(fd),
      path_(std::move(path)),
      is_deleted_(std::move(is_deleted)) {
  CHECK_GE(fd_, 0);
}

PosixFile::~PosixFile() { close(fd_); }

absl::StatusOr<size_t> PosixFile::Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) {
  CHECK(Fits(offset, into.size())) << path_;
  ssize_t result = 0;
  offload_.Run(fiber, runtime::Lane::kGeneral, [&] { result = ReadAll(fd_, offset, into); });
  if (result < 0) return ErrnoStatus(static_cast<int>(-result), "read", path_);
  return static_cast<size_t>(result);
}

absl::Status PosixFile::Write(Fiber& fiber, uint64_t offset, absl::string_view data) {
  CHECK(Fits(offset, data.size())) << path_;
  int error = 0;
  offload_.Run(fiber, runtime::Lane::kGeneral, [&] { error = WriteAll(offset, data); });
  unsynced_from_ = std::min(unsynced_from_, offset);
  return error == 0 ? absl::OkStatus() : ErrnoStatus(error, "write", path_);
}

absl::Status PosixFile::WriteToCache(uint64_t offset, absl::string_view data) {
  CHECK(Fits(offset, data.size())) << path_;
  const int error = WriteAll(offset, data);
  unsynced_from_ = std::min(unsynced_from_, offset);
  return error == 0 ? absl::OkStatus() : ErrnoStatus(error, "write", path_);
}

absl::Status PosixFile::DataSync(Fiber& fiber) {
  RETURN_IF_ERROR(sync_failure_);
  const uint64_t from = std::exchange(unsynced_from_, UINT64_MAX);
  int error = 0;
  offload_.Run(fiber, runtime::Lane::kGeneral, [&] { error = Sync(); });
  return AfterSync(error, from);
}

absl::Status PosixFile::WriteAndSync(Fiber& fiber, uint64_t offset, absl::string_view data) {
  CHECK(Fits(offset, data.size())) << path_;
  RETURN_IF_ERROR(sync_failure_);
  const uint64_t from = std::min(std::exchange(unsynced_from_, UINT64_MAX), offset);
  int write_error = 0;
  int sync_error = 0;
  bool is_deleted = false;
  offload_.Run(fiber, lane_, [&] {
    write_error = WriteAll(offset, data);
    if (write_error == 0) sync_error = Sync();
    is_deleted = is_deleted_ && is_deleted_();
  });
  if (is_deleted) {
    sync_failure_ = absl::FailedPreconditionError(
        "write " + path_ + ": the file or its data directory was deleted while in use");
    return sync_failure_;
  }
  if (write_error == 0) return AfterSync(sync_error, from);
  unsynced_from_ = std::min(unsynced_from_, from);
  return ErrnoStatus(write_error, "write", path_);
}

absl::Status PosixFile::Truncate(Fiber& fiber, uint64_t bytes) {
  CHECK(Fits(bytes, 0)) << path_;
  int error = 0;
  offload_.Run(fiber, runtime::Lane::kGeneral, [&] {
    while (ftruncate(fd_, static_cast<off_t>(bytes)) != 0) {
      error = errno;
      if (error != EINTR) return;
    }
    error = 0;
  });
  if (error != 0) return ErrnoStatus(error, "truncate", path_);
  if (absl::IsResourceExhausted(sync_failure_) && bytes <= lost_from_) {
    sync_failure_ = absl::OkStatus();
    lost_from_ = UINT64_MAX;
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> PosixFile::Size(Fiber& fiber) {
  struct stat status {};
  int error = 0;
  offload_.Run(fiber, runtime::Lane::kGeneral,
               [&] { error = fstat(fd_, &status) == 0 ? 0 : errno; });
  if (error != 0) return ErrnoStatus(error, "stat", path_);
  return static_cast<uint64_t>(status.st_size);
}

int PosixFile::WriteAll(uint64_t offset, absl::string_view data) const {
  while (!data.empty()) {
    const ssize_t n = pwrite(fd_, data.data(), data.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return errno;
    if (n == 0) return ENOSPC;
    offset += static_cast<uint64_t>(n);
    data.remove_prefix(static_cast<size_t>(n));
  }
  return 0;
}

// Not repeated after EINTR: a sync that did not succeed once has failed.
int PosixFile::Sync() const { return fdatasync(fd_) == 0 ? 0 : errno; }

absl::Status PosixFile::AfterSync(int error, uint64_t from) {
  // (Another sync may have failed meanwhile, and for good.)
  const bool is_final = !sync_failure_.ok() && !absl::IsResourceExhausted(sync_failure_);
  if (error == 0 || is_final) return sync_failure_;
  sync_failure_ = ErrnoStatus(error, "data sync", path_);
  unsynced_from_ = std::min(unsynced_from_, from);
  lost_from_ = std::min(lost_from_, from);
  return sync_failure_;
}

}  // namespace lockstep::disk
