#include "framework/replica/version_agreement.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/limits.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/raft/configuration.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/founding.h"
#include "framework/replica/same_program.h"

namespace lockstep::replica {
namespace {

constexpr uint32_t kShortcutsVersion = 8;  // of the peer protocol
constexpr Duration kVersionPollTimeout = Seconds(2);
constexpr Duration kVersionPollPause = Milliseconds(200);

// Only the service's coordinator may raise the main group of slots, and a slot may only follow it.
absl::Status CheckMayRaiseAlone(Replica& replica, const ReplicaOptions& options, uint32_t version) {
  const auto* const program = dynamic_cast<const machine::ChangingProgram*>(&replica.machine());
  if (program == nullptr || !program->HasSlots()) return absl::OkStatus();
  const bool is_main = options.founding == nullptr || !options.founding->cluster_versions;
  if (!is_main && (!options.is_hosted || version <= options.founding->cluster_versions().machine))
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("this call would raise only ", program->DescribeGroup(), " to version ", version,
                   ", and could leave a slot behind: run `lockstep upgrade finish`, or call "
                   "GroupClient::AgreeOn on shard 0"));
}

}  // namespace

absl::Status VersionAgreement::AllSpeak(uint32_t version) const {
  const auto check = [&](NodeId member) -> absl::Status {
    if (member == environment_.node) return absl::OkStatus();
    const uint32_t speaks = peers_.VersionOf(member);
    if ((speaks == 0 ? options_.assumed_protocol_version : speaks) >= version)
      return absl::OkStatus();
    const std::string who = absl::StrCat("member ", absl::Hex(member.value()));
    return absl::FailedPreconditionError(
        speaks == 0
            ? absl::StrCat(who, " is not connected, and may be too old: start it, or remove it")
            : absl::StrCat(who, " speaks protocol version ", speaks, ", not ", version,
                           ": upgrade it first, or remove it"));
  };
  for (const ReplicaId member : raft::Members(replica_.raft().configuration())) {
    RETURN_IF_ERROR(check(replica_.ids().NodeOf(member)));
  }
  // Who was added and is in no configuration yet.
  for (const Member& member : replica_.members()->members) RETURN_IF_ERROR(check(member.id));
  return absl::OkStatus();
}

bool VersionAgreement::AreAllConnected() const {
  return std::ranges::all_of(replica_.members()->members, [this](const Member& member) {
    return member.id == environment_.node || peers_.VersionOf(member.id) > 0;
  });
}

uint32_t VersionAgreement::CommonProtocolVersion() const {
  uint32_t common = options_.protocol_version_max;
  for (const Member& member : replica_.members()->members) {
    if (const uint32_t speaks = peers_.VersionOf(member.id); speaks > 0)
      common = std::min(common, speaks);
  }
  return common;
}

uint32_t VersionAgreement::CommonMachineVersion(Fiber& fiber, MonoTime deadline) {
  uint32_t common = replica_.machine().HighestMachineVersion();
  for (const auto& [node, answer] : Poll(fiber, {}, deadline)) {
    if (answer.highest > 0) common = std::min(common, answer.highest);
  }
  return common;
}

// A hosted group agrees on no version until it gets a command. The shortcuts store
// nothing and are safe beside an older member, so there it is enough that all voters speak the
// version.
bool VersionAgreement::AllowsShortcuts() {
  if (allows_shortcuts_ || options_.protocol_version_max < kShortcutsVersion)
    return allows_shortcuts_;
  const auto is_new = [this](ReplicaId voter) {
    const NodeId node = replica_.ids().NodeOf(voter);
    return node == environment_.node || peers_.VersionOf(node) >= kShortcutsVersion;
  };
  const std::vector<ReplicaId>& voters = replica_.raft().configuration().voters;
  allows_shortcuts_ =
      replica_.agreed_version() >= kShortcutsVersion ||
      (options_.is_hosted && !voters.empty() && std::ranges::all_of(voters, is_new));
  return allows_shortcuts_;
}

bool VersionAgreement::MayPropose(const raft::Payload& payload) const {
  // An agreement is the only kind that may come before it is agreed on.
  if (const std::optional<uint32_t> proposed = VersionProposed(payload)) {
    return *proposed <= replica_.agreed_version() || AllSpeak(*proposed).ok();
  }
  return VersionNeeded(payload) <= replica_.agreed_version();
}

