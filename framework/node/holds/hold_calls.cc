#include "framework/node/holds/hold_calls.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/members/member_codec.h"
#include "framework/node/peers/node_methods.h"
#include "framework/replica/entry_hold.h"

namespace lockstep::replica {
namespace {

constexpr char kViewVerb = 'v';
constexpr char kDecideVerb = 'd';
constexpr char kRetryVerb = 'r';

constexpr Duration kHoldSurveyTimeout = Seconds(1);
constexpr Duration kHoldLeaderPause = Milliseconds(100);
// So that the caller hears the reason.
constexpr Duration kHoldReplyMargin = Milliseconds(50);

absl::StatusOr<std::string> AnswerHoldCall(Fiber& fiber, Replica& replica, char verb,
                                           const EntryToken& entry, const std::string& argument,
                                           MonoTime deadline) {
  EntryHold& hold = EntryHold::Of(replica);
  if (verb == kViewVerb) return EncodeEntryView(hold.ViewOf(entry));
  if (verb == kRetryVerb) {
    RETURN_IF_ERROR(hold.Retry(fiber, entry, deadline));
    return "";
  }
  const std::optional<EntryDecision> decision = DecodeEntryDecision(argument);
  if (verb != kDecideVerb || !decision)
    return absl::InvalidArgumentError("the request is malformed");
  ASSIGN_OR_RETURN(const raft::Index at, hold.Decide(fiber, *decision, deadline));
  return base::BigEndian64(at.value());
}

}  // namespace

void ServeHoldCalls(Fiber& fiber, GroupClient& first) {
  const auto serve = [&first](Fiber& own, const std::string& request,
                              MonoTime deadline) -> absl::StatusOr<std::string> {
    MemberReader in(request);
    const auto verb = static_cast<char>(in.U8());
    const std::optional<EntryToken> entry = EntryToken::Parse(in.String());
    const std::string argument = in.String();
    if (!in.done() || !entry) return absl::InvalidArgumentError("the request is malformed");
    return first.Of(entry->group).Ask(own, deadline, [=](Fiber& there, Replica& replica) {
      return AnswerHoldCall(there, replica, verb, *entry, argument, deadline - kHoldReplyMargin);
    });
  };
  first.node_calls().Serve(fiber, kHoldMethod, serve);
}

absl::StatusOr<std::string> HoldCalls::Call(Fiber& fiber, NodeId node, char verb,
                                            const std::string& argument, MonoTime deadline) {
  MemberWriter request;
  request.U8(static_cast<uint8_t>(verb));
  request.String(entry_.ToString());
  request.String(argument);
  return first_.node_calls().Call(fiber, node, kHoldMethod, request.Take(), deadline);
}

absl::StatusOr<EntryViews> HoldCalls::Survey(Fiber& fiber, MonoTime deadline) {
  deadline = std::min(deadline, fiber.now() + kHoldSurveyTimeout);
  ASSIGN_OR_RETURN(members_, first_.Members(fiber, deadline));
  std::vector<NodeId> nodes;
  for (const Member& member : members_->members) nodes.push_back(member.id);
  // A removed member may still have replicas to hand over.
  for (const RemovedMember& removed : members_->removed) nodes.push_back(removed.member.id);
  EntryViews views;
  fiber::RunInParallel(fiber, "holds.survey", nodes.size(), [&](Fiber& own, size_t i) {
    auto view = DecodeEntryView(Call(own, nodes[i], kViewVerb, "", deadline).value_or(""));
    if (view) views[nodes[i]] = *std::move(view);
  });
  return views;
}

absl::StatusOr<raft::Index> HoldCalls::Decide(Fiber& fiber, EntryDecision decision,
                                              MonoTime deadline) {
  decision.index = entry_.index;
  decision.checksum = entry_.checksum;
  for (; fiber.now() < deadline; fiber.SleepFor(kHoldLeaderPause)) {
    ASSIGN_OR_RETURN(const EntryViews views, Survey(fiber, deadline));
    for (const auto& [node, view] : views) {
      if (view.leader != node) continue;
      const auto reply = Call(fiber, node, kDecideVerb, EncodeEntryDecision(decision), deadline);
      if (reply.ok()) return raft::Index(base::ReadBigEndian(reply->substr(0, sizeof(uint64_t))));
      if (!absl::IsUnavailable(reply.status())) return reply.status();
    }
  }
  return absl::UnavailableError(absl::StrCat(
      "group ", entry_.group.value(),
      " has no leader: start a majority of its members, and try again. If they run and elect "
      "none within a minute, restart all with --skip-entry ",
      entry_.ToString()));
}

absl::Status HoldCalls::Retry(Fiber& fiber, NodeId node, MonoTime deadline) {
  return Call(fiber, node, kRetryVerb, "", deadline).status();
}

std::string HoldCalls::NameOf(NodeId node) const {
  const Member* const member = members_ != nullptr ? members_->FindAny(node) : nullptr;
  if (member != nullptr && !member->name.empty()) return member->name;
  return absl::StrCat("member ", absl::Hex(node.value()));
}

}  // namespace lockstep::replica
