#include "tests/framework/raft/solo.h"

#include <algorithm>
#include <memory>

#include "framework/base/check.h"
#include "framework/raft/configuration.h"

namespace lockstep::raft::testing {
namespace {

template <typename T>
void Extend(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

}  // namespace

Options SoloOptions(uint64_t seed) {
  Options options;
  options.self = N(1);
  options.random_seed = seed;
  return options;
}

InitialState WithLog(const std::vector<uint64_t>& terms, const Configuration& configuration) {
  InitialState initial;
  initial.entries = LogOfTerms(terms);
  initial.hard_state.term = Term(terms.empty() ? 0 : terms.back());
  initial.configuration = initial.snapshot.configuration = configuration;
  return initial;
}

InitialState WithSnapshot(uint64_t index, const std::vector<uint64_t>& terms) {
  InitialState initial = WithLog(terms);
  for (Entry& entry : initial.entries) entry.index += index;
  initial.hard_state.term = std::max(initial.hard_state.term, Term(1));
  initial.snapshot.index = initial.applied = Index(index);
  initial.snapshot.term = Term(1);
  return initial;
}

InitialState WithLostState(uint64_t index, const std::vector<uint64_t>& terms) {
  InitialState initial = WithSnapshot(index, terms);
  initial.applied = Index(0);
  return initial;
}

Entry ConfigurationEntry(uint64_t term, uint64_t index, const Configuration& configuration) {
  Entry entry;
  entry.term = Term(term);
  entry.index = Index(index);
  entry.kind = EntryKind::kConfiguration;
  entry.configuration = std::make_shared<const Configuration>(configuration);
  return entry;
}

Configuration WithLearners(const std::vector<uint64_t>& voters,
                           const std::vector<uint64_t>& learners) {
  Configuration configuration = Voters(voters);
  configuration.learners = Nodes(learners);
  return configuration;
}

Solo::Solo(const Options& options, InitialState initial)
    : raft(options, std::move(initial)), self_(options.self) {}

void Solo::Run(Effects effects) {
  raft.CheckInvariants();
  Extend(sent, effects.send_now);
  for (MessageAfter& waiting : effects.send_after_persist) {
    sent.push_back(std::move(waiting.message));
  }
  Extend(reads, effects.reads);
  Extend(reads_failed, effects.reads_failed);
  Extend(snapshots_wanted, effects.send_snapshot_to);
  Extend(events, effects.events);
  if (effects.persist) writes.push_back(*effects.persist);
  if (effects.install_snapshot) handed_ = effects.install_snapshot->index;
  if (!effects.committed.empty()) handed_ = effects.committed.back().index;
  if (persists && !writes.empty() && persisted_ < writes.back().id) {
    persisted_ = writes.back().id;
    Run(raft.Persisted(persisted_));
  }
  if (applies && raft.applied() < handed_) Run(raft.Applied(handed_));
  proposed = effects.proposed;
}

void Solo::CatchUp() {
  persists = applies = true;
  Run(Effects());
}

void Solo::Receive(uint64_t from, MessageBody body, std::optional<uint64_t> term) {
  Run(raft.Step(
      MakeMessage(from, self_.value(), term.value_or(raft.term().value()), std::move(body))));
}

void Solo::Tick(uint64_t ticks) {
  for (uint64_t i = 0; i < ticks; ++i) Run(raft.Tick());
}

std::optional<uint64_t> Solo::TicksUntilPreVote() {
  const Term term = raft.term();
  Take<VoteRequest>();
  for (uint64_t ticks = 1; ticks <= 1000; ++ticks) {
    Tick();
    // (A single voter asks nobody, and goes on to the next term.)
    if (!Take<VoteRequest>().empty() || raft.term() != term) return ticks;
  }
  return std::nullopt;
}

void Solo::Propose(const std::string& payload) { Run(raft.Propose({MakeProposal(payload)})); }

void Solo::Win() {
  Run(raft.Campaign());
  const uint64_t term = raft.term().value() + (raft.role() == Role::kPreCandidate ? 1 : 0);
  for (const bool pre_vote : {true, false}) {
    for (const NodeId voter : raft.configuration().voters) {
      Receive(voter.value(), VoteReply{pre_vote, true, {}, {}}, term);
    }
  }
  CHECK(raft.role() == Role::kLeader);
}

void Solo::Lead() {
  Win();
  for (const NodeId member : Members(raft.configuration())) Acknowledge(member.value());
  sent.clear();
}

void Solo::Acknowledge(uint64_t from) {
  AppendReply reply;
  reply.index = raft.last_index();
  Receive(from, reply);
}

void Solo::Follow(uint64_t leader, uint64_t term) {
  Receive(leader, Heartbeat{}, term);
  CHECK_EQ(raft.leader(), N(leader));
  sent.clear();
}

void Solo::TickWith(uint64_t ticks, const std::vector<uint64_t>& peers,
                    const HeartbeatReply& reply) {
  for (uint64_t i = 0; i < ticks; ++i) {
    for (const uint64_t peer : peers) Receive(peer, reply);
    Tick();
  }
}

PeerStatus Solo::Peer(uint64_t id) const {
  const std::vector<PeerStatus> peers = raft.Peers();
  const auto found = std::find_if(peers.begin(), peers.end(),
                                  [id](const PeerStatus& peer) { return peer.id == N(id); });
  CHECK(found != peers.end()) << "no peer " << id;
  return *found;
}

}  // namespace lockstep::raft::testing
