// ReadPremises: a leader gives out a read index only with proof that it still leads [thesis 6.4].
// Its oracles are "read index" and "lease".
//
// It recomputes rounds and leases from the replica's messages and its node's clock. The checks
// therefore also apply in runs whose clocks drift beyond the configured bound.
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_READ_PREMISES_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_READ_PREMISES_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "sim/cluster/premises/log_premises.h"

namespace lockstep::sim {

// Covers one replica across restarts. All times are on its node's monotonic clock.
class ReadPremises final {
 public:
  void OnOpened(const raft::Raft& raft, const raft::Options& options);
  // The next step begins this read of the replica's own.
  void OnReadRound(raft::ReadId id) { NoteRead(self_, id); }
  // `knows_time`: the core must have been told `now_ns`. REQUIRES: `log` has seen the step.
  BrokenPremise OnStep(const CoreStep& step, const LogPremises& log, int64_t now_ns,
                       bool knows_time);

 private:
  // The leader's state when a read arrived.
  struct Read final {
    uint64_t round = 0;
    raft::Index commit;
    std::map<NodeId, raft::Index> offers;  // the highest, by follower
  };
  struct Follower final {
    uint64_t round = 0;  // the highest that it has answered
    int64_t promised_until_ns = 0;
  };
  // The replies to one of this follower's reads.
  struct DirectRead final {
    std::set<NodeId> confirmed;
    raft::Index index;
  };
  struct Leadership final {
    raft::Term term;  // 0: the replica does not lead
    Read now;
    bool has_transferred = false;
    std::map<NodeId, Follower> followers;
    std::map<std::pair<NodeId, raft::ReadId>, Read> reads;
  };

  void NoteRead(NodeId from, raft::ReadId id);
  void NoteReceived(const CoreStep& step, const LogPremises& log);
  BrokenPremise CheckDirectReads(const CoreStep& step);
  BrokenPremise CheckDirectAnswer(const raft::Raft& raft, raft::Index index) const;
  BrokenPremise CheckAsVoter(const CoreStep& step, const raft::Message& message);
  BrokenPremise CheckAsLeader(const raft::Raft& raft, const raft::Message& message);
  BrokenPremise CheckAnswer(const raft::Raft& raft, NodeId to, raft::ReadId id, raft::Index index);
  bool LeaseHolds(const raft::Raft& raft);

  NodeId self_;
  int64_t drift_ppm_ = 0;
  int64_t now_ns_ = 0;
  int64_t promised_until_ns_ = 0;
  Leadership leadership_;
  raft::Index highest_commit_;  // of all its processes
  std::map<raft::ReadId, DirectRead> direct_reads_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_READ_PREMISES_H_
