// OverloadWitness: whether a run without faults had a cause to answer "too many requests".
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_

#include "framework/raft/marks.h"
#include "framework/replica/marks.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::mixed {

// Make it before the call.
class OverloadWitness final {
 public:
  explicit OverloadWitness(sim::World& world) : world_(world) {}

  // A write has found its client's window full during the call. The oracle "fair share" checks
  // that by its own count of the client's writes.
  bool WasWindowFull() const { return WindowWaits() > window_waits_; }

  // A node's own proposals may meet tiny limits too, and a backlog outlasts the moment.
  bool HasMetAnyLimit() const {
    for (const marks::Mark& mark : {replica::kMarkTooManyPending, replica::kMarkWouldBeLate,
                                    replica::kMarkLogFull, raft::kMarkTooMuchUncommitted}) {
      if (sim::WasReached(world_, mark)) return true;
    }
    return WasWindowFull();
  }

 private:
  uint64_t WindowWaits() const {
    const auto found = world_.marks().find("replica.write_waits_for_window");
    return found == world_.marks().end() ? 0 : found->second;
  }

  sim::World& world_;
  const uint64_t window_waits_ = WindowWaits();
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_
