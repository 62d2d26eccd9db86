#include "framework/replica/reconfiguration.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "framework/members/envelope.h"
#include "framework/members/member_change.h"
#include "framework/raft/configuration.h"
#include "framework/replica/mutants.h"

namespace lockstep::replica {
namespace {

LogGap GapOf(const raft::PeerStatus& peer, const raft::Raft& leader) {
  return {leader.last_index() - std::min(peer.match, leader.last_index()),
          leader.log_bytes_behind(peer.match)};
}

bool IsCaughtUp(const raft::PeerStatus& peer, const raft::Raft& leader,
                const raft::Options& limits) {
  return peer.match >= leader.snapshot().index &&
         HasCaughtUp(peer, GapOf(peer, leader), leader.last_index(), limits);
}

bool IsToBePromoted(NodeId member, std::string_view change) {
  const std::optional<MemberChange> wanted = DecodeMemberChange(change);
  return wanted && std::any_of(wanted->steps.begin(), wanted->steps.end(), [&](const auto& step) {
           return step.kind == MemberStep::Kind::kPromote && step.member.id == member;
         });
}

bool IsReady(ReplicaId replica, const raft::Raft& leader, const raft::Options& limits) {
  for (const raft::PeerStatus& peer : leader.Peers()) {
    if (peer.id == replica) return IsCaughtUp(peer, leader, limits);
  }
  return false;
}

bool HasUnappliedChange(const raft::Raft& raft) {
  for (raft::Index index = std::max(raft.applied() + 1, raft.first_index());
       index <= raft.last_index(); ++index) {
    if (raft.EntryAt(index).kind == raft::EntryKind::kConfiguration) return true;
  }
  return false;
}

}  // namespace

void Reconfiguration::KeepAsLearners(const raft::Configuration& current,
                                     raft::Configuration& wanted) const {
  for (const NodeId node : raft::Members(current)) {
    const bool stays = raft::IsVoter(wanted, node) || raft::IsLearner(wanted, node);
    if (stays || released_.contains(node)) continue;
    // IsLearner searches a sorted list.
    wanted.learners.insert(std::ranges::lower_bound(wanted.learners, node), node);
  }
}

// All new voters come in one joint change, so the group never has fewer copies than before or
// after.
raft::Configuration Reconfiguration::TowardsPlacement(const raft::Configuration& current,
                                                      const raft::Raft& raft) const {
  const auto votes = [&](NodeId node) { return raft::IsVoter(current, node); };
  const auto can_vote = [&](NodeId node) {
    if (votes(node)) return true;
    const Member* const member = wanted_->Find(node);
    return member != nullptr && member->has_started() &&
           std::ranges::any_of(raft.Peers(), [&](const raft::PeerStatus& peer) {
             return peer.id == ids_.ReplicaAt(node) && !peer.lags &&
                    IsCaughtUp(peer, raft, limits_);
           });
  };
  const bool switches = std::ranges::all_of(placement_.voters, can_vote);
  std::set<NodeId> voters;
  if (switches) voters.insert(placement_.voters.begin(), placement_.voters.end());
  // The leader can only transfer leadership to a voter.
  if (!switches || std::ranges::none_of(placement_.voters, votes)) {
    voters.insert(current.voters.begin(), current.voters.end());
  }
  std::set<NodeId> learners;
  for (const NodeId node : raft::Members(current)) {
    if (placement_.Includes(node)) learners.insert(node);
  }
  for (const NodeId node : placement_.voters) {
    if (wanted_->Find(node) != nullptr) learners.insert(node);
  }
  raft::Configuration wanted;
  wanted.voters.assign(voters.begin(), voters.end());
  std::ranges::set_difference(learners, voters, std::back_inserter(wanted.learners));
  return wanted;
}

bool Reconfiguration::IsDone(const raft::Raft& raft) const {
  if (wanted_ == nullptr || raft.role() != raft::Role::kLeader ||
      raft.applied() < raft.snapshot().index)
    return false;
  if (HasUnappliedChange(raft)) return false;
  const raft::Configuration current = ids_.NodesOf(raft.configuration());
  if (placement_.voters.empty()) return IsFinal(*wanted_, current);
  return !current.joint() && current.voters == placement_.voters;
}

Reconfiguration::Step Reconfiguration::Next(const raft::Raft& raft) {
  if (is_settled_ || wanted_ == nullptr || raft.role() != raft::Role::kLeader) return {};
  const raft::Configuration current = ids_.NodesOf(raft.configuration());
  // A leader without a state hands over by itself, and tries each voter in turn.
  if (current.joint() || raft.state_lost()) return {};
  const auto is_ready = [&](const Member& member) {
    return IsReady(ids_.ReplicaAt(member.id), raft, limits_);
  };
  const bool is_placed = !placement_.voters.empty();
  raft::Configuration wanted =
      is_placed ? TowardsPlacement(current, raft) : Wanted(*wanted_, current, is_ready);
  if (keeps_removed_ && !wanted_->founders.empty()) KeepAsLearners(current, wanted);
  if (wanted == current) {
    is_settled_ = is_placed ? current.voters == placement_.voters : IsFinal(*wanted_, current);
    return {};
  }
  if (!std::binary_search(wanted.voters.begin(), wanted.voters.end(), self_)) {
    // No heir campaigns before it has applied that change. It may need this leader's claim to get
    // there (build_check.h), and a leader that hands over appends nothing.
    if (HasUnappliedChange(raft)) return {};
    // Whoever leads next removes this node: nobody waits for an election timeout.
    return {std::nullopt, BestHeir(raft, ids_.ReplicasAt(wanted))};
  }
  if (mutant::Enabled(mutant::kM476NodesProposedAsReplicas)) return {wanted, NodeId(0)};
  return {ids_.ReplicasAt(std::move(wanted)), NodeId(0)};
}

NodeId BestHeir(const raft::Raft& raft, const raft::Configuration& wanted) {
  raft::PeerStatus best;
  for (const raft::PeerStatus& peer : raft.Peers()) {
    const bool stays = std::binary_search(wanted.voters.begin(), wanted.voters.end(), peer.id);
    if (!stays || !peer.recently_active || !raft::IsVoter(raft.configuration(), peer.id)) continue;
    const bool is_fitter = peer.lags == best.lags ? peer.match > best.match : best.lags;
    if (best.id == NodeId(0) || is_fitter) best = peer;
  }
  return best.id;
}

raft::Payload WithWhatIsSeen(const raft::Payload& payload, const raft::Raft& raft, NodeId self,
                             const raft::Options& limits, GroupId group, runtime::Trace& trace) {
  if (payload->empty() || (*payload)[0] != static_cast<char>(EnvelopeKind::kMembers)) {
    return payload;
  }
  std::optional<Envelope> envelope = DecodeEnvelope(*payload);
  if (!envelope) return payload;
  std::vector<MemberSight> sights = {{self, true, true}};
  for (const raft::PeerStatus& peer : raft.Peers()) {
    const bool is_caught_up = IsCaughtUp(peer, raft, limits);
    sights.push_back({peer.id, peer.recently_active, is_caught_up});
    if (is_caught_up || !IsToBePromoted(peer.id, envelope->command)) continue;
    const LogGap gap = GapOf(peer, raft);
    trace.Emit(runtime::TraceLevel::kWarning, "members.not_caught_up",
               {{"group", group.value()},
                {"member", peer.id.value()},
                {"is_active", int{peer.recently_active}},
                {"has_index", peer.match.value()},
                {"missing_entries", gap.entries},
                {"missing_bytes", gap.bytes}});
  }
  const std::optional<std::string> seen = WithSights(envelope->command, sights);
  if (!seen) return payload;  // is refused when it is applied
  envelope->command = *seen;
  return std::make_shared<const std::string>(EncodeEnvelope(*envelope));
}

}  // namespace lockstep::replica
