#include "framework/service/upgrade/upgrade_members.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/fiber/parallel.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/peers/node_methods.h"
#include "framework/raft/configuration.h"
#include "framework/replica/crashed_queries.h"
#include "framework/replica/same_program.h"
#include "framework/service/leader_types.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kUpgradePollTimeout = Seconds(2);
constexpr Duration kLongestWriteHold = Seconds(3600);
constexpr Duration kOpeningLookPause = Milliseconds(50);
constexpr Duration kHolderLookPause = Milliseconds(500);
constexpr char kCrashedTrialError[] = "has crashed in a trial of the migration of ";
constexpr char kRunsAttempt[] = "has begun it";

// The answer is the version of the member's program.
struct UpgradePoll final {
  std::optional<int64_t> hold_ns{};
  // These two are the coordinator's.
  ProgramTypes program{};
  uint64_t build = 0;
  bool asks_for_attempt = false;
  bool confirms_hold = false;
  uint64_t coordinator = 0;
};

absl::Status CheckSpeaks(uint32_t protocol, uint32_t needed) {
  if (protocol >= needed) return absl::OkStatus();
  if (needed < kUpgradePauseVersion) {
    return absl::FailedPreconditionError(absl::StrCat("speaks protocol version ", protocol,
                                                      ", not ", needed,
                                                      ": upgrade it first, or remove it"));
  }
  return absl::FailedPreconditionError(
      absl::StrCat("speaks protocol version ", protocol, ", and an all-or-nothing upgrade needs ",
                   kUpgradePauseVersion,
                   ": build its program with Lockstep 0.6.0 or later and start it without "
                   "--max-protocol-version, or remove it"));
}

const auto& ReplayOptionsOf(ServiceGroups& groups) {
  return replica::GroupModules::OfNode(groups.main().client()).node().replay;
}

absl::Status CheckSameProgram(ServiceGroups& groups, const UpgradePoll& poll) {
  // The coordinator has better advice for that.
  if (poll.program.version != groups.handlers().version()) return absl::OkStatus();
  const std::string difference = replica::DescribeOtherProgram(
      FindConflictWith(groups.handlers(), poll.program), ReplayOptionsOf(groups), poll.build);
  return difference.empty() ? absl::OkStatus() : absl::AbortedError("and the leader " + difference);
}

absl::Status OfMember(NodeId node, const absl::Status& status) {
  if (status.ok()) return status;
  return absl::FailedPreconditionError(
      absl::StrCat("member ", absl::Hex(node.value()), " ", status.message()));
}

}  // namespace

bool IsCrashedTrial(const absl::Status& status) {
  return absl::StrContains(status.message(), kCrashedTrialError);
}

// Without this, the operator's command would go on to each new leader, and crash that too.
absl::Status UpgradeMembers::CheckOwnTrials(Fiber& fiber, MonoTime deadline) {
  // A member that has just started does not know its slots yet, nor has it opened them.
  if (groups_.slots() > 0) groups_.ReadMap(fiber, /*is_linearizable=*/true, deadline).IgnoreError();
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
    for (; groups_.IsHere(slot) && fiber.now() < deadline; fiber.SleepFor(kOpeningLookPause)) {
      const auto answer = groups_.local(slot).QueryStale(fiber, kTrialQuery, "", deadline);
      if (answer.ok()) break;
      if (!replica::IsCrashedQuery(answer.status())) continue;
      return absl::AbortedError(
          absl::StrCat(kCrashedTrialError, GroupName(slot),
                       ". Deploy a corrected program, or correct the rows and try again in a "
                       "minute. If it was only killed during the trial, just try again then"));
    }
  }
  return absl::OkStatus();
}

void UpgradeMembers::SetHold(MonoTime until) {
  held_until_ = until;
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) groups_.local(slot).HoldWrites(until);
  hold_begun_.WakeAll();
}

// A hold lasts several trials, which may be minutes. Its coordinator cannot renew a shorter one,
// because a trial need not suspend. So a silent coordinator keeps it while it stays connected.
void UpgradeMembers::EndOrphanedHolds(Fiber& fiber) {
  for (;; fiber.SleepFor(kHolderLookPause)) {
    while (held_until_ <= fiber.now() || holder_ == groups_.environment().node)
      hold_begun_.Wait(fiber);
    const MonoTime asked_for = held_until_;
    const bool is_over =
        Ask(fiber, holder_, {.asks_for_attempt = true}, fiber.now() + kUpgradePollTimeout).ok();
    const bool is_gone = groups_.main().client().node_calls().VersionOf(holder_) == 0;
    if (held_until_ != asked_for || !(is_over || is_gone)) continue;
    marks::Reach({"service.orphaned_hold_ended"});
    SetHold(fiber.now());
  }
}

