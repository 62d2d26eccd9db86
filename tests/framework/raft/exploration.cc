#include "tests/framework/raft/exploration.h"

#include <algorithm>
#include <array>
#include <bit>
#include <deque>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "absl/container/inlined_vector.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "tests/framework/raft/node_automaton.h"

namespace lockstep::raft::testing {
namespace {

constexpr size_t kTermsMax = 4;
constexpr size_t kInFlightMax = 4;
constexpr size_t kEntriesMax = 8;

// What the properties need to know of the past, and what is used up of the bounds. Bytes only, so
// that it can be hashed as it lies in memory.
struct Past final {
  std::array<uint8_t, kTermsMax + 1> leader{};      // by term
  std::array<uint8_t, kEntriesMax> committed{};     // the entries' terms; 0: not yet
  std::array<uint8_t, kEntriesMax> committed_in{};  // the term of who first said so
  uint8_t commit = 0;
  uint8_t campaigns = 0;
  uint8_t crashes = 0;
  uint8_t proposals = 0;
  uint8_t has_read = 0;
  uint8_t commit_at_read = 0;
};

struct ClusterState final {
  std::array<uint32_t, 3> nodes = {0, 1, 2};
  std::array<uint32_t, kInFlightMax> messages{};
  uint8_t message_count = 0;
  Past past;
  // How it was first reached.
  uint8_t actor = 0;
  uint32_t input = 0;
  uint32_t parent = 0;
};

class Explorer final {
 public:
  explicit Explorer(const Bounds& bounds) : bounds_(bounds), automaton_(bounds.shortcuts) {}

  // Breadth first.
  Exploration Run() {
    Add(ClusterState());
    for (uint32_t at = 0; at < states_.size() && result_.violation.empty(); ++at) Expand(at);
    result_.states = states_.size();
    result_.node_states = automaton_.state_count();
    return result_;
  }

 private:
  using Input = NodeAutomaton::Input;

  void Expand(uint32_t at) {
    const ClusterState& state = states_[at];
    const Past& past = state.past;
    for (uint8_t node = 0; node < 3; ++node) {
      const NodeAutomaton::State& own = automaton_.state(state.nodes[node]);
      const bool leads = own.role == Role::kLeader;
      if (own.is_writing) Take(at, node, Input::kWriteEnds);
      if (!leads && past.campaigns < bounds_.campaigns) Take(at, node, Input::kCampaign);
      if (leads && bounds_.heartbeats) Take(at, node, Input::kHeartbeat);
      if (leads && past.proposals < bounds_.proposals) Take(at, node, Input::kPropose);
      if (bounds_.reads && past.has_read == 0) Take(at, node, Input::kRead);
      if (past.crashes < bounds_.crashes) Take(at, node, Input::kCrash);
    }
    for (size_t i = 0; i < state.message_count; ++i) {
      const NodeId to = automaton_.message(state.messages[i]).message.to;
      Take(at, static_cast<uint8_t>(to.value() - 1), Input::kFirstMessage + state.messages[i]);
    }
  }

  void Take(uint32_t at, uint8_t node, uint32_t input) {
    ClusterState next = states_[at];
    const NodeAutomaton::State& before = automaton_.state(next.nodes[node]);
    const NodeAutomaton::Step& step = automaton_.Take(next.nodes[node], input);
    if (automaton_.state(step.next).term > bounds_.terms || !result_.violation.empty()) return;
    next.nodes[node] = step.next;
    next.actor = node;
    next.input = input;
    next.parent = at;
    Past& past = next.past;
    if (input == Input::kCampaign) ++past.campaigns;
    if (input == Input::kCrash) ++past.crashes;
    if (input == Input::kPropose) ++past.proposals;
    if (input == Input::kRead) {
      past.has_read = 1;
      past.commit_at_read = past.commit;
    }
    result_.violation = Judge(before, step, next);
    if (result_.violation.empty()) {
      AddWithEachLoss(next, step.sent);
    } else {
      TracePath(next);
    }
  }

  // A state with fewer messages can do nothing that one with more cannot. So messages are lost only
  // where there are too many, and then in every way.
  void AddWithEachLoss(ClusterState& state, const std::vector<uint32_t>& sent) {
    absl::InlinedVector<uint32_t, 16> all(sent.begin(), sent.end());
    for (size_t i = 0; i < state.message_count; ++i) {
      const bool has_arrived = state.input == Input::kFirstMessage + state.messages[i];
      if (!has_arrived || bounds_.duplicates) all.push_back(state.messages[i]);
    }
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
    const auto kept = static_cast<int>(std::min<size_t>(all.size(), bounds_.in_flight));
    for (uint32_t subset = 0; subset < uint32_t{1} << all.size(); ++subset) {
      if (std::popcount(subset) != kept) continue;
      state.message_count = 0;
      for (size_t i = 0; i < all.size(); ++i) {
        if ((subset >> i & 1) != 0) state.messages[state.message_count++] = all[i];
      }
      Add(state);
    }
  }

