// Where a nemesis may corrupt a write-ahead log: anywhere, up to the end of its last batch.
#ifndef LOCKSTEP_SIM_CLUSTER_LOG_DAMAGE_H_
#define LOCKSTEP_SIM_CLUSTER_LOG_DAMAGE_H_

#include <cstdint>
#include <vector>

#include "sim/sim_disk_core.h"

namespace lockstep::sim {

// As SimDiskCore::DamageSites, with the last batch of each segment. It keeps the damage out of the
// one window that no recovery can decide (docs/operations/storage.md): it writes the sync mark
// back, as a kernel may at any time, and spares a last batch whose mark another fault has taken.
std::vector<SimDiskCore::DamageSite> PrepareDamageSites(SimDiskCore& disk);

// Zeroes the newest segment of one log from `bytes` before the end of its last batch, in whole
// sectors. To recovery, that is the same as a truncation. False if no log is outside the window.
bool EraseEndOfLog(SimDiskCore& disk, uint64_t which, uint64_t bytes);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_LOG_DAMAGE_H_
