// GroupPremises: the premises that only an observer of all replicas of a group can check. Its
// oracles are "configuration", "session", "retry", "fresh read", "leader answer", "timestamp
// oracle" and "closed timestamp".
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_GROUP_PREMISES_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_GROUP_PREMISES_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "framework/replica/premise_observer.h"
#include "sim/cluster/premises/premise.h"

namespace lockstep::sim {

// Lives as long as the run. Replicas are named by their Raft ids.
class GroupPremises final {
 public:
  using Begin = replica::PremiseObserver::Begin;

  BrokenPremise OnStep(NodeId self, const CoreStep& step);
  BrokenPremise CheckConfiguration(const raft::Raft& raft) const;
  // Returns whether this is the first replica to apply the entry. Only then call the next two.
  bool OnApplied(const raft::Entry& entry);
  BrokenPremise CheckSession(const raft::Entry& entry, std::string_view result = {});
  BrokenPremise CheckStamp(const raft::Entry& entry);

  // See replica::PremiseObserver.
  Begin OnRequest() {
    return {++moment_, committed_, drawn_.empty() ? 0 : drawn_.rbegin()->second};
  }
  static BrokenPremise CheckFresh(const Begin& begin, raft::Index applied);
  BrokenPremise CheckClosed(int64_t stamp, raft::Index applied);
  // REQUIRES: the group does not use leases.
  BrokenPremise CheckConfirmed(const Begin& begin, NodeId asker, raft::Term term);
  BrokenPremise CheckDrawn(const Begin& begin, uint64_t first, uint64_t count);

 private:
  struct Leadership final {
    NodeId leader;
    raft::Configuration configuration;
    uint64_t configured_at = 0;
    std::map<NodeId, uint64_t> confirmed_at;  // when each follower last answered a heartbeat
  };

  uint64_t moment_ = 0;  // counts requests
  raft::Index committed_;
  raft::Index applied_;
  std::map<raft::Term, Leadership> terms_;
  std::map<raft::Index, raft::Configuration> configurations_;
  std::map<NodeId, SessionId> open_sessions_;
  std::set<SessionId> registered_;
  std::map<std::pair<SessionId, RequestNumber>, uint64_t> command_hashes_;
  std::map<std::pair<SessionId, RequestNumber>, uint64_t> result_hashes_;
  std::map<uint64_t, uint64_t> drawn_;     // disjoint ranges of timestamps, from first to end
  std::map<raft::Index, int64_t> stamps_;  // of applied commands
  int64_t closed_ = 0;                     // the highest timestamp that was read or written
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_GROUP_PREMISES_H_
