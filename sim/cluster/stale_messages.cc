#include "sim/cluster/stale_messages.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"

namespace lockstep::sim {
namespace {

constexpr size_t kKeptPerLink = 24;
// Old messages do the most harm early in a term, when logs still differ. After so many messages
// on a link they become rarer by that factor.
constexpr uint64_t kEarlyMessages = 32;
constexpr uint64_t kLaterRarerBy = 50;

// These carry a term that their sender may not have reached.
bool IsPreVote(const raft::Message& message) {
  const auto* const request = std::get_if<raft::VoteRequest>(&message.body);
  const auto* const reply = std::get_if<raft::VoteReply>(&message.body);
  return (request != nullptr && request->pre_vote) || (reply != nullptr && reply->pre_vote);
}

std::string DescribeState(const replica::Replica& replica, NodeId peer) {
  const raft::Raft& core = replica.raft();
  const std::optional<raft::PeerStatus> progress = replica.Peer(peer);
  return absl::StrCat("role ", static_cast<int>(core.role()), ", term ", core.term().value(),
                      ", vote ", core.vote().value(), ", leader ", core.leader().value(),
                      ", last index ", core.last_index().value(), " of term ",
                      core.TermAt(core.last_index()).value(), ", commit ", core.commit().value(),
                      ", sender's match ", progress ? progress->match.value() : 0);
}

}  // namespace

std::optional<checkers::Violation> ReceiveStale(replica::Replica& replica, raft::Message message) {
  const NodeId from = message.from;
  const NodeId to = message.to;
  const raft::Term term = message.term;
  const std::string before = DescribeState(replica, from);
  message.from = replica.ids().ReplicaAt(from);
  message.to = replica.id();
  replica.Receive(std::move(message));
  const std::string after = DescribeState(replica, from);
  if (after == before) return std::nullopt;
  return checkers::Violation{"stale term",
                             absl::StrCat("a message of term ", term.value(), " from node ",
                                          from.value(), " changed (", before, ") to (", after, ")"),
                             absl::StrCat("node ", to.value())};
}

void StaleMessages::OnSent(GroupId group, const raft::Message& message) {
  const uint64_t percent = world_.rates().stale_message_percent;
  if (stopped_ || percent == 0 || !deliver_) return;
  Link& link = links_[{group, message.from, message.to}];
  Keep(link, message);
  if (IsPreVote(message)) return;
  if (std::exchange(link.term, message.term) != message.term) link.sent_in_term = 0;
  const uint64_t rarer_by = ++link.sent_in_term <= kEarlyMessages ? 1 : kLaterRarerBy;

  const std::deque<raft::Message>& back = links_[{group, message.to, message.from}].kept;
  const auto is_stale = [&](const raft::Message& kept) { return kept.term < message.term; };
  if (std::none_of(back.begin(), back.end(), is_stale)) return;
  const uint64_t key = KeyOf(group.value(), message.from.value(), message.to.value());
  Draws& draws = world_.draws();
  if (!draws.Chance("ambush.stale", key, percent * (kMillion / 100) / rarer_by)) return;
  const uint64_t all = (uint64_t{1} << back.size()) - 1;
  const uint64_t chosen = draws.Range("ambush.stale_which", key, 0, all, all);
  for (size_t i = 0; i < back.size(); ++i) {
    if ((chosen >> i & 1U) != 0 && is_stale(back[i])) DeliverSoon(group, back[i]);
  }
}

void StaleMessages::Keep(Link& link, const raft::Message& message) {
  std::erase_if(link.kept, [&](const raft::Message& kept) {
    return kept.term == message.term && kept.body.index() == message.body.index() &&
           IsPreVote(kept) == IsPreVote(message);
  });
  link.kept.push_back(message);
  if (link.kept.size() > kKeptPerLink) link.kept.pop_front();
}

// In an event of its own, because the receiver is in the middle of a step. Its next process may
// begin in an earlier term.
void StaleMessages::DeliverSoon(GroupId group, const raft::Message& message) {
  const uint64_t target = message.to.value() - 1;
  SimNode& node = *nodes_[target];
  world_.After(Duration(0), {node.id(), EventKind::kNemesis, target},
               [this, &node, group, message, incarnation = node.incarnation()] {
                 if (stopped_ || !node.running() || node.incarnation() != incarnation) return;
                 world_.CountFault(FaultClass::kStaleMessage);
                 deliver_(group, message);
               });
}

}  // namespace lockstep::sim
