// HostedGroups: the groups and ports that one shard opens at run time (group_host.h).
#ifndef LOCKSTEP_FRAMEWORK_NODE_HOSTED_GROUPS_H_
#define LOCKSTEP_FRAMEWORK_NODE_HOSTED_GROUPS_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "framework/fiber/sync.h"
#include "framework/node/group_client.h"
#include "framework/node/group_host.h"
#include "framework/node/node_networks.h"
#include "framework/node/node_options.h"
#include "framework/node/port_budget.h"
#include "framework/node/shard.h"

namespace lockstep::replica {

// Lives as long as one run of the shard, and borrows all that it is given.
class HostedGroups final : public GroupHost {
 public:
  HostedGroups(NodeNetworks& networks, ShardDirectory& directory, const NodeOptions& options,
               Shard& shard)
      : networks_(networks), directory_(directory), options_(options), shard_(shard) {}

  // Opens the groups of earlier runs, before the shard runs. Suspends.
  absl::Status OpenRecorded(Fiber& fiber);
  // Records and opens what shard 0 asks for. Returns only with a failure that ends the shard.
  absl::Status OpenWanted(Fiber& fiber);
  // Closes the ports. Their calls may go on until then.
  void StopServing(MonoTime until);
  // Suspends until those calls have ended. REQUIRES: StopServing was called.
  void AwaitStopped(Fiber& fiber);
  // For the port of the first group. The ports of hosted groups share its bytes.
  const PortBudget& port_budget() const { return port_budget_; }

  void Open(const std::vector<HostedGroup>& groups) override;
  absl::Status Serve(Fiber& fiber, const NodeOptions& options) override;

 private:
  absl::Status OpenOne(Fiber& fiber, const HostedGroup& group);

  NodeNetworks& networks_;
  ShardDirectory& directory_;
  const NodeOptions& options_;
  Shard& shard_;
  const PortBudget port_budget_;
  size_t serving_ = 0;
  std::optional<MonoTime> stop_until_;
  fiber::WaitQueue changed_;  // one of the two above
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_HOSTED_GROUPS_H_
