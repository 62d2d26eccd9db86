#include "framework/node/safety/member_safety.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/members/agreement.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/safety/copy_report.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/safety/restart_calls.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/timeouts.h"
#include "framework/raft/configuration.h"
#include "framework/replica/held_entry.h"

namespace lockstep::replica {
namespace {

constexpr uint32_t kCensusVersion = 8;  // of the peer protocol
constexpr size_t kCensusGroupsMax = 16'384;
constexpr Duration kCensusTimeoutMax = Seconds(2);
constexpr Duration kCensusRetryPause = Milliseconds(250);

using ReportsByNode = std::map<NodeId, CopyReport>;

// Agreeing on the lowest version again changes nothing. A group with timestamps needs one for it.
bool CommitsAsLeader(Fiber& fiber, Replica& replica, MonoTime deadline) {
  if (replica.raft().role() != raft::Role::kLeader) return false;
  return replica.agreed_version() < wire::kAgreeingVersion ||
         replica.ProposeAgreement(fiber, EncodeVersion(wire::kAgreeingVersion), deadline).ok();
}

absl::StatusOr<CopyReport> ExamineCopy(Fiber& fiber, Replica& replica, bool tries_commit,
                                       MonoTime deadline) {
  if (replica.is_dormant()) return absl::NotFoundError("the group has moved");
  absl::Status read = replica.CheckReadable();
  if (read.ok()) read = replica.CatchUp(fiber, deadline);
  // A held replica still votes and stores the log.
  const bool has_caught_up = read.ok() || (IsHeldError(read) && replica.leader() != NodeId(0));
  const bool has_committed =
      tries_commit && has_caught_up && CommitsAsLeader(fiber, replica, deadline);
  const ReplicaStatus status = replica.status();
  const bool has_diverged = status.divergence && !status.divergence->is_in_majority;
  const bool is_sound = replica.CheckReadable().ok() && !status.abstains && !has_diverged;
  const bool is_current = has_caught_up && is_sound;
  return CopyReport{replica.group(),
                    is_current,
                    status.applied,
                    status.configuration,
                    has_diverged,
                    has_committed,
                    /*is_held=*/is_current && !read.ok()};
}

// `older`: connected members whose release cannot report. They count wherever they vote.
GroupCopies TallyCopies(const GroupPlan& plan, const ReportsByNode& reports,
                        const std::set<NodeId>& older) {
  GroupCopies copies{plan};
  copies.configuration.voters = plan.serving;
  raft::Index newest;
  for (const auto& [node, report] : reports) {
    if (report.is_current) copies.current.insert(node);
    if (report.is_held) copies.held.insert(node);
    if (report.has_diverged) copies.diverged.insert(node);
    copies.has_committed |= report.has_committed;
    if (report.applied <= newest) continue;
    newest = report.applied;
    copies.configuration = report.configuration;
  }
  for (const NodeId node : older) {
    if (!raft::IsVoter(copies.configuration, node)) continue;
    copies.current.insert(node);
    copies.has_committed = true;  // it may be the leader
  }
  return copies;
}

absl::StatusOr<NodeId> FindMemberByNameOrId(const MemberList& list, const std::string& text) {
  if (!text.empty() && std::ranges::count(list.members, text, &Member::name) == 1)
    return std::ranges::find(list.members, text, &Member::name)->id;
  uint64_t id = 0;
  if (absl::SimpleHexAtoi(text, &id) && list.FindAny(NodeId(id)) != nullptr) return NodeId(id);
  return absl::NotFoundError("that is not the name or id of one member: see lockstep member list");
}

// Grant refuses these removals with a more precise error.
bool IsInvalidRemoval(const Census& census, const std::set<NodeId>& nodes,
                      const MemberChange& change) {
  const auto is_unknown = [&](NodeId id) { return census.list.Find(id) == nullptr; };
  const auto goes = [&](NodeId id) { return nodes.contains(id) || is_unknown(id); };
  const std::vector<NodeId>& voters = census.groups.front().configuration.voters;
  return std::ranges::any_of(nodes, is_unknown) ||
         (!voters.empty() && std::ranges::all_of(voters, goes) &&
          std::ranges::count(change.steps, MemberStep::Kind::kPromote, &MemberStep::kind) == 0);
}

}  // namespace

void MemberSafety::Serve(Fiber& fiber) {
  first_.node_calls().Serve(fiber, kCopiesMethod,
                            std::bind_front(&MemberSafety::ReportCopies, this));
}

absl::StatusOr<std::string> MemberSafety::ReportCopies(Fiber& fiber, const std::string& request,
                                                       MonoTime deadline) {
  const auto asked = DecodeCopyReports(request);
  if (!asked || asked->size() > kCensusGroupsMax)
    return absl::InvalidArgumentError("the request is malformed");
  // A group without a quorum must not make the reply about the others late.
  const Duration quarter = (deadline - fiber.now()) / 4;
  std::vector<CopyReport> reports;
  fiber::RunInParallel(fiber, "census.group", asked->size(), [&](Fiber& own, size_t i) {
    const auto examine = [tries = (*asked)[i].has_committed, until = deadline - 2 * quarter](
                             Fiber& there, Replica& replica) {
      return ExamineCopy(there, replica, tries, until);
    };
    auto report = first_.Of((*asked)[i].group).Ask(own, deadline - quarter, examine);
    if (report.ok()) reports.push_back(*std::move(report));
  });
  return EncodeCopyReports(reports);
}

absl::StatusOr<std::vector<GroupPlan>> MemberSafety::ListGroups(Fiber& fiber, MonoTime deadline) {
  std::vector<GroupPlan> plans = {{options_.group, "the main group"}};
  const auto add = [&](GroupId id) { plans.push_back({id, absl::StrCat("group ", id.value())}); };
  for (const GroupId id : options_.more_groups) add(id);
  for (const GroupOptions& one : options_.groups) add(one.group);
  RETURN_IF_ERROR(GroupModules::OfNode(first_).manager().ListGroups(fiber, deadline, plans));
  return plans;
}

absl::StatusOr<Census> MemberSafety::TakeCensus(Fiber& fiber, Duration timeout,
                                                bool tries_commits) {
  const MonoTime deadline = fiber.now() + timeout;
  RETURN_IF_ERROR(first_.CatchUp(fiber, deadline));
  ASSIGN_OR_RETURN(const std::vector<GroupPlan> plans, ListGroups(fiber, deadline));
  ASSIGN_OR_RETURN(const auto list, first_.Members(fiber, deadline));
  std::vector<CopyReport> asked;
  asked.reserve(plans.size());
  for (const GroupPlan& plan : plans)
    asked.push_back({.group = plan.group, .has_committed = tries_commits});
  const std::string request = EncodeCopyReports(asked);
  std::map<GroupId, ReportsByNode> reports;
  std::set<NodeId> older;
  std::vector<NodeId> nodes;
  const auto ask = [&](NodeId node) {
    const uint32_t version =
        node == environment_.node ? kCensusVersion : first_.node_calls().VersionOf(node);
    if (version > 0 && version < kCensusVersion) older.insert(node);
    if (version >= kCensusVersion) nodes.push_back(node);
  };
  for (const Member& member : list->members) ask(member.id);
  for (const RemovedMember& removed : list->removed) ask(removed.member.id);
  fiber::RunInParallel(fiber, "census.member", nodes.size(), [&](Fiber& own, size_t i) {
    const auto reply = first_.node_calls().Call(own, nodes[i], kCopiesMethod, request, deadline);
    const auto decoded = DecodeCopyReports(reply.value_or(""));
    if (!decoded) return;
    for (const CopyReport& report : *decoded) reports[report.group][nodes[i]] = report;
  });
  Census census{*list, {}};
  for (const GroupPlan& plan : plans)
    census.groups.push_back(TallyCopies(plan, reports[plan.group], older));
  return census;
}

// Tries again for a moment, to get past an election or the end of a change.
Risks MemberSafety::Assess(Fiber& fiber, MonoTime deadline,
                           absl::FunctionRef<Risks(const Census&)> rule) {
  const Duration timeout = std::min(kCensusTimeoutMax, (deadline - fiber.now()) / 3);
  for (const MonoTime until = fiber.now() + timeout;; fiber.SleepFor(kCensusRetryPause)) {
    const absl::StatusOr<Census> census = TakeCensus(fiber, timeout);
    Risks risks =
        census.ok()
            ? rule(*census)
            : Risks{absl::StrCat("the copies cannot be counted: ", census.status().message())};
    if (risks.empty() || fiber.now() + kCensusRetryPause >= until) return risks;
  }
}

absl::StatusOr<Risks> MemberSafety::Check(Fiber& fiber, absl::string_view request,
                                          MonoTime deadline) {
  const bool stops = absl::ConsumePrefix(&request, "stop ");
  const bool removes = !stops && absl::ConsumePrefix(&request, "remove ");
  if (!stops && !removes && !request.empty())
    return absl::InvalidArgumentError(
        "the request must be empty, 'stop MEMBER' or 'remove MEMBER'");
  RETURN_IF_ERROR(first_.CatchUp(fiber, deadline));
  if (!stops && !removes) return Assess(fiber, deadline, MissingCopies);
  ASSIGN_OR_RETURN(const auto list, first_.Members(fiber, deadline));
  ASSIGN_OR_RETURN(const NodeId node, FindMemberByNameOrId(*list, std::string(request)));
  // A member that hangs cannot be asked, and a restart may be its cure.
  std::string obstacles;
  if (stops && (node == environment_.node || IsAnswering(fiber, first_.node_calls(), node))) {
    obstacles =
        AskToRehearse(fiber, first_.node_calls(), node, fiber.now() + (deadline - fiber.now()) / 2);
  }
  Risks risks = Assess(fiber, deadline, [&](const Census& census) {
    return stops ? RisksOfStopping(census, node)
                 : RisksOfRemoving(census, {node}, /*hands_over=*/false);
  });
  if (!obstacles.empty()) risks.insert(risks.begin(), obstacles);
  return risks;
}

absl::StatusOr<Risks> MemberSafety::CheckChange(Fiber& fiber, GroupClient& group,
                                                const MemberChange& change,
                                                const edge::Metadata& metadata, MonoTime deadline) {
  const RivalWatch* const rivals = group.local().rivals;
  const bool is_superseded = rivals != nullptr && rivals->finding().is_superseded;
  std::set<NodeId> nodes;
  for (const MemberStep& step : change.steps) {
    // A new member has no stored verdict, and would serve this side while the rival is down.
    if (step.kind == MemberStep::Kind::kAdd && is_superseded) return GivingWayError();
    if (step.kind == MemberStep::Kind::kRemove) nodes.insert(step.member.id);
  }
  MemberSafety* const safety = group.local().safety;
  if (nodes.empty() || safety == nullptr || group.group() != safety->first_.group()) return Risks();
  runtime::Trace& trace = safety->environment_.trace;
  const std::string mode(metadata.Find(kRemovalMetadata).value_or(""));
  if (mode == kForcedRemoval) {
    trace.Emit(runtime::TraceLevel::kWarning, "members.removal_forced", {});
    return Risks();
  }
  RETURN_IF_ERROR(group.CatchUp(fiber, deadline));
  Risks risks = safety->Assess(fiber, deadline, [&](const Census& census) {
    return IsInvalidRemoval(census, nodes, change)
               ? Risks()
               : RisksOfRemoving(census, nodes, mode == kHandOverRemoval);
  });
  if (!risks.empty())
    trace.Emit(runtime::TraceLevel::kWarning, "members.removal_refused",
               {{"reason", Summarize(risks)}});
  return risks;
}

absl::Status MemberSafety::CheckHasCopies(Fiber& fiber) {
  if (!probing_.Acquire(fiber, fiber.now() + kCensusTimeoutMax))
    return absl::UnavailableError("the copies are being counted");
  const absl::Cleanup end = [this] { probing_.Release(); };
  if (has_copies_) return absl::OkStatus();
  ASSIGN_OR_RETURN(const ReplicaStatus status, first_.Status(fiber, fiber.now() + kLocalTimeout));
  if (!raft::IsVoter(status.configuration, environment_.node)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Census census, TakeCensus(fiber, kCensusTimeoutMax));
  const bool is_new = first_.local().shard->own_start().number == 1;
  const Risks awaited = AwaitedCopies(census, environment_.node, is_new);
  has_copies_ = awaited.empty();
  return has_copies_ ? absl::OkStatus() : absl::UnavailableError(Summarize(awaited));
}

}  // namespace lockstep::replica
