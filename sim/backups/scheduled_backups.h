// Runs the backup scheduler beside any workload.
#ifndef LOCKSTEP_SIM_BACKUPS_SCHEDULED_BACKUPS_H_
#define LOCKSTEP_SIM_BACKUPS_SCHEDULED_BACKUPS_H_

#include <cstdint>
#include <memory>

#include "sim/cluster/run.h"

namespace lockstep::sim {

// If the seed is 5 modulo 8, gives all nodes a schedule that writes to a BackupBucket. The run then
// also fails if the healed cluster takes no backup. If it is 1 modulo 8, the schedule archives the
// log too, and an ArchiveOracle judges that. Other seeds stay as they are.
void MaybeScheduleBackups(uint64_t seed, RunOptions& run);

// For a user's service: one run in eight archives its log to a bucket in memory, and an
// ArchiveOracle judges that.
std::unique_ptr<Workload> MaybeArchiveLog(World& world, std::unique_ptr<Workload> workload);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_BACKUPS_SCHEDULED_BACKUPS_H_