void UpgradeMembers::Serve(Fiber& fiber) {
  const auto serve = [this](Fiber& own, const std::string& request,
                            MonoTime deadline) -> absl::StatusOr<std::string> {
    const UpgradePoll poll = Codec<UpgradePoll>::Decode(request).value_or(UpgradePoll());
    if (poll.asks_for_attempt) {
      if (is_upgrading_()) return absl::AbortedError(kRunsAttempt);
    } else if (poll.confirms_hold) {
      if (held_until_ <= own.now())
        return absl::AbortedError("has restarted or was cut off during the last trial: try again");
    } else if (const auto hold_ns = poll.hold_ns) {
      holder_ = NodeId(poll.coordinator);
      SetHold(own.now() + std::clamp(Duration(*hold_ns), {}, kLongestWriteHold));
      for (uint32_t slot = 0; *hold_ns > 0 && slot <= groups_.slots(); ++slot) {
        if (groups_.local(slot).AwaitHeld(own, deadline - kUpgradePollTimeout / 2)) continue;
        return absl::AbortedError("has commands for " + GroupName(slot) +
                                  " that do not end; see `lockstep doctor`, and try again");
      }
    } else {
      RETURN_IF_ERROR(CheckSameProgram(groups_, poll));
      RETURN_IF_ERROR(CheckOwnTrials(own, deadline - kUpgradePollTimeout / 2));
    }
    return Encoded(groups_.handlers().version());
  };
  fiber::Scope watch(fiber.scheduler());
  watch.Spawn("service.upgrade_hold", [this](Fiber& own) { EndOrphanedHolds(own); });
  groups_.main().client().node_calls().Serve(fiber, replica::kUpgradeMethod, serve);
}

bool UpgradeMembers::HasOlderProtocol(Fiber& fiber) {
  replica::GroupClient& main = groups_.main().client();
  if (replica::GroupModules::OfNode(main).node().protocol_version_max < kUpgradePauseVersion)
    return true;
  const auto list = main.Members(fiber, fiber.now() + kUpgradePollTimeout);
  return list.ok() && std::ranges::any_of((*list)->members, [&](const replica::Member& member) {
           const uint32_t speaks = main.node_calls().VersionOf(member.id);
           return speaks > 0 && speaks < kUpgradePauseVersion;
         });
}

absl::Status UpgradeMembers::AskAll(Fiber& fiber, const Question& question) {
  const MonoTime deadline = fiber.now() + kUpgradePollTimeout;
  replica::GroupClient& main = groups_.main().client();
  // First, because this member's limit would look like that of its peers.
  const uint32_t own_limit = replica::GroupModules::OfNode(main).node().protocol_version_max;
  RETURN_IF_ERROR(OfMember(groups_.environment().node, CheckSpeaks(own_limit, question.protocol)));
  ASSIGN_OR_RETURN(const auto list, main.Members(fiber, deadline));
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, main.Status(fiber, deadline));
  // A removed member stays in the configuration while it has slots.
  std::vector<NodeId> nodes = raft::Members(status.configuration);
  for (const replica::Member& member : list->members) {
    if (std::ranges::count(nodes, member.id) == 0) nodes.push_back(member.id);
  }
  std::vector<absl::Status> answers(nodes.size());
  fiber::RunInParallel(fiber, "service.call", nodes.size(), [&](Fiber& own, size_t i) {
    answers[i] = Ask(own, nodes[i], question, deadline);
  });
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (answers[i].message() == kRunsAttempt)
      return absl::UnavailableError(
          absl::StrCat(kUpgradeIsRunning, OfMember(nodes[i], answers[i]).message()));
  }
  for (size_t i = 0; i < nodes.size(); ++i) RETURN_IF_ERROR(OfMember(nodes[i], answers[i]));
  return absl::OkStatus();
}

absl::Status UpgradeMembers::Ask(Fiber& fiber, NodeId node, const Question& question,
                                 MonoTime deadline) {
  replica::NodeCalls& calls = groups_.main().client().node_calls();
  const bool is_self = node == groups_.environment().node;
  const uint32_t speaks = is_self ? kUpgradePauseVersion : calls.VersionOf(node);
  if (speaks == 0)
    return absl::UnavailableError("is not connected, and may be too old: start it, or remove it");
  RETURN_IF_ERROR(CheckSpeaks(speaks, question.protocol));
  UpgradePoll poll{.asks_for_attempt = question.asks_for_attempt,
                   .confirms_hold = question.confirms_hold,
                   .coordinator = groups_.environment().node.value()};
  if (question.asks_for_attempt) {
    if (is_self || speaks < wire::kNodeCallsVersion) return absl::OkStatus();
  } else if (question.hold) {
    poll.hold_ns = question.hold->count();
  } else if (!question.confirms_hold) {
    poll.program = ProgramTypes::Of(groups_.handlers());
    poll.build = ReplayOptionsOf(groups_).build;
  }
  const auto reply = calls.Call(fiber, node, replica::kUpgradeMethod, Encoded(poll), deadline);
  if (absl::IsAborted(reply.status())) return reply.status();
  // Release 0.5.0 says this of a method that it lacks.
  const bool lacks_method = reply.status().message() == "the node is starting or stopping";
  if (question.asks_for_attempt && (reply.ok() || lacks_method)) return absl::OkStatus();
  if (question.asks_for_attempt)
    return absl::UnavailableError(
        "does not answer, which a slow migration can cause: try again, or remove it if it is lost");
  if (lacks_method && speaks < kUpgradePauseVersion)
    return absl::UnavailableError(
        "runs a build of an earlier release, or is starting: upgrade it first, or remove it");
  const uint32_t version = Codec<uint32_t>::Decode(reply.value_or("")).value_or(0);
  if (version == groups_.handlers().version()) return absl::OkStatus();
  if (version == 0)
    return absl::UnavailableError(
        "did not report its state machine version: try again, or remove it");
  return absl::FailedPreconditionError(absl::StrCat(
      "supports state machine version ", version, ", not ", groups_.handlers().version(),
      version < groups_.handlers().version() ? ": upgrade it first, or remove it"
                                             : ": upgrade the other members first"));
}

}  // namespace lockstep::service
