// Exemptions: an oracle may waive a check only if the cause has occurred in this run.
#ifndef LOCKSTEP_WORKLOADS_KV_EXEMPTIONS_H_
#define LOCKSTEP_WORKLOADS_KV_EXEMPTIONS_H_

#include "sim/cluster/exemptions.h"
#include "sim/cluster/workload.h"

namespace lockstep::kv {

// Any fault has taken effect. Short reads, reordered fibers and drifting clocks are none.
bool WasFaultInjected(sim::World& world);

// These count their uses, so ask them last.
bool IsExemptByFullDisk(sim::World& world);
// A disk has failed, or lost or changed data.
bool IsExemptByStorageFault(sim::World& world);
// A disk was corrupted, wiped or replaced.
bool IsExemptByDestroyedData(sim::World& world);
bool IsExemptByFrozenClock(sim::World& world);
// Clocks drift more than read leases allow for, and a leader was elected before the previous one
// had stepped down.
bool IsExemptByDrift(sim::World& world, const sim::ClockBudget& clocks);
// Some node may never serve again.
bool IsExemptByLastingFault(sim::World& world);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_EXEMPTIONS_H_
