#include "tests/framework/raft/node_automaton.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"

namespace lockstep::raft::testing {
namespace {

// Every tick sends heartbeats, and no timer runs out. An append carries one entry, so that a
// follower can have a part of what its leader has.
void WithoutTimeouts(Options& options) {
  options.heartbeat_ticks = 1;
  options.election_ticks = 1'000'000;
  options.append_bytes_max = 1;
}

template <typename T>
Hashes HashesOf(const T& value) {
  Hashes hashes{};
  for (size_t i = 0; i < hashes.size(); ++i) {
    hashes[i] = base::Checksum64(StateText(value, kRenamings[i]));
  }
  return hashes;
}

}  // namespace

NodeAutomaton::NodeAutomaton(bool has_shortcuts) : has_shortcuts_(has_shortcuts) {
  Cluster cluster(3, 1, WithoutTimeouts);
  if (has_shortcuts_) cluster.EnableShortcuts();
  for (const uint64_t node : cluster.ids()) Number(cluster.node(node), {});
}

const NodeAutomaton::Step& NodeAutomaton::Take(uint32_t state, uint32_t input) {
  const auto [known, is_new] = steps_.try_emplace(uint64_t{state} << 32 | input);
  Step& step = known->second;
  if (!is_new) return step;
  // A core cannot be copied, so its inputs are played again.
  const uint64_t id = states_[state].node;
  std::vector<uint32_t> inputs = states_[state].inputs;
  Cluster cluster(3, 1, WithoutTimeouts);
  if (has_shortcuts_) cluster.EnableShortcuts();
  for (const uint32_t earlier : inputs) Apply(cluster, id, earlier);
  Node& node = cluster.node(id);
  cluster.network().clear();
  node.reads.clear();
  Apply(cluster, id, input);
  inputs.push_back(input);
  step.next = Number(node, std::move(inputs));
  for (const Message& message : cluster.network()) step.sent.push_back(Number(message));
  if (!node.reads.empty()) step.read = node.reads.front().index;
  return step;
}

void NodeAutomaton::Apply(Cluster& cluster, uint64_t node, uint32_t input) const {
  switch (input) {
    case kWriteEnds:
      cluster.PersistOne(node);
      break;
    case kCampaign:
      cluster.Campaign(node);
      break;
    case kHeartbeat:
      cluster.Tick(node);
      break;
    case kPropose:
      cluster.Propose(node, "x");
      break;
    case kRead:
      cluster.Read(node, 1);
      break;
    case kCrash:
      cluster.Crash(node);
      cluster.Restart(node);
      break;
    default:
      cluster.Handle(node, cluster.raft(node).Step(messages_[input - kFirstMessage].message));
  }
  cluster.ApplyAll(node);
}

uint32_t NodeAutomaton::Number(const Node& node, std::vector<uint32_t> inputs) {
  const auto [known, is_new] =
      numbers_.try_emplace(StateText(node, kRenamings[0]), static_cast<uint32_t>(states_.size()));
  if (!is_new) return known->second;
  State& state = states_.emplace_back();
  state.node = node.options.self.value();
  state.role = node.raft->role();
  state.term = node.raft->term().value();
  state.commit = node.raft->commit().value();
  state.log = TermsOf(*node.raft);
  for (const Entry& entry : node.disk.entries) state.durable_log.push_back(entry.term.value());
  state.is_writing = !node.writes.empty();
  state.hashes = HashesOf(node);
  state.inputs = std::move(inputs);
  return known->second;
}

uint32_t NodeAutomaton::Number(const Message& message) {
  const auto [known, is_new] = numbers_.try_emplace(StateText(message, kRenamings[0]),
                                                    static_cast<uint32_t>(messages_.size()));
  if (is_new) messages_.push_back({message, HashesOf(message)});
  return known->second;
}

std::string NodeAutomaton::Describe(uint32_t state, uint32_t input) const {
  if (input >= kFirstMessage) {
    return StateText(messages_[input - kFirstMessage].message, kRenamings[0]);
  }
  constexpr std::array<const char*, kFirstMessage> kNames = {
      "ends a write", "campaigns", "sends heartbeats", "proposes", "reads", "crashes and restarts"};
  return absl::StrCat(states_[state].node, " ", kNames[input]);
}

}  // namespace lockstep::raft::testing
