#include "kv/cluster/placement/local_replicas.h"

#include "kv/cluster/config.h"

namespace lockstep::system {
namespace {

constexpr Duration kSteeringPause = Seconds(1);

}  // namespace

void SteerLocalReplicas(Fiber& fiber, CatalogFollower& follower, NodeId self,
                        bool gathers_by_default) {
  // Also without a change, because a replica that is reopened has forgotten both.
  for (int64_t told = 0;;) {
    if (told == follower.catalog().revision)
      follower.changed().Wait(fiber, fiber.now() + kSteeringPause);
    told = follower.catalog().revision;
    if (follower.catalog().partitions.empty()) continue;
    const auto clock = follower.system().Status(fiber, fiber.now() + kSteeringPause);
    const bool gathers =
        clock.ok() && clock->role == raft::Role::kLeader &&
        follower.catalog().Setting(kGatherLeadersSetting, gathers_by_default ? 1 : 0) != 0;
    for (const auto& [group, placement] : std::map(follower.catalog().retired)) {
      const auto retire = [placement = placement](Fiber&, replica::Replica& replica) {
        replica.SetPlacement(placement);
        return absl::OkStatus();
      };
      follower.main().Of(group).Ask(fiber, fiber.now() + kSteeringPause, retire).IgnoreError();
    }
    for (const ranges::Partition& one : follower.catalog().PartitionsAndSpares()) {
      PlacementRow row = follower.catalog().layout.Of(one.group);
      // A replica that is leaving would hand the leadership straight back.
      const bool stays =
          row.placement.voters.empty() || std::ranges::count(row.placement.voters, self) > 0;
      const bool is_preferred = stays && (row.leader == NodeId(0) ? gathers : row.leader == self);
      const auto steer = [placement = std::move(row.placement), is_preferred](
                             Fiber&, replica::Replica& replica) {
        replica.SetPlacement(placement);
        replica.SetPreferred(is_preferred);
        return absl::OkStatus();
      };
      follower.main().Of(one.group).Ask(fiber, fiber.now() + kSteeringPause, steer).IgnoreError();
    }
  }
}

}  // namespace lockstep::system
