#include "sim/scenario/service_upgrade.h"

#include <vector>

#include "absl/strings/match.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/members/agreement.h"

namespace lockstep::sim {

// The operator is named like a client, which keeps it out of the timeline.
ServiceUpgrade::ServiceUpgrade(World& world, Cluster& cluster, Duration horizon)
    : world_(world), cluster_(cluster), operator_(world, cluster.network(), {NodeId(202), "c0"}) {
  operator_.Boot([this, horizon](Fiber& fiber, runtime::Environment& environment) {
    ReplaceAll(fiber, horizon);
    Finish(fiber, environment);
  });
}

void ServiceUpgrade::ReplaceAll(Fiber& fiber, Duration horizon) {
  std::vector<size_t> targets;
  if (world_.draws().Chance("upgrade.rollback", 0, kMillion / 3)) targets = {0, 0};
  for (size_t i = 0; i < cluster_.nodes().size(); ++i) targets.push_back(i);
  fiber.SleepFor(horizon / 8);
  for (const size_t target : targets) {
    Replace(target);
    fiber.SleepFor(horizon * 3 / 8 / std::ssize(targets));
  }
  has_replaced_all_ = true;
}

void ServiceUpgrade::Replace(size_t target) {
  const SimNode& node = *cluster_.nodes()[target];
  const runtime::Address address = cluster_.for_upgrade().ClientAddressOf(node.id());
  if (upgraded_.erase(address) == 0) upgraded_.insert(address);
  world_.CountFault(FaultClass::kUpgrade);
  if (node.state() != SimNode::State::kOff) cluster_.for_upgrade().Replace(target);
}

void ServiceUpgrade::Finish(Fiber& fiber, runtime::Environment& environment) {
  bool allows_steps = !world_.draws().Chance("upgrade.all_or_nothing", 0, kMillion / 2);
  // The final checks need a cluster that nobody changes.
  for (size_t attempt = 0; !cluster_.clients_done(); ++attempt) {
    const NodeId node = cluster_.nodes()[attempt % cluster_.nodes().size()]->id();
    edge::GrpcChannel channel(environment.scheduler, environment.network,
                              cluster_.for_upgrade().ClientAddressOf(node));
    edge::Metadata metadata;
    if (allows_steps) metadata.Add(service::kUpgradeInStepsHeader, "1");
    const edge::GrpcResult result =
        channel.Call(fiber, "/lockstep.Group/Agree", replica::EncodeVersion(wire::kProtocolVersion),
                     {fiber.now() + Seconds(1), &metadata});
    if (result.ok()) return marks::Reach(kMarkUpgradeFinished);
    // The operator follows the advice. With small batches, any migration may be a long one.
    allows_steps |= absl::StrContains(result.message, "--in-steps");
    fiber.SleepFor(Milliseconds(50));
  }
}

}  // namespace lockstep::sim
