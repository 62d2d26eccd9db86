#include "sim/cluster/disk_history.h"

#include <functional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace lockstep::sim {
namespace {

constexpr Duration kTimeToNoticeBadRead = Seconds(1);

// Empty if the file was deleted.
std::string PathBelow(const Inode& directory, const Inode& file) {
  for (const auto& [name, entry] : directory.entries) {
    const std::string rest = PathBelow(*entry, file);
    if (entry.get() == &file || !rest.empty()) return absl::StrCat("/", name, rest);
  }
  return "";
}

}  // namespace

DiskHistory::DiskHistory(SimDiskCore& disk)
    : disk_(disk), watch_(disk, std::bind_front(&DiskHistory::NoteFault, this)) {}

void DiskHistory::NoteStart() {
  has_error_since_start_ = false;
  if (unrepaired_since_) return;
  marks::Sometimes(bad_reads_.of_corrupt_file, {"corrupted.node_trusted_again"});
  bad_reads_ = {};
}

bool DiskHistory::AwaitsRepair() const {
  return unrepaired_since_ && disk_.world().now() - *unrepaired_since_ >= kTimeToNoticeBadRead;
}

void DiskHistory::NoteFault(DiskFault fault, const Inode& file) {
  has_error_since_start_ |= fault != DiskFault::kCorruptRead;
  has_ever_failed_sync_ |= fault == DiskFault::kFailedSync;
  if (fault == DiskFault::kFailedWrite || fault == DiskFault::kFailedSync) return;
  unrepaired_since_ = disk_.world().now();
  if (fault == DiskFault::kFailedRead) {
    ++bad_reads_.failed;
    return;
  }
  const std::string path = PathBelow(*disk_.Find(""), file);
  has_ever_read_corruption_ = bad_reads_.of_corrupt_file = true;
  bad_reads_.of_corrupt_log |= absl::StrContains(path, "/log/");
  bad_reads_.of_corrupt_state |=
      file.is_appended || path.empty() || absl::StrContains(path, ".snap");
}

}  // namespace lockstep::sim
