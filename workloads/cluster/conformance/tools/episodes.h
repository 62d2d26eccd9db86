// The workload `kv-tools`: generated inputs and failures for what moves keys into and out of a
// cluster.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_EPISODES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_EPISODES_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::mixed {

class ApiScript;
class Script;

// Each seed runs one kind of episode.
sim::RunResult RunKvTools(uint64_t seed, sim::Draws& steps);

// Each is in the source file of its name.
void BoltEpisodes(Script& script);
void SnapshotEpisodes(Script& script);
void SummaryEpisodes(Script& script);
void MigrationEpisodes(ApiScript& api);
void CacheEpisodes(ApiScript& api);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_EPISODES_H_
