#include "workloads/services/local_group_check.h"

#include <optional>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/service/local_group.h"
#include "workloads/services/sketch.h"

namespace lockstep::services {
namespace {

// A query returns "new" if the replica has caught up since it was made, and otherwise "old".
struct LaggingReplica final : replica::GroupClient {
  using GroupClient::GroupClient;

  absl::Status CatchUp(Fiber& /*fiber*/, MonoTime /*deadline*/, Duration max_staleness) override {
    if (lag <= max_staleness) return absl::OkStatus();
    if (is_cut_off) return absl::UnavailableError("no leader");
    lag = Duration(0);
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string /*request*/,
                                    replica::Consistency consistency, MonoTime deadline) override {
    if (consistency == replica::Consistency::kLinearizable)
      RETURN_IF_ERROR(CatchUp(fiber, deadline, Duration(0)));
    return lag == Duration(0) ? "new" : "old";
  }
  absl::StatusOr<std::string> Propose(Fiber& /*fiber*/, std::string /*command*/,
                                      MonoTime /*deadline*/, machine::Purpose purpose) override {
    if (is_cut_off) return absl::UnavailableError("no leader");
    return purpose == machine::Purpose::kUpkeep ? "upkeep" : "request";
  }
  absl::StatusOr<replica::ReplicaStatus> Status(Fiber& /*fiber*/, MonoTime /*deadline*/) override {
    if (!role) return absl::UnavailableError("the group is not up");
    replica::ReplicaStatus status;
    status.role = *role;
    return status;
  }

  Duration lag = Seconds(2);
  bool is_cut_off = false;
  std::optional<raft::Role> role;
};

}  // namespace

absl::Status CheckLocalGroup(Fiber& fiber, runtime::Environment& environment, uint64_t seed) {
  using enum raft::Role;
  Dice dice(seed);
  Judge judge;
  const Sketch::Script script;
  const Sketch sketch(1, script);
  const service::Handlers handlers(sketch);
  replica::ShardDirectory shards(1);
  const MonoTime deadline = fiber.now() + Seconds(5);
  for (int left = 40; left > 0; --left) {
    LaggingReplica replica(environment, shards, GroupId(1));
    replica.is_cut_off = dice.OneIn(3);
    replica.role = dice.Pick<std::optional<raft::Role>>({{}, kFollower, kCandidate, kLeader});
    const Group group(replica);
    service::GroupQuota quota(group, environment, handlers);
    service::LocalGroup local(group, quota, handlers);
    RETURN_IF_ERROR(judge.Same("claim to lead", local.LeaderStatus(fiber).has_value(),
                               replica.role == kLeader));

    service::GroupCall read{.is_of_client = dice.OneIn(2)};
    if (!dice.OneIn(4)) read.staleness_ns = Seconds(dice.Pick({0, 0, 1, 2})).count();
    const bool must_catch_up = read.staleness_ns && Duration(*read.staleness_ns) < replica.lag;
    const char* const caught_up = replica.is_cut_off ? "UNAVAILABLE" : "OK new";
    RETURN_IF_ERROR(judge.Same("read of a lagging replica", Shown(local.Run(fiber, read, deadline)),
                               must_catch_up ? caught_up : "OK old"));

    const bool is_upkeep = dice.OneIn(2);
    const auto written = is_upkeep ? local.ProposeUpkeep(fiber, "write", "", deadline)
                                   : local.Propose(fiber, "write", "", deadline);
    const char* const proposed = is_upkeep ? "OK upkeep" : "OK request";
    RETURN_IF_ERROR(
        judge.Same("proposal", Shown(written), replica.is_cut_off ? "UNAVAILABLE" : proposed));
    RETURN_IF_ERROR(Require(local.AwaitHeld(fiber, deadline), "an ended write counts as open"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::services
