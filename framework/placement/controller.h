// Controller: places the groups of a GroupSet, and answers the node and its operator about them.
#ifndef LOCKSTEP_FRAMEWORK_PLACEMENT_CONTROLLER_H_
#define LOCKSTEP_FRAMEWORK_PLACEMENT_CONTROLLER_H_

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/early_warning.h"
#include "framework/node/modules/group_manager.h"
#include "framework/placement/balancer.h"

namespace lockstep::placement {

// FAILED_PRECONDITION with `refusal` unless the members have agreed on that protocol. Suspends.
absl::Status CheckAgreed(Fiber& fiber, replica::GroupClient& main, uint32_t version,
                         const std::string& refusal);

// Used on shard 0. Borrows the environment and the set. Methods with a Fiber suspend.
class Controller final : public replica::GroupManager {
 public:
  struct Options final {
    std::string zone;  // of this node
    uint64_t disk_reserve_bytes = 0;
    Duration pause;  // between two rounds of the planner
    Duration grace;  // as in Mover::Run
    // The agreed protocol version from which the map has labels, and every member can explain.
    uint32_t labels_version = 0;
    // Opens the groups that the map places on this node, and calls the two Spawn methods below.
    std::function<void(fiber::Scope&, replica::GroupHost&)> spawn_hosting;
    const replica::PlacedBackup* backup = nullptr;
    // These may be null. `examine` is called after a GroupSet::Sync.
    std::function<void(std::vector<Condition>&)> examine{};
    std::function<Schedules()> schedules{};
  };

  Controller(runtime::Environment& environment, GroupSet& set, Options options)
      : environment_(environment), set_(set), options_(std::move(options)) {}

  // Steers replicas, releases removed members and stores the zone. REQUIRES: the home group exists.
  void SpawnUpkeep(fiber::Scope& work);
  // Plans and moves. REQUIRES: there are groups.
  void SpawnPlanning(fiber::Scope& work);

  // For operators. A change returns once it is planned, and the explanation shows its progress.
  absl::Status Move(Fiber& fiber, const MoveRequest& request, MonoTime deadline);
  absl::Status Label(Fiber& fiber, const LabelRequest& request, MonoTime deadline);
  // As GroupSet::Encode made it.
  absl::StatusOr<std::string> Explain(Fiber& fiber, MonoTime deadline);
  // Reports this member if it was drained long ago. Needs no quorum, and does not suspend.
  void ExamineNode(MonoTime now, std::vector<Condition>& conditions);
  // That this node has finished.
  uint64_t moves() const { return mover_.moves(); }

  void SpawnHosting(fiber::Scope& work, replica::GroupHost& host) override {
    options_.spawn_hosting(work, host);
  }
  absl::Status ListGroups(Fiber& fiber, MonoTime deadline,
                          std::vector<replica::GroupPlan>& plans) override;
  void ExamineCluster(Fiber& fiber, MonoTime deadline, std::vector<Condition>& conditions,
                      std::map<NodeId, std::string>& zones) override;
  const replica::PlacedBackup* placed_backup() const override { return options_.backup; }
  std::optional<Schedules> StoredSchedules() const override {
    return options_.schedules ? std::optional(options_.schedules()) : std::nullopt;
  }

 private:
  absl::Status CheckUpgraded(Fiber& fiber);
  absl::Status AwaitUpgraded(Fiber& fiber, MonoTime deadline);
  bool CanPlannerExplain(Fiber& fiber);
  void PublishZone(Fiber& fiber);
  void ExaminePlanner(Fiber& fiber, MonoTime deadline, std::vector<Condition>& conditions);

  runtime::Environment& environment_;
  GroupSet& set_;
  const Options options_;
  Mover mover_{set_, environment_.trace};
  Balancer balancer_{environment_, set_, mover_};
  base::ProcedureTimer removal_;
};

}  // namespace lockstep::placement

#endif  // LOCKSTEP_FRAMEWORK_PLACEMENT_CONTROLLER_H_
