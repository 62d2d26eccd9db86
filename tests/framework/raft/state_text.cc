// Compiled with -fno-access-control, because the text needs the private fields of the core.
#include "tests/framework/raft/state_text.h"

#include <deque>
#include <map>
#include <set>
#include <type_traits>
#include <utility>
#include <variant>

#include "framework/base/check.h"
#include "framework/raft/core.h"

namespace lockstep::raft::testing {
namespace {

// A field that the text lacks would make different states look alike. If a size changes, add the
// new field below, unless only timers, members, snapshots or leases depend on it. Structs are
// guarded by their structured bindings.
#if defined(__x86_64__) && defined(__GLIBCXX__)
static_assert(sizeof(Log) == 336 && sizeof(PendingWrites) == 104 && sizeof(Progress) == 184);
static_assert(sizeof(ReadIndexQueue) == 104 && sizeof(Votes) == 144 && sizeof(Raft::Core) == 1632);
#endif

class StateWriter final {
 public:
  explicit StateWriter(const Renaming& renaming) : renaming_(renaming) {}

  template <typename... Parts>
  void Put(const Parts&... parts) {
    ((Write(parts), text_ += ' '), ...);
  }
  std::string Take() { return std::move(text_); }

 private:
  template <typename T>
  void Write(const T& value) {
    if constexpr (std::is_convertible_v<T, const char*>) {
      text_ += value;
    } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      text_ += std::to_string(static_cast<uint64_t>(value));
    } else if constexpr (requires { value.begin(); }) {
      text_ += "[ ";
      for (const auto& element : value) Put(element);
      text_ += ']';
    } else {
      Write(value.value());
    }
  }
  template <typename... Kinds>
  void Write(const std::variant<Kinds...>& value) {
    std::visit([this](const auto& content) { Write(content); }, value);
  }
  void Write(NodeId id) { Write(renaming_.at(id.value())); }
  void Write(const std::vector<NodeId>& ids) {
    std::set<uint64_t> renamed;
    for (const NodeId id : ids) renamed.insert(renaming_.at(id.value()));
    Write(renamed);
  }
  // Only the distance from the last durable write matters.
  void Write(WriteId id) { Write(id > persisted_ ? id - persisted_ : 0); }
  void Write(const Entry& entry) {
    text_ += std::to_string(entry.index.value()) + "/" + std::to_string(entry.term.value());
  }
  void Write(const HardState& state) {
    const auto& [term, vote, commit, abstains] = state;
    Put(term, vote, commit, abstains);
  }

  void Write(const VoteRequest& m) {
    Put(m.pre_vote ? "PreVoteRequest" : "VoteRequest", "transfer", m.leader_transfer, "last",
        m.last_index, m.last_term, "commit", m.commit, m.commit_term);
  }
  void Write(const VoteReply& m) {
    Put(m.pre_vote ? "PreVoteReply" : "VoteReply", "granted", m.granted, "commit", m.commit,
        m.commit_term);
  }
  void Write(const AppendRequest& m) {
    Put("AppendRequest after", m.prev_index, m.prev_term, "commit", m.commit, m.entries);
    if (m.is_commit_notice) Put("notice");
    Put("offer", m.commit_offer);
  }
  void Write(const AppendReply& m) {
    Put("AppendReply rejected", m.rejected, "index", m.index, "hint", m.hint_index, m.hint_term);
  }
  void Write(const Heartbeat& m) { Put("Heartbeat commit", m.commit, "read", m.read); }
  void Write(const HeartbeatReply& m) {
    Put("HeartbeatReply read", m.read, "ceiling", m.commit_ceiling);
  }
  void Write(const InstallSnapshot& /*unused*/) { CHECK(false) << "nothing is compacted"; }
  void Write(const TimeoutNow& /*unused*/) { Put("TimeoutNow"); }
  void Write(const ReadIndexRequest& m) { Put("ReadIndexRequest", m.id, "direct", m.is_direct); }
  void Write(const ReadIndexReply& m) {
    Put("ReadIndexReply", m.id, "index", m.index, "rejected", m.rejected, "direct", m.is_direct);
  }
  void Write(const Message& m) { Put(m.from, "->", m.to, "in term", m.term, m.body); }

