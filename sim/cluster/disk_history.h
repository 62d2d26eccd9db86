// DiskHistory: the faults that one node has met on its own disk, and that may still excuse it.
#ifndef LOCKSTEP_SIM_CLUSTER_DISK_HISTORY_H_
#define LOCKSTEP_SIM_CLUSTER_DISK_HISTORY_H_

#include <cstdint>
#include <optional>

#include "sim/disk_fault_watch.h"

namespace lockstep::sim {

// A bad read counts until the first start after the node's repair. A sector that is still corrupt
// then counts again when it is read.
class DiskHistory final {
 public:
  struct BadReads final {
    uint64_t failed = 0;
    bool of_corrupt_file = false;
    bool of_corrupt_log = false;
    bool of_corrupt_state = false;  // a store or a snapshot
  };

  explicit DiskHistory(SimDiskCore& disk);

  void NoteStart();
  // Whether the node has had time to act on its last bad read, and has not been seen intact since.
  bool AwaitsRepair() const;
  // All its replicas have their state and their vote. REQUIRES: AwaitsRepair().
  void NoteRepaired() { unrepaired_since_.reset(); }
  // The process has ended itself, and may have left a repair to the next one.
  void NoteFailure() { unrepaired_since_ = disk_.world().now(); }
  // A replica has moved away, and the node has deleted its rows.
  void NoteDiscardedState() { has_discarded_state_ = true; }

  const BadReads& bad_reads() const { return bad_reads_; }
  bool has_error_since_start() const { return has_error_since_start_; }
  // A failed fsync may show only after a much later power loss.
  bool has_ever_failed_sync() const { return has_ever_failed_sync_; }
  bool has_ever_read_corruption() const { return has_ever_read_corruption_; }
  bool has_discarded_state() const { return has_discarded_state_; }

 private:
  void NoteFault(DiskFault fault, const Inode& file);

  SimDiskCore& disk_;
  BadReads bad_reads_;
  std::optional<VirtualTime> unrepaired_since_;
  bool has_error_since_start_ = false;
  bool has_ever_failed_sync_ = false;
  bool has_ever_read_corruption_ = false;
  bool has_discarded_state_ = false;
  const DiskFaultWatch watch_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_DISK_HISTORY_H_