// Whoever lets in requests that older programs cannot read has decided that nobody is taken back to
// one. So the first of them has the members agree.
absl::Status VersionAgreement::AgreeOnSize(Fiber& fiber, size_t bytes, MonoTime deadline) {
  if (bytes > limits::kEntryBytesMax - kEnvelopeHeaderBytes) {
    return absl::InvalidArgumentError(absl::StrCat("a command of ", bytes, " bytes is too large: ",
                                                   limits::kRequestBytesCeiling, " is the most"));
  }
  if (bytes + kEnvelopeHeaderBytes <= limits::kEntryBytesForAll) return absl::OkStatus();
  absl::Status agreed = EnsureAgreed(fiber, wire::kLargeEntriesVersion, deadline);
  if (!absl::IsFailedPrecondition(agreed)) return agreed;
  return absl::InvalidArgumentError(absl::StrCat("a request of more than ",
                                                 limits::kEntryBytesForAll,
                                                 " bytes needs newer members: ", agreed.message()));
}

absl::Status VersionAgreement::EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline) {
  if (replica_.agreed_version() >= version) return absl::OkStatus();
  if (options_.protocol_version_max < version) {
    return TooOldFor(version, options_.protocol_version_max);
  }
  RETURN_IF_ERROR(replica_.AwaitFounding(fiber, deadline));
  if (replica_.agreed_version() >= version) return absl::OkStatus();
  RETURN_IF_ERROR(AllSpeak(version));
  return replica_.ProposeAgreement(fiber, EncodeVersion(version), deadline);
}

absl::Status VersionAgreement::AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline) {
  if (version < wire::kAgreeingVersion || version > options_.protocol_version_max) {
    return absl::InvalidArgumentError(
        absl::StrCat("protocol version ", version, " is not from ", wire::kAgreeingVersion, " to ",
                     options_.protocol_version_max, ", which this node speaks",
                     options_.protocol_version_max < wire::kProtocolVersion
                         ? " because of --max-protocol-version"
                         : ""));
  }
  if (replica_.raft().role() != raft::Role::kLeader) {
    return absl::FailedPreconditionError("this node does not lead");
  }
  if (version >= wire::kStateReportsVersion) RETURN_IF_ERROR(FinishUpgrade(fiber, deadline));
  return EnsureAgreed(fiber, version, deadline);
}

// The applier would refuse the command, too. But an older program might give it some meaning.
absl::Status VersionAgreement::CheckVersionOf(Fiber& fiber, std::string_view command,
                                              MonoTime deadline) {
  uint32_t needed = 0;
  if (const auto thrown =
          ExceptionOf([&] { needed = replica_.machine().MachineVersionNeeded(command); })) {
    return absl::InvalidArgumentError("MachineVersionNeeded threw " + *thrown);
  }
  if (needed <= applier_.machine_version()) return absl::OkStatus();
  if (needed > replica_.machine().HighestMachineVersion()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the command is unknown in state machine version ",
        replica_.machine().HighestMachineVersion(), ", the highest of this member's program"));
  }
  if (applier_.sessions().size() == 0 &&
      options_.initial_machine_version > machine::kFirstMachineVersion) {
    // The first proposal sets a new group's version. This one has no other effect.
    if (options_.is_hosted) {
      RETURN_IF_ERROR(
          replica_.ProposeAgreement(fiber, EncodeVersion(replica_.agreed_version()), deadline));
    } else {
      RETURN_IF_ERROR(replica_.ChangeMembers(fiber, {}, deadline).status());
    }
  } else {
    RETURN_IF_ERROR(replica_.CatchUp(fiber, deadline));
  }
  if (needed <= applier_.machine_version()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the command needs state machine version ", needed, ", and the cluster is at version ",
      applier_.machine_version(), "; upgrade all members and run `lockstep upgrade finish`"));
}

const machine::ChangingProgram* VersionAgreement::program() const {
  return dynamic_cast<const machine::ChangingProgram*>(&replica_.machine());
}

void VersionAgreement::ReceiveVersionPoll(NodeId from, const wire::VersionPoll& poll) {
  if (poll.highest == 0) {
    wire::VersionPoll answer{replica_.group(), poll.id, replica_.machine().HighestMachineVersion()};
    if (!poll.program.empty() && program() != nullptr) {
      answer.build = options_.replay.build;
      answer.program = DescribeOtherProgram(program()->FindConflictWith(poll.program),
                                            options_.replay, poll.build);
    }
    return peers_.SendFrame(from, std::move(answer));
  }
  const auto open = open_polls_.find(poll.id);
  if (open == open_polls_.end() || !open->second.contains(from)) return;
  open->second[from] = poll;
  answered_.WakeAll();
}

