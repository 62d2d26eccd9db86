// NodeAutomaton: the real core and the tests' driver as a table from a node's state and an input to
// its next state and what it sends. A cluster has far more states than its nodes have, so an
// exploration mostly looks steps up and rarely computes one.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_RAFT_NODE_AUTOMATON_H_
#define LOCKSTEP_TESTS_FRAMEWORK_RAFT_NODE_AUTOMATON_H_

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/node_hash_map.h"
#include "tests/framework/raft/state_text.h"
#include "workloads/raft/support.h"

namespace lockstep::raft::testing {

inline constexpr std::array<Renaming, 6> kRenamings = {
    {{0, 1, 2, 3}, {0, 1, 3, 2}, {0, 2, 1, 3}, {0, 2, 3, 1}, {0, 3, 1, 2}, {0, 3, 2, 1}}};
// One for each renaming.
using Hashes = std::array<uint64_t, kRenamings.size()>;

class NodeAutomaton final {
 public:
  // An input is one of these, or kFirstMessage plus the number of a message that arrives.
  enum Input : uint32_t {
    kWriteEnds,  // the oldest write under way is durable
    kCampaign,   // the election timeout is over
    kHeartbeat,
    kPropose,
    kRead,
    kCrash,  // and restart
    kFirstMessage,
  };

  struct State final {
    uint64_t node = 0;
    Role role = Role::kFollower;
    uint64_t term = 0;
    uint64_t commit = 0;
    std::vector<uint64_t> log;  // the terms of the entries
    std::vector<uint64_t> durable_log;
    bool is_writing = false;
    Hashes hashes{};
    std::vector<uint32_t> inputs;  // that lead here
  };
  struct Sent final {
    Message message;
    Hashes hashes{};
  };
  struct Step final {
    uint32_t next = 0;
    std::vector<uint32_t> sent;
    std::optional<Index> read;  // at which a read may be answered now
  };

  // States 0, 1 and 2 are those of the fresh nodes 1, 2 and 3.
  explicit NodeAutomaton(bool has_shortcuts);

  // References stay valid.
  const Step& Take(uint32_t state, uint32_t input);
  const State& state(uint32_t number) const { return states_[number]; }
  const Sent& message(uint32_t number) const { return messages_[number]; }
  size_t state_count() const { return states_.size(); }
  std::string Describe(uint32_t state, uint32_t input) const;

 private:
  const bool has_shortcuts_;

  void Apply(Cluster& cluster, uint64_t node, uint32_t input) const;
  uint32_t Number(const Node& node, std::vector<uint32_t> inputs);
  uint32_t Number(const Message& message);

  std::deque<State> states_;
  std::deque<Sent> messages_;
  absl::flat_hash_map<std::string, uint32_t> numbers_;  // of states and messages, by their text
  absl::node_hash_map<uint64_t, Step> steps_;
};

}  // namespace lockstep::raft::testing

#endif  // LOCKSTEP_TESTS_FRAMEWORK_RAFT_NODE_AUTOMATON_H_
