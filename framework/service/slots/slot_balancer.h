// SlotBalancer: creates the slots, and has the planner place and move them.
//
// It runs on the main group's leader. Each round asks all nodes about their replicas, advances the
// moves that are under way, adds the planner's steps, and replaces the map if no other leader has.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_BALANCER_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_BALANCER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/planner/planner.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// For the fibers of shard 0. Borrows the groups.
class SlotBalancer final {
 public:
  // Of the node.
  struct Facts final {
    std::string zone;
    uint64_t disk_reserve_bytes = 0;
  };
  struct ReplicaReport final {
    uint32_t slot = 0;
    uint64_t version = 0;  // of its placement
    bool leads = false;
    // Only during a move: it has caught up; and, at the leader, the voters are those of `version`.
    bool is_current = false;
    bool is_placed = false;
    std::vector<NodeId> members{};
    uint64_t bytes = 0;
  };
  struct NodeReport final {
    std::string zone{};
    uint64_t free_bytes = 0;
    std::vector<ReplicaReport> replicas{};
  };

  SlotBalancer(ServiceGroups& groups, Facts facts) : groups_(groups), facts_(std::move(facts)) {}

  void Spawn(fiber::Scope& work);
  // Reports what the planner cannot solve.
  void Examine(std::vector<Condition>& found) const;

 private:
  struct Contact final {
    MonoTime heard_at;
    bool answers = false;
    NodeReport report{};
  };

  // `probes_all`: `is_current` is also wanted for the slots that are not moving.
  std::string Report(Fiber& fiber, bool probes_all);
  // Returns whether something is under way.
  absl::StatusOr<bool> RunRound(Fiber& fiber);
  absl::Status Create(Fiber& fiber, const replica::MemberList& members);
  absl::Status Replace(Fiber& fiber, const SlotMap& next);
  void Poll(Fiber& fiber, const replica::MemberList& members, const SlotMap& map);
  // Null unless the node has answered, and knows that version of the placement.
  const ReplicaReport* ReportOf(NodeId node, uint32_t slot, uint64_t version) const;
  const ReplicaReport* LeaderReportOf(uint32_t slot, const SlotPlace& place) const;
  bool HasArrived(uint32_t slot, const SlotPlace& place) const;
  planner::Cluster View(const replica::MemberList& members, const SlotMap& map, MonoTime now) const;
  // These two return whether they have changed `next`.
  bool AdvanceMoves(SlotMap& next, MonoTime now);
  bool AddSteps(const replica::MemberList& members, SlotMap& next, MonoTime now);
  // The removed members that the main group still keeps, although no slot has them.
  std::vector<NodeId> Departed(const replica::ReplicaStatus& main,
                               const replica::MemberList& members, const SlotMap& map) const;

  ServiceGroups& groups_;
  const Facts facts_;
  std::map<NodeId, Contact> contacts_;  // since this node leads
  std::map<uint32_t, MonoTime> moved_at_;
  std::vector<std::string> problems_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_BALANCER_H_
