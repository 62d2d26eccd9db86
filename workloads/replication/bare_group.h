// BareGroup: the replicas of one group on simulated machines, without nodes around them.
//
// Each member has a real log and journal, and a store in memory that keeps what was flushed. It
// does for its replica what a Shard would, over links that pass messages without encoding them.
// So a minute of a group costs some milliseconds, and a trial can give each replica any options.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_BARE_GROUP_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_BARE_GROUP_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "framework/replica/replica.h"
#include "sim/failing_disk.h"
#include "workloads/replication/chain_machine.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::replication {

class BareGroup;

// A trial may change all of it. A process takes over the first part when it starts.
struct BareSettings final {
  replica::ReplicaOptions options;
  ChainProgram program;
  bool has_journal = true;
  bool is_observed = false;
  // Changes what the log has recovered, given the last entry of the stored state.
  std::function<void(replica::RecoveredGroup&, const raft::SnapshotMeta&)> edit_log;

  ChainConditions conditions;
  Countdown store_calls;
  bool store_lacks_space = false;
  bool spoils_snapshots = false;  // that it sends
  uint64_t claimed_store_bytes = 0;
  Duration compaction_pause = Milliseconds(250);
  Duration wall_offset{};
};

class BareMember final {
 public:
  using ReplicaCall = std::function<void(Fiber&, replica::Replica&)>;

  BareMember(BareGroup& group, NodeId id);
  BareMember(const BareMember&) = delete;
  BareMember& operator=(const BareMember&) = delete;
  ~BareMember();

  // REQUIRES: is_off().
  void Start();
  // As after SIGTERM. The process ends a little later.
  void Stop();
  void LoseStore() { flushed_.reset(); }

  bool is_off() const { return node_.state() == sim::SimNode::State::kOff; }
  // Null unless a process runs or hangs, and has opened it.
  replica::Replica* replica() const;
  // Runs `call` in a fiber that ends with the process. Does nothing without a replica.
  void Spawn(ReplicaCall call);

  NodeId id() const { return node_.id(); }
  sim::SimNode& node() { return node_; }
  sim::FailingDisk& disk() { return disk_; }
  BareSettings& settings() { return settings_; }
  // Why the last process has ended by itself. OK after a kill.
  const absl::Status& ended() const { return ended_; }

 private:
  friend class BareGroup;
  class Process;

  BareGroup& group_;
  BareSettings settings_;
  std::unique_ptr<machine::StoreView> flushed_;
  Process* process_ = nullptr;
  absl::Status ended_;
  sim::SimNode node_;
  sim::FailingDisk disk_{node_.environment(ShardId(0)).disk};
};

class BareGroup final {
 public:
  static constexpr Duration kTick = Milliseconds(50);
  static constexpr char kLogDirectory[] = "shard-0/log";

  // In one direction. Messages arrive in order, unless a process or the link ends meanwhile.
  struct Path final {
    bool is_cut = false;
    bool loses_all = false;  // and neither side notices
    Duration delay = Milliseconds(1);
    sim::VirtualTime last_arrival;
    uint64_t sent = 0;
    uint64_t arrived = 0;
  };

  // The members have the ids 1 to `size`, and are off.
  BareGroup(Trial& trial, uint64_t size);
  BareGroup(const BareGroup&) = delete;
  BareGroup& operator=(const BareGroup&) = delete;
  ~BareGroup();

  std::deque<BareMember>& members() { return members_; }
  BareMember& member(NodeId id) { return members_.at(id.value() - 1); }
  // The one of the newest term, or null.
  BareMember* leader();
  Path& path(NodeId from, NodeId to) { return paths_[{from, to}]; }
  bool AreConnected(NodeId one, NodeId other);
  void HealPaths();
  sim::World& world() { return host_.world(); }

  // Each is called in a fiber of the member's process.
  std::function<void(BareMember&, Fiber&, replica::Replica&)> on_opened;
  std::function<void(BareMember&)> on_ended;
  std::function<void(std::string_view message)> on_alarm;

 private:
  friend class BareMember;

  Trial& trial_;
  Host host_;
  std::map<std::pair<NodeId, NodeId>, Path> paths_;
  std::deque<BareMember> members_;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_BARE_GROUP_H_
