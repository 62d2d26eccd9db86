// How many shards the nodes of a seed have.
#ifndef LOCKSTEP_SIM_CLUSTER_SHARD_COUNT_H_
#define LOCKSTEP_SIM_CLUSTER_SHARD_COUNT_H_

#include <cstdint>

#include "sim/draws.h"

namespace lockstep::sim {

// 1 to 4. Each shard costs a store and a log, so only one seed in eight has more than two.
inline uint32_t DrawShardCount(Draws& draws) {
  const auto few = static_cast<uint32_t>(draws.Range("shape.shards", 0, 1, 2, 1));
  if (few == 1 || !draws.Chance("shape.many_shards", 0, kMillion / 4)) return few;
  return static_cast<uint32_t>(draws.Range("shape.many_shards_count", 0, 3, 4, 3));
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_SHARD_COUNT_H_
