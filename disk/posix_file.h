#ifndef LOCKSTEP_DISK_POSIX_FILE_H_
#define LOCKSTEP_DISK_POSIX_FILE_H_

#include <functional>
#include <string>

#include "framework/runtime/disk.h"
#include "framework/runtime/offload.h"

namespace lockstep::disk {

// An open file of the operating system. Every call with a Fiber is one job: WriteAndSync on the
// file's lane, all others on Lane::kGeneral.
//
// Invariant: a data sync that succeeds covers all that was written since the last one that did.
// The kernel forgets a failure once it has told of it: what it could not write counts as clean, and
// the next sync is a success though the data is gone. So after a failed sync every later one fails;
// but where it found no space (RESOURCE_EXHAUSTED), cutting the file before all that was written
// since the last good one ends that (docs/decisions/0037-want-of-space-at-a-data-sync.md).
class PosixFile : public runtime::File {
 public:
  // Takes over `fd`; `lane` is for WriteAndSync. That call fails with FAILED_PRECONDITION if
  // `is_deleted` returns true after the sync.
  PosixFile(runtime::Offload& offload, runtime::Lane lane, int fd, std::string path,
            std::function<bool()> is_deleted = nullptr);
  PosixFile(const PosixFile&) = delete;
  PosixFile& operator=(const PosixFile&) = delete;
  ~PosixFile() override;

  absl::StatusOr<size_t> Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override;
  absl::Status Write(Fiber& fiber, uint64_t offset, absl::string_view data) override;
  absl::Status DataSync(Fiber& fiber) override;
  absl::Status WriteAndSync(Fiber& fiber, uint64_t offset, absl::string_view data) override;
  absl::Status Truncate(Fiber& fiber, uint64_t bytes) override;
  absl::StatusOr<uint64_t> Size(Fiber& fiber) override;
  absl::Status WriteToCache(uint64_t offset, absl::string_view data) override;

 private:
  // These run on a thread of the lane and touch nothing but the descriptor. Zero or an errno.
  int WriteAll(uint64_t offset, absl::string_view data) const;
  int Sync() const;
  // Remembers a failed sync, on the shard's thread. `from`: where what it was to cover begins.
  absl::Status AfterSync(int error, uint64_t from);

  runtime::Offload& offload_;
  runtime::Lane lane_;
  int fd_;
  std::string path_;
  const std::function<bool()> is_deleted_;
  absl::Status sync_failure_;
  uint64_t unsynced_from_ = UINT64_MAX;  // the lowest offset written since the last good sync
  uint64_t lost_from_ = UINT64_MAX;      // the same of syncs that found no space
};

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_POSIX_FILE_H_