  void Write(const Log& log) {
    Put(log.entries_, log.commit_, log.applied_, log.handed_, log.unsaved_from_);
  }
  void Write(const PendingWrites::Write& write) { Put(write.id, write.through); }
  void Write(const PendingWrites& pending) { Put(pending.writes_, pending.durable_); }
  void Write(const Progress::Inflight& message) { Put(message.last); }
  void Write(const Progress& progress) {
    Put(progress.state_, progress.match_, progress.next_, progress.commit_told_,
        progress.probe_sent_, progress.inflight_, progress.offered_, progress.commit_ceiling_);
  }
  void Write(const ReadIndexQueue::Read& read) { Put(read.id, read.from); }
  void Write(const ReadIndexQueue& queue) {
    Put(queue.waiting_, queue.in_flight_, queue.round_);
    std::map<uint64_t, uint64_t> renamed;
    for (const auto& [id, round] : queue.confirmed_) renamed[renaming_.at(id.value())] = round;
    for (const auto& [id, round] : renamed) Put(id, round);
  }
  void Write(const ReadIndexQueue::Round& round) { Put(round.index, round.offered, round.reads); }
  void Write(const ForwardedRead& read) { Put(read.id, read.confirmed, read.index); }
  void Write(const Follower& follower) {
    const auto& [leader, reads, campaign_when_applied, commit_offer, direct_reads_paused] =
        follower;
    Put("follower", leader, reads, campaign_when_applied, commit_offer);
  }
  void Write(const Candidate& candidate) {
    const auto& [ballot, votes, own_vote] = candidate;
    Put("candidate", ballot, votes.granted_, votes.refused_, own_vote);
  }
  void Write(const Leader& leader) {
    const auto& [peers, reads, heartbeat_elapsed, quorum_elapsed, transfer_target, transfer_elapsed,
                 noop, pending_configuration, uncommitted_bytes, lease_given_up, yield_elapsed,
                 yield_patience] = leader;
    Put("leader", reads, transfer_target, noop);
    std::map<uint64_t, const Progress*> renamed;
    for (const auto& [id, progress] : peers) renamed[renaming_.at(id.value())] = &progress;
    for (const auto& [id, progress] : renamed) Put(*progress);
  }
  void Write(const Raft::Core& core) {
    Put(core.options_.self, core.hard_, core.saved_, core.log_, core.writes_, core.role_);
    if (core.has_shortcuts_) Put(core.recovered_end_);
  }

  void Write(const Persist& write) { Put(write.id, write.entries, write.hard_state); }
  // Copies count once, as they do in the network. Otherwise a slow write could collect any number.
  void Write(const std::deque<MessageAfter>& waiting) {
    std::set<std::string> texts;
    for (const MessageAfter& one : waiting) {
      StateWriter writer(renaming_);
      writer.Put(one.after - persisted_, one.message);
      texts.insert(writer.Take());
    }
    for (const std::string& text : texts) text_ += text;
  }
  void Write(const Node& node) {
    persisted_ = node.persisted;
    Put(*node.raft->core_, node.disk.hard_state, node.disk.entries, node.writes, node.waiting,
        node.machine.applied);
  }

  const Renaming& renaming_;
  WriteId persisted_;
  std::string text_;
};

}  // namespace

std::string StateText(const Node& node, const Renaming& renaming) {
  StateWriter writer(renaming);
  writer.Put(node);
  return writer.Take();
}

std::string StateText(const Message& message, const Renaming& renaming) {
  StateWriter writer(renaming);
  writer.Put(message);
  return writer.Take();
}

}  // namespace lockstep::raft::testing
