#include "system/leader_gathering.h"

#include <vector>

#include "system/config.h"

namespace lockstep::system {
namespace {

constexpr Duration kGatheringPause = Seconds(1);

// False: some replica was not reached.
bool SetPreferred(Fiber& fiber, CatalogFollower& follower, bool is_preferred) {
  const auto set = [is_preferred](Fiber&, replica::Replica& replica) {
    replica.SetPreferred(is_preferred);
    return absl::OkStatus();
  };
  absl::Status status;
  // A copy, because the catalog may be replaced while this fiber waits.
  for (const ranges::Partition& one : std::vector(follower.catalog().partitions)) {
    status.Update(follower.main().Of(one.group).Ask(fiber, fiber.now() + kGatheringPause, set));
  }
  return status.ok();
}

}  // namespace

void GatherLeaders(Fiber& fiber, CatalogFollower& follower, bool by_default) {
  // Replicas on other shards outlive a restart of this one.
  bool may_be_preferred = true;
  for (;;) {
    fiber.SleepFor(kGatheringPause);
    if (follower.catalog().partitions.empty()) continue;
    const auto clock = follower.system().Status(fiber, fiber.now() + kGatheringPause);
    const bool gathers = clock.ok() && clock->role == raft::Role::kLeader &&
                         follower.catalog().Setting(kGatherLeadersSetting, by_default ? 1 : 0) != 0;
    // Again and again while it gathers, because a replica that is reopened has forgotten it.
    if (gathers || may_be_preferred) {
      may_be_preferred = !SetPreferred(fiber, follower, gathers) || gathers;
    }
  }
}

}  // namespace lockstep::system