VersionAgreement::Answers VersionAgreement::Poll(Fiber& fiber, wire::VersionPoll question,
                                                 MonoTime deadline) {
  question.group = replica_.group();
  // An answer to this node's previous process must not count: the peer may be downgraded by now.
  question.id = options_.raft.random_seed + ++poll_count_;
  Answers& answers = open_polls_[question.id];
  const absl::Cleanup close = [&] { open_polls_.erase(question.id); };
  for (const NodeId node : raft::Members(replica_.ids().NodesOf(replica_.raft().configuration())))
    answers[node] = {};
  for (const Member& member : replica_.members()->members) answers[member.id] = {};
  answers[environment_.node] = {question.group, question.id,
                                replica_.machine().HighestMachineVersion(), question.build};
  deadline = std::min(deadline, fiber.now() + kVersionPollTimeout);
  while (fiber.now() < deadline) {
    bool has_asked = false;
    for (const auto& [node, answer] : answers) {
      if (answer.highest > 0 || peers_.VersionOf(node) < wire::kStateReportsVersion) continue;
      peers_.SendFrame(node, question);
      has_asked = true;
    }
    if (!has_asked) break;
    answered_.Wait(fiber, std::min(deadline, fiber.now() + kVersionPollPause));
  }
  return answers;
}

absl::Status VersionAgreement::CheckSamePrograms(const wire::VersionPoll& question,
                                                 const Answers& answers) const {
  const bool leads = replica_.raft().role() == raft::Role::kLeader;
  for (const auto& [node, answer] : answers) {
    // A program of release 0.5.0 tells no build, and so has another.
    const std::string difference =
        answer.build == 0 && question.build != 0 && answer.program.empty()
            ? "run different builds: start the same one on all members"
            : answer.program;
    if (difference.empty()) continue;
    marks::Reach({"builds.upgrade_of_mixed_programs_refused"});
    return absl::FailedPreconditionError(absl::StrCat("member ", absl::Hex(node.value()),
                                                      leads ? " and the leader " : " and this one ",
                                                      difference));
  }
  return absl::OkStatus();
}

absl::Status VersionAgreement::FinishUpgrade(Fiber& fiber, MonoTime deadline) {
  if (options_.protocol_version_max < wire::kStateReportsVersion) {
    return TooOldFor(wire::kStateReportsVersion, options_.protocol_version_max);
  }
  RETURN_IF_ERROR(replica_.AwaitFounding(fiber, deadline));
  const uint32_t own = replica_.machine().HighestMachineVersion();
  // The main group has compared the programs. A poll here would wait for members without a replica.
  if (options_.is_hosted && applier_.machine_version() >= own)
    return EnsureAgreed(fiber, wire::kStateReportsVersion, deadline);
  if (applier_.machine_version() < own)
    RETURN_IF_ERROR(CheckMayRaiseAlone(replica_, options_, own));
  wire::VersionPoll question;
  // A slot follows the main group, whose decision no refusal could take back.
  if (program() != nullptr && !program()->HasSlots()) {
    question.build = options_.replay.build;
    question.program = program()->EncodeTypes();
  }
  const Answers answers = Poll(fiber, question, deadline);
  uint32_t highest = 0;
  for (const auto& [node, answer] : answers) highest = std::max(highest, answer.highest);
  if (highest <= applier_.machine_version()) {
    return EnsureAgreed(fiber, wire::kStateReportsVersion, deadline);
  }
  RETURN_IF_ERROR(AllSpeak(wire::kStateReportsVersion));
  for (const auto& [node, answer] : answers) {
    const uint32_t version = answer.highest;
    if (version == highest) continue;
    const std::string problem =
        version == 0 ? " did not report its state machine version: try again, or remove it"
                     : absl::StrCat(" supports state machine version ", version, ", not ", highest,
                                    ": upgrade it first, or remove it");
    return absl::FailedPreconditionError(absl::StrCat("member ", absl::Hex(node.value()), problem));
  }
  RETURN_IF_ERROR(CheckSamePrograms(question, answers));
  // After a failed trial the log has no entry that the previous program could not replay.
  RETURN_IF_ERROR(replica_.machine().TryMigration(fiber, *replica_.Snapshot(),
                                                  environment_.clock.Wall(),
                                                  fiber.now() + (deadline - fiber.now()) / 2));
  // This shuts out the programs that would ignore the next entry.
  RETURN_IF_ERROR(EnsureAgreed(fiber, wire::kStateReportsVersion, deadline));
  RETURN_IF_ERROR(replica_.ProposeAgreement(fiber, EncodeMachineVersion(highest), deadline));
  if (applier_.machine_version() >= highest) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the migration failed, and the cluster stays at version ", applier_.machine_version(),
      "; the leader's log has the cause. Correct the program and try again. The log now has the "
      "attempt, so the previous program may no longer start"));
}

}  // namespace lockstep::replica
