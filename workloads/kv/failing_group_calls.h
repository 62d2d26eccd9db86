// FailingGroupCalls: an environment in which one chosen call of a GroupClient fails without effect,
// as it does when the group's shard is reopening or does not answer.
#ifndef LOCKSTEP_WORKLOADS_KV_FAILING_GROUP_CALLS_H_
#define LOCKSTEP_WORKLOADS_KV_FAILING_GROUP_CALLS_H_

#include <cstdint>
#include <string_view>

#include "framework/runtime/environment.h"

namespace lockstep::kv {

class FailingGroupCalls final : private runtime::FaultPoints {
 public:
  // Borrows both. Each call lowers `good_calls`, and the one that finds it at 0 fails.
  FailingGroupCalls(runtime::Environment& real, int64_t& good_calls)
      : environment_{real.node, real.shard,   real.scheduler, real.clock, real.random, real.network,
                     real.disk, real.offload, real.mailbox,   *this,      real.trace},
        real_(real.fault_points),
        good_calls_(good_calls) {}

  runtime::Environment& environment() { return environment_; }

 private:
  bool Fire(std::string_view site) override {
    return site == "scripted.group_call_fails" ? good_calls_-- == 0 : real_.Fire(site);
  }

  runtime::Environment environment_;
  runtime::FaultPoints& real_;
  int64_t& good_calls_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_FAILING_GROUP_CALLS_H_
