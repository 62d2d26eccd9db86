// Component simulations of partitions. They need no cluster, so a step takes microseconds, and
// their timestamps are small numbers that often meet the boundary of a comparison.
//
// Each function returns the first difference from the model. None suspends.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_EPISODES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_EPISODES_H_

#include <cstdint>

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::system {

// Random commands, queries, batches, reloads, sweeps, read errors and corrupt rows.
absl::Status RunPartitionEpisode(Fiber& fiber, uint64_t seed);
// One of a partition's size limits, from both sides.
absl::Status RunLimitEpisode(Fiber& fiber, uint64_t seed);
// Restores partitions that were copied at different times, with commits in every stage.
absl::Status RunRestoreEpisode(Fiber& fiber, uint64_t seed);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_EPISODES_H_
