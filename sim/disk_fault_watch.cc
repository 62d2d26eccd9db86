#include "sim/disk_fault_watch.h"

#include <utility>
#include <vector>

namespace lockstep::sim {
namespace {

// lint: allow(thread_local) listeners only, and each hears of its own disk alone
thread_local std::vector<const DiskFaultWatch*> disk_fault_watches;

}  // namespace

DiskFaultWatch::DiskFaultWatch(const SimDiskCore& disk, Listener listener)
    : disk_(&disk), listener_(std::move(listener)) {
  disk_fault_watches.push_back(this);
}

DiskFaultWatch::~DiskFaultWatch() { std::erase(disk_fault_watches, this); }

void DiskFaultWatch::Notify(const SimDiskCore& disk, DiskFault fault, const Inode& file) {
  for (const DiskFaultWatch* const watch : disk_fault_watches) {
    if (watch->disk_ == &disk) watch->listener_(fault, file);
  }
}

}  // namespace lockstep::sim
