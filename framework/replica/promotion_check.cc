#include "framework/replica/promotion_check.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/members/envelope.h"
#include "framework/members/member_change.h"
#include "framework/raft/configuration.h"

namespace lockstep::replica {

bool HoldBackUnverified(const Replica& leader, const Reconfiguration& plan, DivergenceCheck& check,
                        Reconfiguration::Step& next) {
  if (!next.propose && next.hand_over_to == NodeId(0)) return false;
  const raft::Configuration current = leader.ids().NodesOf(leader.raft().configuration());
  MemberList list = *plan.wanted();
  const bool is_placed = !plan.placement().voters.empty();
  bool holds_back = false;
  for (Member& member : list.members) {
    if (!raft::IsLearner(current, member.id)) continue;
    const bool is_candidate = next.propose
                                  ? raft::IsVoter(*next.propose, leader.ids().ReplicaAt(member.id))
                                  : member.has_started() && (is_placed || !member.is_learner);
    if (!is_candidate || check.ExamineLearner(member.id)) continue;
    // A plan waits for a member that has not started.
    member.directories = {0};
    holds_back = true;
  }
  if (!holds_back) return false;
  Reconfiguration cautious = plan;
  cautious.SetWanted(std::make_shared<const MemberList>(std::move(list)));
  next = cautious.Next(leader.raft());
  return true;
}

raft::Payload WithoutDivergedPromotion(const raft::Payload& payload, const DivergenceCheck& check) {
  std::optional<Envelope> envelope = DecodeEnvelope(*payload);
  if (!envelope) return payload;
  std::optional<MemberChange> change = DecodeMemberChange(envelope->command);
  const auto promotes_diverged = [&](const MemberStep& step) {
    return step.kind == MemberStep::Kind::kPromote && check.Differs(step.member.id);
  };
  if (!change || std::ranges::none_of(change->steps, promotes_diverged)) return payload;
  const std::string command = EncodeMemberChange(*change);  // without sights
  envelope->command = command;
  return std::make_shared<const std::string>(EncodeEnvelope(*envelope));
}

}  // namespace lockstep::replica
