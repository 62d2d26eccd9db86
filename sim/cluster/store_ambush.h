// StoreAmbush: restarts nodes from states of their stores that a crash at a random time hardly ever
// leaves. A crash keeps only what was flushed, and flushes are rare.
#ifndef LOCKSTEP_SIM_CLUSTER_STORE_AMBUSH_H_
#define LOCKSTEP_SIM_CLUSTER_STORE_AMBUSH_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "framework/machine/ordered_store.h"
#include "framework/node/node_options.h"
#include "sim/cluster/ambush.h"
#include "sim/cluster/client_turns.h"
#include "sim/sim_node.h"
#include "sim/world.h"

namespace lockstep::sim {

// Two situations:
//   Between commits. A store is flushed right before a commit, and its node dies. That shows two
//   commits that had to be one.
//   Silence. All clients pause, the stores are flushed, and nodes restart. That shows what a
//   command left in memory only, and what Load gets wrong about the state that it left.
// Part of the Nemesis. Nodes are named by their position.
class StoreAmbush final : public Silence {
 public:
  // All three are borrowed.
  StoreAmbush(World& world, const std::vector<SimNode*>& nodes, Ambush& ambush)
      : world_(world), nodes_(nodes), ambush_(ambush) {}

  // Opens the same stores and watches their commits. They must not outlive this object.
  replica::StoreOpener Watch(size_t target, replica::StoreOpener open);
  // Strikes nobody any more.
  void Stop() { stopped_ = true; }

  // Silence
  void Offer(uint32_t client, bool is_suggested) override;
  VirtualTime ends() const override { return silence_ends_; }

  // For the watched stores. `follows_closely`: this commit and the one before are probably parts of
  // one step. Suspends if it strikes.
  void BeforeCommit(Fiber& fiber, size_t target, machine::OrderedStore& store,
                    bool follows_closely);

 private:
  void CrashLater(Duration wait, size_t target, FaultClass fault);

  World& world_;
  const std::vector<SimNode*>& nodes_;
  Ambush& ambush_;
  VirtualTime next_commit_strike_;  // no earlier
  VirtualTime silence_ends_;
  uint64_t crashes_ = 0;
  bool stopped_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_STORE_AMBUSH_H_
