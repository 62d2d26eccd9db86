// ReplicaPremises: passes what one replica does to the oracles of premises.
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_REPLICA_PREMISES_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_REPLICA_PREMISES_H_

#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "framework/replica/window_observer.h"
#include "sim/cluster/premises/departure_premises.h"
#include "sim/cluster/premises/fair_share.h"
#include "sim/cluster/premises/group_premises.h"
#include "sim/cluster/premises/read_premises.h"

namespace lockstep::sim {

// Shared by all replicas of a run.
struct ClusterPremises final {
  // If clocks drift beyond the configured bound, a deposed leader may still trust its lease.
  // Returns `broken` unless that explains it, and counts the use.
  BrokenPremise UnlessStale(BrokenPremise broken) const;
  // `term`: the one that the replica leads, or 0.
  void NoteLeadership(GroupId group, NodeId replica, raft::Term term);

  bool has_leases = false;
  bool clocks_keep_bound = false;
  // A leader was elected before the previous one had stepped down.
  bool had_deposed_leader = false;
  bool has_stamps = false;  // then the values that leaders hand out are timestamps
  std::map<GroupId, GroupPremises> groups;
  DeparturePremises departures;
  std::map<GroupId, std::map<NodeId, raft::Term>> leaders;
};

// Lives across restarts. It checks nothing before OnOpened, and never changes the run's events.
class ReplicaPremises final : public replica::PremiseObserver, public replica::WindowObserver {
 public:
  // `report` gets the result of every check. `cluster` is borrowed.
  ReplicaPremises(ClusterPremises& cluster, GroupId group,
                  std::function<void(BrokenPremise)> report)
      : cluster_(cluster), id_(group), group_(cluster.groups[group]), report_(std::move(report)) {}

  DeparturePremises& departures() { return cluster_.departures; }

  void OnReceive(const raft::Message& message) { input_ = message; }
  // `knows_time`: see ReadPremises::OnStep.
  void OnDurable(raft::WriteId id) {
    if (log_) log_->OnDurable(id);
  }
  void OnStep(const raft::Raft& raft, const raft::Effects& effects, bool knows_time);
  void OnDiscarded(const raft::Raft& raft) { log_start_ = raft.snapshot().index; }
  // `result` is empty if replicas of different versions may disagree on it.
  void OnApplied(const raft::Entry& entry, std::string_view result = {});
  // The store has that index on disk. The first call turns the oracle "log compaction" on.
  void OnFlushed(raft::Index index) { flushed_ = std::max(flushed_.value_or(index), index); }

  void OnOpened(const raft::Raft& raft, const raft::Options& options, runtime::Clock& clock,
                bool has_stamps) override;
  Begin OnRequest() override { return group_.OnRequest(); }
  void OnReadRound(raft::ReadId id) override { reads_.OnReadRound(id); }
  void OnCaughtUp(const Begin& begin, raft::Index applied) override;
  void OnCaughtUpWith(const Begin& begin, int64_t stamp, raft::Index applied) override;
  void OnLeaderAnswer(const Begin& begin, raft::Term term, uint64_t first, uint64_t count) override;
  uint64_t OnWriteArrived(uint64_t client, size_t cost, size_t window_max, bool is_held) override;
  void OnWriteEnded(uint64_t client, uint64_t id) override { writes_.Close(client, id); }

 private:
  ClusterPremises& cluster_;
  const GroupId id_;
  GroupPremises& group_;
  std::function<void(BrokenPremise)> report_;
  NodeId self_;
  runtime::Clock* clock_ = nullptr;
  bool has_stamps_ = false;
  std::optional<raft::Message> input_;
  std::optional<LogPremises> log_;
  ReadPremises reads_;
  FairShare writes_;
  raft::Index log_start_;
  std::optional<raft::Index> flushed_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_REPLICA_PREMISES_H_
