// DiskFaultWatch: tells an oracle which calls of one disk have met a fault. World::faults() has
// only the sums of all nodes.
#ifndef LOCKSTEP_SIM_DISK_FAULT_WATCH_H_
#define LOCKSTEP_SIM_DISK_FAULT_WATCH_H_

#include <functional>

#include "sim/sim_disk_core.h"

namespace lockstep::sim {

enum class DiskFault {
  kFailedRead,
  kFailedWrite,  // also for lack of space
  kFailedSync,
  kCorruptRead,  // returned wrong bytes, or met an unreadable sector
};

// Listens while it exists. It belongs to the thread that runs the disk's world.
class DiskFaultWatch final {
 public:
  // It must not change the world.
  using Listener = std::function<void(DiskFault, const Inode& file)>;

  DiskFaultWatch(const SimDiskCore& disk, Listener listener);
  DiskFaultWatch(const DiskFaultWatch&) = delete;
  DiskFaultWatch& operator=(const DiskFaultWatch&) = delete;
  ~DiskFaultWatch();

  // For SimDiskCore.
  static void Notify(const SimDiskCore& disk, DiskFault fault, const Inode& file);

 private:
  const SimDiskCore* const disk_;
  const Listener listener_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_DISK_FAULT_WATCH_H_
