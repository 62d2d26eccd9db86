// The workloads `service-machine` and `service-api`.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_RUNS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_RUNS_H_

#include <cstdint>

#include "sim/cluster/run.h"
#include "sim/draws.h"

namespace lockstep::sim {
class Stage;
}

namespace lockstep::services {

// Without a cluster. `draws` must be those of the thread's small limits.
sim::RunResult RunServiceMachine(uint64_t seed, sim::Draws& draws);

// Mostly an ApiCluster, and otherwise one of these.
sim::RunOptions ServiceApiRun(uint64_t seed);
// A leader's ticker, couriers and backfills over an hour, without Raft.
void DirectDuties(sim::Stage& stage);
// A leader's couriers with real requests, failing reads, pauses, orphaned messages and a flood.
void DirectDeliveries(sim::Stage& stage);
// One or two members whose calls to their own groups fail or stall, from the first start through
// several upgrades.
void DirectTroubles(sim::Stage& stage);
// Authorization and quota of a service without handlers.
void DirectPlainService(sim::Stage& stage);
// One member gets a program with another key function or inbox, and the operator follows its
// advice.
void DirectChangedRestarts(sim::Stage& stage);
// Three members whose handlers crash, and an operator who follows `doctor`.
void DirectCrashes(sim::Stage& stage);
// The same members, and each repair that restarts them with other flags, files or programs.
void DirectRedeploys(sim::Stage& stage);
// Upgrades under load that fail in one slot, lose a member or take two steps, and the way back.
void DirectUpgrade(sim::Stage& stage);
// Each repair that `doctor` or the manual advises for a service, then a restart and a new member.
void DirectRepairs(sim::Stage& stage);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_RUNS_H_
