// Solo: one core whose peers are played by the test. For rules that a whole cluster would hide,
// because somebody else makes up for a mistake a moment later.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_RAFT_SOLO_H_
#define LOCKSTEP_TESTS_FRAMEWORK_RAFT_SOLO_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "workloads/raft/support.h"

namespace lockstep::raft::testing {

// Heartbeats every 10 ticks, election timeouts of 100 to 199.
Options SoloOptions(uint64_t seed = 1);
// A log with entries of these terms, none of them committed. The term is that of the last one.
InitialState WithLog(const std::vector<uint64_t>& terms,
                     const Configuration& configuration = Voters({1, 2, 3}));
// A snapshot of term 1 at `index`, and entries of these terms behind it.
InitialState WithSnapshot(uint64_t index, const std::vector<uint64_t>& terms = {});
// The same after the state machine has lost its state.
InitialState WithLostState(uint64_t index, const std::vector<uint64_t>& terms = {});
Entry ConfigurationEntry(uint64_t term, uint64_t index, const Configuration& configuration);
Configuration WithLearners(const std::vector<uint64_t>& voters,
                           const std::vector<uint64_t>& learners);

class Solo final {
 public:
  explicit Solo(const Options& options = SoloOptions(), InitialState initial = WithLog({}));
  explicit Solo(InitialState initial) : Solo(SoloOptions(), std::move(initial)) {}

  // Notes the effects. Writes end and entries are applied at once, unless that is switched off.
  void Run(Effects effects);
  // Ends the writes and applies the entries that wait, and switches both on again.
  void CatchUp();

  // In the core's own term, unless another is given.
  void Receive(uint64_t from, MessageBody body, std::optional<uint64_t> term = std::nullopt);
  void Tick(uint64_t ticks = 1);
  // Until it asks for pre-votes anew; nothing if it does not within 1000 ticks.
  std::optional<uint64_t> TicksUntilPreVote();
  void Propose(const std::string& payload = "x");

  // Wins an election with the votes of all. Nobody has acknowledged the no-op yet.
  void Win();
  // Also has everything acknowledged by all, and forgets what was sent.
  void Lead();
  void Acknowledge(uint64_t from);
  // Hears a heartbeat of that leader, and forgets what was sent.
  void Follow(uint64_t leader, uint64_t term);
  // So many ticks in which these peers answer with `reply`.
  void TickWith(uint64_t ticks, const std::vector<uint64_t>& peers,
                const HeartbeatReply& reply = {});

  // Removes and returns the bodies of that kind that were sent, to one node or (0) to any.
  template <typename Body>
  std::vector<Body> Take(uint64_t to = 0) {
    std::vector<Body> taken;
    std::erase_if(sent, [&](const Message& message) {
      const auto* body = std::get_if<Body>(&message.body);
      if (body == nullptr || (to != 0 && message.to != N(to))) return false;
      taken.push_back(*body);
      return true;
    });
    return taken;
  }
  // As the leader sees it.
  PeerStatus Peer(uint64_t id) const;

  Raft raft;
  bool persists = true;
  bool applies = true;
  std::vector<Message> sent;  // also what still waits for a write
  std::vector<Persist> writes;
  std::vector<ReadReady> reads;
  std::vector<ReadId> reads_failed;
  std::vector<NodeId> snapshots_wanted;
  std::vector<Event> events;
  ProposeOutcome proposed;

 private:
  NodeId self_;
  WriteId persisted_;
  Index handed_;
};

}  // namespace lockstep::raft::testing

#endif  // LOCKSTEP_TESTS_FRAMEWORK_RAFT_SOLO_H_
