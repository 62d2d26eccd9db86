// Reconfiguration: the steps by which a leader brings the group's configuration to the members that
// are wanted. Whoever leads next goes on from wherever the last one came to.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_RECONFIGURATION_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_RECONFIGURATION_H_

#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "framework/base/ids.h"
#include "framework/members/member_list.h"
#include "framework/raft/raft.h"
#include "framework/replica/placement.h"
#include "framework/replica/replica_ids.h"
#include "framework/runtime/trace.h"

namespace lockstep::replica {

class Reconfiguration final {
 public:
  // `limits`: when a follower has caught up. Outlives this.
  Reconfiguration(NodeId self, const raft::Options& limits, ReplicaIds ids = {})
      : self_(self), limits_(limits), ids_(std::move(ids)) {}

  void SetWanted(std::shared_ptr<const MemberList> list) {
    wanted_ = std::move(list);
    is_settled_ = false;
  }
  // Null: nobody has said.
  const std::shared_ptr<const MemberList>& wanted() const { return wanted_; }
  void SetPlacement(Placement placement) {
    placement_ = std::move(placement);
    is_settled_ = false;
  }
  const Placement& placement() const { return placement_; }
  // Whether it leads, the wanted voters vote, and its log has no further change.
  bool IsDone(const raft::Raft& raft) const;
  // The configuration of the group is another one.
  void OnChanged() {
    is_settled_ = false;
    ++changes_;
  }
  uint64_t changes() const { return changes_; }
  // See ReplicaOptions::keeps_removed.
  void KeepRemoved() { keeps_removed_ = true; }
  void Release(NodeId node) { released_.insert(node); }

  // What a leader does next; nothing of both: it is done, waits for somebody, or does not lead.
  struct Step final {
    std::optional<raft::Configuration> propose;  // of replicas
    ReplicaId hand_over_to;                      // 0: nobody
  };
  Step Next(const raft::Raft& raft);

 private:
  raft::Configuration TowardsPlacement(const raft::Configuration& current,
                                       const raft::Raft& raft) const;
  void KeepAsLearners(const raft::Configuration& current, raft::Configuration& wanted) const;

  const NodeId self_;
  const raft::Options& limits_;
  const ReplicaIds ids_;
  std::shared_ptr<const MemberList> wanted_;  // null: nobody said
  bool is_settled_ = false;                   // the configuration is what is wanted, for good
  Placement placement_;
  uint64_t changes_ = 0;
  bool keeps_removed_ = false;
  std::set<NodeId> released_;
};

// Of the voters who stay voters in `wanted`: who is alive, keeps up with applying and has most of
// the log; 0: nobody. (Somebody who lags is better than nobody.)
NodeId BestHeir(const raft::Raft& raft, const raft::Configuration& wanted);

// A request for a change of members, with what this leader sees of them: whether a change is
// granted must not depend on who applies it. Other requests come back as they are.
raft::Payload WithWhatIsSeen(const raft::Payload& payload, const raft::Raft& raft, NodeId self,
                             const raft::Options& limits, GroupId group, runtime::Trace& trace);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_RECONFIGURATION_H_
