// LogPremises: one replica votes, acknowledges and commits only on the evidence that Raft requires.
// Its oracles are "election restriction", "append check", "commit evidence" and "commit offer".
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_LOG_PREMISES_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_LOG_PREMISES_H_

#include <map>
#include <utility>

#include "sim/cluster/premises/premise.h"

namespace lockstep::sim {

// Covers one process. Make a new one after a restart.
class LogPremises final {
 public:
  LogPremises(NodeId self, raft::Index commit, raft::Index durable = {})
      : self_(self), commit_(commit), durable_(durable) {}

  BrokenPremise OnStep(const CoreStep& step);
  void OnDurable(raft::WriteId id);
  // The highest index that the follower has acknowledged to this replica in that term.
  raft::Index Acknowledged(NodeId follower, raft::Term term) const;

 private:
  void NoteWrite(const CoreStep& step);
  BrokenPremise CheckOffer(const raft::Raft& raft, const raft::Message& message) const;
  BrokenPremise CheckCommit(const CoreStep& step) const;
  BrokenPremise CheckHeartbeat(const raft::Message& message) const;

  NodeId self_;
  raft::Index commit_;
  raft::Index durable_;
  std::map<raft::WriteId, raft::Index> writes_;  // how far each will make the log durable
  std::pair<raft::Term, raft::Index>
      offer_;  // the highest that it has received for matching entries
  std::map<NodeId, std::pair<raft::Term, raft::Index>> acknowledged_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_LOG_PREMISES_H_
