// Oracle: watches every replica of a universe while it runs and keeps the first broken promise.
#ifndef LOCKSTEP_SIM_CLUSTER_ORACLE_H_
#define LOCKSTEP_SIM_CLUSTER_ORACLE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "checkers/durability_ledger.h"
#include "checkers/raft_safety.h"
#include "checkers/violation.h"
#include "framework/replica/observer.h"
#include "sim/cluster/event_pairs.h"

namespace lockstep::sim {

class CommandJournal;
struct ClusterPremises;

// Puts together: Raft's own invariants after every step, Raft's promises seen by somebody who sees
// all replicas (checkers::RaftSafety), that leaders were voted for, the durability ledger, and
// deterministic apply: the same entry has the same result everywhere. It also runs the oracles of
// premises/, which check the premises of the safety arguments.
// Owned by the Cluster. Nothing here suspends.
class Oracle final : private checkers::DurableImage {
 public:
  // Every `image_period` promises of a replica its durable image is read in full. The image is
  // borrowed.
  explicit Oracle(checkers::DurableImage& image, uint64_t image_period = 64);
  Oracle(const Oracle&) = delete;
  Oracle& operator=(const Oracle&) = delete;
  ~Oracle() override;

  // The observer of a node; good as long as the oracle.
  replica::ReplicaObserver& ObserverOf(NodeId node);
  // What the node's disk would give back now covers what the node promised.
  void CheckImage(NodeId node, GroupId group);

  // Also hears of every Raft message that leaves a node, with the ids of nodes in it.
  void set_on_send(std::function<void(GroupId, const raft::Message&)> on_send) {
    on_send_ = std::move(on_send);
  }
  // Also hears of every snapshot that a leader is about to send: from whom, to whom.
  void set_on_snapshot(std::function<void(NodeId, NodeId)> on_snapshot) {
    on_snapshot_ = std::move(on_snapshot);
  }
  // Also hears of every command for a state machine, and its result, when it is first applied.
  using OnCommand = std::function<void(GroupId, std::string_view command, std::string_view result)>;
  void set_on_command(OnCommand on_command) { on_command_ = std::move(on_command); }
  // Clocks differ by no more than leaders believe: whoever holds a lease is the only one who leads.
  void ExpectLeases();
  // A leader that sends so many rounds of heartbeats and hears nobody leads no longer [thesis 6.2].
  void ExpectStepDown(uint64_t rounds) { rounds_unheard_max_ = rounds; }
  // Who is made a voter lacks no more entries than that.
  void ExpectCaughtUp(uint64_t missing_max) { missing_max_ = missing_max; }

  // The first entry at which replicas write different rows is a violation. Without this it only
  // explains a later one, because some workloads damage a replica on purpose.
  void ExpectEqualWrites() { expects_equal_writes_ = true; }
  const std::optional<checkers::Violation>& differing_write() const { return differing_write_; }
  const CommandJournal& journal() const { return *journal_; }

  void Report(std::optional<checkers::Violation> violation);
  const std::optional<checkers::Violation>& violation() const { return violation_; }
  uint64_t applied_count() const { return applied_count_; }
  const EventPairs& pairs() const { return pairs_; }

 private:
  class NodeObserver;
  friend class NodeObserver;
  // What was answered at an index, by whoever applied it first.
  struct Answer {
    std::string result;
    NodeId first;
  };

  // The leader of this term was chosen by a quorum of votes of this very term. Two leaders would
  // tell, too, but only if another candidate came at the wrong moment.
  void CheckElected(NodeId node, GroupId group, const raft::Raft& raft);
  // Nobody was elected while this leader would have answered a read without asking anybody.
  void CheckLease(NodeId node, GroupId group, const raft::Raft& raft);
  void CheckAnswer(NodeId node, GroupId group, const raft::Entry& entry, std::string_view result);
  void TellCommand(GroupId group, const raft::Entry& entry, std::string_view result) const;
  void TellSent(GroupId group, const raft::Message& message);
  // The checkers know replicas, and disks belong to nodes.
  std::optional<checkers::RecoveredState> Read(replica::ReplicaId replica, GroupId group) override {
    return image_.Read(ids_[group].NodeOf(replica), group);
  }
  std::string objection() const override { return image_.objection(); }

  checkers::DurableImage& image_;
  std::map<GroupId, replica::ReplicaIds> ids_;
  std::map<std::string, std::string> names_;  // of replicas with an id of their own, for reports
  std::map<GroupId, checkers::RaftSafety> safety_;
  checkers::DurabilityLedger ledger_;
  std::map<NodeId, std::unique_ptr<NodeObserver>> observers_;
  std::map<std::pair<GroupId, raft::Index>, Answer> answers_;
  // Who granted its vote, in messages that left: to (group, term, candidate).
  std::map<std::tuple<GroupId, raft::Term, NodeId>, std::set<NodeId>> votes_;
  std::map<GroupId, std::pair<raft::Term, NodeId>> newest_leader_;
  std::function<void(GroupId, const raft::Message&)> on_send_;
  std::function<void(NodeId, NodeId)> on_snapshot_;
  OnCommand on_command_;
  uint64_t rounds_unheard_max_ = std::numeric_limits<uint64_t>::max();
  uint64_t missing_max_ = raft::Options{}.unapplied_max;
  std::optional<checkers::Violation> violation_;
  uint64_t applied_count_ = 0;
  EventPairs pairs_;
  std::unique_ptr<CommandJournal> journal_;
  std::optional<checkers::Violation> differing_write_;
  bool expects_equal_writes_ = false;
  std::unique_ptr<ClusterPremises> premises_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_ORACLE_H_