  void Add(const ClusterState& state) {
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < (bounds_.symmetry ? kRenamings.size() : 1); ++i) {
      Past past = state.past;
      for (uint8_t& leader : past.leader) leader = static_cast<uint8_t>(kRenamings[i][leader]);
      uint64_t hash =
          base::Checksum64(std::string_view(reinterpret_cast<const char*>(&past), sizeof(past)));
      for (const uint32_t node : state.nodes) hash += automaton_.state(node).hashes[i];
      for (size_t m = 0; m < state.message_count; ++m) {
        hash += automaton_.message(state.messages[m]).hashes[i];
      }
      least = std::min(least, hash);
    }
    if (seen_.insert(least).second) states_.push_back(state);
  }

  // Only one node has changed, so only what concerns it is checked. Returns the broken property.
  const char* Judge(const NodeAutomaton::State& before, const NodeAutomaton::Step& step,
                    ClusterState& state) {
    const NodeAutomaton::State& node = automaton_.state(step.next);
    Past& past = state.past;
    if (!NoteCommitted(node, past)) return "state machine safety";
    if (node.role == Role::kLeader) {
      uint8_t& leader = past.leader[node.term];
      if (leader != 0 && leader != node.node) return "election safety";
      leader = static_cast<uint8_t>(node.node);
      const bool led = before.role == Role::kLeader && before.term == node.term;
      if (led && !IsPrefix(before.log, before.log.size(), node.log)) return "leader append-only";
    }
    if (step.read && step.read->value() < past.commit_at_read) return "linearizable read";
    const auto leaders = std::count_if(past.leader.begin(), past.leader.end(), std::identity());
    result_.leaders_max = std::max(result_.leaders_max, static_cast<uint64_t>(leaders));
    result_.committed_max = std::max<uint64_t>(result_.committed_max, past.commit);
    result_.read_answered = result_.read_answered || step.read.has_value();
    return JudgeLogs(node, state);
  }

  const char* JudgeLogs(const NodeAutomaton::State& node, const ClusterState& state) const {
    const Past& past = state.past;
    int durable_copies = 0;
    for (const uint32_t number : state.nodes) {
      const NodeAutomaton::State& other = automaton_.state(number);
      size_t common = std::min(node.log.size(), other.log.size());
      while (common > 0 && node.log[common - 1] != other.log[common - 1]) --common;
      if (!IsPrefix(node.log, common, other.log)) return "log matching";
      if (IsPrefix(past.committed, past.commit, other.durable_log)) ++durable_copies;
      size_t known = 0;
      while (known < past.commit && past.committed_in[known] < other.term) ++known;
      if (other.role == Role::kLeader && !IsPrefix(past.committed, known, other.log)) {
        return "leader completeness";
      }
    }
    return durable_copies >= 2 ? "" : "what is committed is durable on a quorum";
  }

  static bool NoteCommitted(const NodeAutomaton::State& node, Past& past) {
    CHECK_LE(node.commit, kEntriesMax);
    for (; past.commit < static_cast<uint8_t>(node.commit); ++past.commit) {
      past.committed[past.commit] = static_cast<uint8_t>(node.log[past.commit]);
      past.committed_in[past.commit] = static_cast<uint8_t>(node.term);
    }
    return IsPrefix(past.committed, node.commit, node.log);
  }

  template <typename Terms>
  static bool IsPrefix(const Terms& terms, size_t count, const std::vector<uint64_t>& log) {
    return count <= log.size() && std::equal(terms.data(), terms.data() + count, log.data());
  }

  void TracePath(const ClusterState& last) {
    for (const ClusterState* state = &last; state != &states_.front();
         state = &states_[state->parent]) {
      result_.path.push_back(automaton_.Describe(state->nodes[state->actor], state->input));
    }
    std::reverse(result_.path.begin(), result_.path.end());
  }

  const Bounds bounds_;
  NodeAutomaton automaton_;
  std::deque<ClusterState> states_;
  absl::flat_hash_set<uint64_t> seen_;
  Exploration result_;
};

}  // namespace

Exploration Explore(const Bounds& bounds) {
  CHECK_LE(bounds.terms, kTermsMax);
  CHECK_LE(bounds.in_flight, kInFlightMax);
  CHECK_LT(bounds.terms + bounds.proposals, kEntriesMax);
  return Explorer(bounds).Run();
}

}  // namespace lockstep::raft::testing
