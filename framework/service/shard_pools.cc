#include "framework/service/shard_pools.h"

namespace lockstep::service {

std::shared_ptr<edge::OutsidePool> ShardPools::Of(runtime::Environment& environment) {
  std::weak_ptr<edge::OutsidePool> unshared;
  const size_t shard = environment.shard.value();
  std::weak_ptr<edge::OutsidePool>& known = shard < pools_.size() ? pools_[shard] : unshared;
  std::shared_ptr<edge::OutsidePool> pool = known.lock();
  // A simulation may start several nodes with copies of the same options.
  if (pool == nullptr || &pool->scheduler() != &environment.scheduler) {
    pool = std::make_shared<edge::OutsidePool>(environment.scheduler);
    known = pool;
  }
  return pool;
}

}  // namespace lockstep::service
