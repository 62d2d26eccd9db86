// Ledger: every state that one keyspace has had, according to the reference model.
//
// The Raft log gives the order, so judging an answer needs no search for a linearization: the
// answer must fit a state between the call and its return.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_LEDGER_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_LEDGER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "checkers/violation.h"
#include "framework/members/member_change.h"
#include "sim/cluster/workload.h"
#include "workloads/cluster/mixed/keyspace_model.h"
#include "workloads/cluster/mixed/lease_outages.h"
#include "workloads/cluster/mixed/referee.h"
#include "workloads/kv/lost_time.h"

namespace lockstep::mixed {

// The state after one log entry.
struct State final {
  uint64_t index = 0;
  int64_t applied_ns = 0;  // by the first replica
  std::string command;     // without its user, and with passwords in plain text
  KeyspaceModel model;
  // By lease: the true time before which it must not expire.
  std::map<int64_t, int64_t> safe_until_ns;
  std::shared_ptr<const std::map<uint64_t, pb::Member>> members;  // in the main keyspace
};

// Positions in a ledger; both ends are included.
struct Window final {
  size_t first = 0;
  size_t last = 0;
};

// References to states stay valid. Nothing here suspends.
class Ledger final {
 public:
  // How far one node's replica is.
  struct Progress final {
    uint64_t starts = 0;
    uint64_t applied = 0;
    bool leads = false;
    uint64_t term = 0;
    // Since when it has known its leader, in true time.
    int64_t led_since_ns = INT64_MAX;
  };

  Ledger(Referee& referee, std::string name) : referee_(referee), name_(std::move(name)) {}

  // Comes first, for entries of every kind. `version`: the protocol that the entry agrees on, or 0.
  void OnEntry(uint64_t term, uint32_t version);
  // Applies a command to the model, and compares `result` with the model's.
  void OnCommand(uint64_t index, std::string_view command, std::string_view result);
  // For a change that was granted.
  void OnMembers(uint64_t index, const replica::MemberChange& change);
  // +1: a client sends the command. -1: it took effect, or the client was told that it did not.
  void CountSent(const std::string& command, int change);
  // The leader has just acknowledged a write. While it does that promptly, it must also expire
  // leases on time.
  void OnLeaderWrote(int64_t called_ns, uint64_t term);
  // A node in a state from `oldest` on has answered a renewal that may never be in the log. False
  // if no such lease existed shortly before the call. Otherwise it must last for `ttl` from the
  // call.
  bool OnPromised(int64_t id, int64_t ttl, int64_t called_ns, size_t oldest);
  void Fail(const std::string& oracle, const std::string& verdict) const;

  size_t position() const { return states_.size() - 1; }
  const State& at(size_t position) const { return states_[position]; }
  const KeyspaceModel& model() const { return states_.back().model; }
  bool Any(Window window, absl::FunctionRef<bool(const State&)> test) const;
  // The first position that has the revision; beyond position() if none has.
  size_t PositionOfRevision(int64_t revision) const;
  const std::multimap<int64_t, mvccpb::Event>& events() const { return events_; }

  Progress& progress(size_t node) { return progress_[node]; }
  // A replica still leads although another one has committed in a later term.
  bool HasDeposedLeader() const;
  // Some replica has lacked a leader since then.
  bool SawElection(int64_t since_ns) const;
  // The oldest state that the node may have served since it was at `before`.
  size_t OldestAt(size_t node, const Progress& before);
  // Clients must never see an earlier state than the first one with authentication.
  void ExpectClosed() { is_closed_ = true; }

 private:
  State& Append(uint64_t index);
  void TimeLeases(State& state, const Answer& answer);

  Referee& referee_;
  const std::string name_;
  std::deque<State> states_{1};
  std::multimap<int64_t, mvccpb::Event> events_;  // by revision
  std::map<std::string, int> sent_;
  std::map<size_t, Progress> progress_;
  kv::LostTime lost_;
  LeaseOutages outages_{referee_};
  uint64_t term_ = 0;  // of the last entry
  bool is_closed_ = false;
  bool was_corrupt_ = false;  // lease time stands still under that alarm
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_LEDGER_H_
