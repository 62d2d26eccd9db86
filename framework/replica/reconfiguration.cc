#include "framework/replica/reconfiguration.h"

#include <algorithm>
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

Reconfiguration::Step Reconfiguration::Next(const raft::Raft& raft) {
  if (is_settled_ || wanted_ == nullptr || raft.role() != raft::Role::kLeader) return {};
  const raft::Configuration current = ids_.NodesOf(raft.configuration());
  if (current.joint()) return {};
  raft::Configuration wanted = Wanted(*wanted_, current, [&](const Member& member) {
    return IsReady(ids_.ReplicaAt(member.id), raft, limits_);
  });
  if (keeps_removed_ && !wanted_->founders.empty()) KeepAsLearners(current, wanted);
  if (wanted == current) {
    is_settled_ = IsFinal(*wanted_, current);
    return {};
  }
  if (!std::binary_search(wanted.voters.begin(), wanted.voters.end(), self_)) {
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
