// A replica raises its group's state machine version, and refuses commands that come too early.
#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/raft/configuration.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {
namespace {

constexpr Duration kVersionPollTimeout = Seconds(2);
constexpr Duration kVersionPollPause = Milliseconds(200);

}  // namespace

// The applier would refuse the command, too. But an older program might give it some meaning.
absl::Status Replica::CheckVersionOf(Fiber& fiber, std::string_view command, MonoTime deadline) {
  uint32_t needed = 0;
  if (const auto thrown = ExceptionOf([&] { needed = machine_->MachineVersionNeeded(command); })) {
    return absl::InvalidArgumentError("MachineVersionNeeded threw " + *thrown);
  }
  if (needed <= applier_->machine_version()) return absl::OkStatus();
  if (needed > machine_->HighestMachineVersion()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the command is unknown in state machine version ",
                     machine_->HighestMachineVersion(), ", the highest of this member's program"));
  }
  if (applier_->sessions().size() == 0 &&
      options_.initial_machine_version > machine::kFirstMachineVersion) {
    // The first proposal sets a new group's version. This one has no other effect.
    RETURN_IF_ERROR(ChangeMembers(fiber, {}, deadline).status());
  } else {
    RETURN_IF_ERROR(CatchUp(fiber, deadline));
  }
  if (needed <= applier_->machine_version()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the command needs state machine version ", needed, ", and the cluster is at version ",
      applier_->machine_version(), "; upgrade all members and run `lockstep upgrade finish`"));
}

void Replica::ReceiveVersionPoll(NodeId from, const wire::VersionPoll& poll) {
  if (poll.highest == 0) {
    const uint32_t highest = machine_->HighestMachineVersion();
    return peers_.SendFrame(from, wire::VersionPoll{group(), poll.id, highest});
  }
  const auto open = polls_.open.find(poll.id);
  if (open == polls_.open.end() || !open->second.contains(from)) return;
  open->second[from] = poll.highest;
  polls_.answered.WakeAll();
}

std::map<NodeId, uint32_t> Replica::PollMachineVersions(Fiber& fiber, MonoTime deadline) {
  // An answer to this node's previous process must not count: the peer may be downgraded by now.
  const uint64_t poll = options_.raft.random_seed + ++polls_.count;
  std::map<NodeId, uint32_t>& versions = polls_.open[poll];
  const absl::Cleanup close = [this, poll] { polls_.open.erase(poll); };
  for (const NodeId node : raft::Members(ids().NodesOf(raft_->configuration()))) versions[node] = 0;
  for (const Member& member : members()->members) versions[member.id] = 0;
  versions[environment_.node] = machine_->HighestMachineVersion();
  deadline = std::min(deadline, fiber.now() + kVersionPollTimeout);
  while (fiber.now() < deadline) {
    bool has_asked = false;
    for (const auto& [node, version] : versions) {
      if (version > 0 || peers_.VersionOf(node) < wire::kStateReportsVersion) continue;
      peers_.SendFrame(node, wire::VersionPoll{group(), poll, 0});
      has_asked = true;
    }
    if (!has_asked) break;
    polls_.answered.Wait(fiber, std::min(deadline, fiber.now() + kVersionPollPause));
  }
  return versions;
}

absl::Status Replica::FinishUpgrade(Fiber& fiber, MonoTime deadline) {
  if (options_.protocol_version_max < wire::kStateReportsVersion) {
    return TooOldFor(wire::kStateReportsVersion, options_.protocol_version_max);
  }
  const std::map<NodeId, uint32_t> versions = PollMachineVersions(fiber, deadline);
  uint32_t highest = 0;
  for (const auto& [node, version] : versions) highest = std::max(highest, version);
  if (highest <= applier_->machine_version()) {
    return EnsureAgreed(fiber, wire::kStateReportsVersion, deadline);
  }
  RETURN_IF_ERROR(AllSpeak(wire::kStateReportsVersion));
  for (const auto& [node, version] : versions) {
    if (version == highest) continue;
    const std::string problem =
        version == 0 ? " did not report its state machine version: try again, or remove it"
                     : absl::StrCat(" supports state machine version ", version, ", not ", highest,
                                    ": upgrade it first, or remove it");
    return absl::FailedPreconditionError(absl::StrCat("member ", absl::Hex(node.value()), problem));
  }
  // After a failed trial the log has no entry that the previous program could not replay.
  RETURN_IF_ERROR(machine_->TryMigration(fiber, *Snapshot(), environment_.clock.Wall(),
                                         fiber.now() + (deadline - fiber.now()) / 2));
  // This shuts out the programs that would ignore the next entry.
  RETURN_IF_ERROR(EnsureAgreed(fiber, wire::kStateReportsVersion, deadline));
  RETURN_IF_ERROR(ProposeAgreement(fiber, EncodeMachineVersion(highest), deadline));
  if (applier_->machine_version() >= highest) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the migration failed, and the cluster stays at version ", applier_->machine_version(),
      "; the leader's log has the cause. Correct the program and try again"));
}

}  // namespace lockstep::replica
