// ShardPools: lets the slots that lead on one shard share their outside connections.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SHARD_POOLS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SHARD_POOLS_H_

#include <array>
#include <memory>

#include "framework/edge/http/outside_pool.h"
#include "framework/runtime/environment.h"

namespace lockstep::service {

// One for a node. It needs no lock, because each shard's thread touches only its own element.
class ShardPools final {
 public:
  // The pool ends with its last user, and so on the shard's thread.
  std::shared_ptr<edge::OutsidePool> Of(runtime::Environment& environment);

 private:
  // As many as --shards allows. Slots on further shards share nothing.
  std::array<std::weak_ptr<edge::OutsidePool>, 64> pools_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SHARD_POOLS_H_
