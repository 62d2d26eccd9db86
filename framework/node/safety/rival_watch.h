// RivalWatch: keeps a node unready and read-only while another cluster has the better claim to its
// addresses.
//
// With --initial-cluster-state auto, a cluster can be created or restored while the members of an
// earlier one are down. When those return, they dial their old peers (docs/decisions/0102).
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVAL_WATCH_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVAL_WATCH_H_

#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// The id of the cluster that `creator` creates by itself, without data.
ClusterId AutoCreatedCluster(NodeId creator);
// False for a cluster that an operator has bootstrapped, restored or recovered.
bool IsAutoCreated(const JoinInfo& cluster);

// Belongs to shard 0, and is used while that runs. Borrows its arguments.
class RivalWatch final {
 public:
  RivalWatch(GroupClient& first, runtime::Environment& environment, const NodeOptions& options)
      : first_(first), environment_(environment), options_(options) {}

  [[noreturn]] void Run(Fiber& fiber);

  // Names the rival and the way out. Empty: there is none.
  const std::string& finding() const { return finding_; }
  // For /readyz. Waits for the first round.
  absl::Status Check(Fiber& fiber);

 private:
  using Addresses = std::set<runtime::Address>;

  void RunRound(Fiber& fiber);
  bool MustYield(Fiber& fiber, const JoinInfo& own, const JoinInfo& other);
  void Yield(Fiber& fiber, const JoinInfo& own, const runtime::Address& address, ClusterId other);

  GroupClient& first_;
  runtime::Environment& environment_;
  const NodeOptions& options_;
  Addresses suspects_;  // for the next round
  std::string finding_;
  MonoTime found_at_;
  fiber::Event has_looked_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVAL_WATCH_H_
