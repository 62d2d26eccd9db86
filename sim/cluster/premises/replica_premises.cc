#include "sim/cluster/premises/replica_premises.h"

#include <cstdint>

#include "framework/base/marks.h"

namespace lockstep::sim {

BrokenPremise ClusterPremises::UnlessStale(BrokenPremise broken) const {
  if (!broken || !has_leases || clocks_keep_bound || !had_deposed_leader) return broken;
  marks::Reach({"exemption.drift_beyond_lease"});
  return std::nullopt;
}

void ClusterPremises::NoteLeadership(GroupId group, NodeId replica, raft::Term term) {
  std::map<NodeId, raft::Term>& leading = leaders[group];
  if (term == raft::Term(0)) {
    leading.erase(replica);
  } else if (std::exchange(leading[replica], term) != term && leading.size() > 1) {
    had_deposed_leader = true;
    marks::Reach({"oracle.leader_deposed"});
  }
}

void ReplicaPremises::OnOpened(const raft::Raft& raft, const raft::Options& options,
                               runtime::Clock& clock, bool has_stamps) {
  self_ = options.self;
  clock_ = &clock;
  has_stamps_ = has_stamps;
  cluster_.has_stamps |= has_stamps;
  cluster_.has_leases |= options.lease_ns > 0;
  cluster_.NoteLeadership(id_, self_, raft::Term(0));
  input_.reset();
  log_start_ = raft.snapshot().index;
  if (flushed_) flushed_ = raft::Index(0);
  log_.emplace(self_, raft.commit(), raft.last_index());
  reads_.OnOpened(raft, options);
  report_(group_.CheckConfiguration(raft));
}

void ReplicaPremises::OnStep(const raft::Raft& raft, const raft::Effects& effects,
                             bool knows_time) {
  if (!log_) return;
  const bool leads = raft.role() == raft::Role::kLeader;
  cluster_.NoteLeadership(id_, self_, leads ? raft.term() : raft::Term(0));
  const CoreStep step{raft, effects, input_ ? &*input_ : nullptr};
  report_(log_->OnStep(step));
  report_(reads_.OnStep(step, *log_, clock_->Monotonic().ns, knows_time));
  report_(group_.OnStep(self_, step));
  const raft::Index before = std::exchange(log_start_, raft.snapshot().index);
  if (flushed_ && !effects.install_snapshot && log_start_ > std::max(before, *flushed_)) {
    report_(PremiseFails("log compaction", "drops its log up to index ", log_start_.value(),
                         ", but its store has confirmed only index ", flushed_->value(),
                         " as flushed"));
  }
  input_.reset();
}

void ReplicaPremises::OnApplied(const raft::Entry& entry, std::string_view result) {
  if (!log_ || !group_.OnApplied(entry)) return;
  report_(group_.CheckSession(entry, result));
  if (has_stamps_) report_(cluster_.UnlessStale(group_.CheckStamp(entry)));
}

void ReplicaPremises::OnCaughtUp(const Begin& begin, raft::Index applied) {
  report_(cluster_.UnlessStale(GroupPremises::CheckFresh(begin, applied)));
}

void ReplicaPremises::OnCaughtUpWith(const Begin& begin, int64_t stamp, raft::Index applied) {
  if (stamp == INT64_MAX) return OnCaughtUp(begin, applied);
  report_(cluster_.UnlessStale(group_.CheckClosed(stamp, applied)));
}

void ReplicaPremises::OnLeaderAnswer(const Begin& begin, raft::Term term, uint64_t first,
                                     uint64_t count) {
  if (!cluster_.has_leases) report_(group_.CheckConfirmed(begin, self_, term));
  if (count > 0 && cluster_.has_stamps) {
    report_(cluster_.UnlessStale(group_.CheckDrawn(begin, first, count)));
  }
}

uint64_t ReplicaPremises::OnWriteArrived(uint64_t client, size_t cost, size_t window_max,
                                         bool is_held) {
  if (log_) report_(writes_.Check(client, cost, window_max, is_held));
  return writes_.Open(client, cost);
}

}  // namespace lockstep::sim
