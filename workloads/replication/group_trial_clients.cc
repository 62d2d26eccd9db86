// What clients and faulty peers do in a GroupTrial.
#include "absl/strings/match.h"
#include "framework/members/agreement.h"
#include "framework/members/envelope.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/group_build.h"
#include "framework/replica/keyed_results.h"
#include "workloads/replication/group_trial.h"

namespace lockstep::replication {
namespace {

using replica::Replica;

constexpr NodeId kStranger{99};

raft::Payload StrayRequest(replica::EnvelopeKind kind, const std::string& command) {
  return std::make_shared<const std::string>(
      replica::EncodeEnvelope({kind, SessionId(5), RequestNumber(1), {}, {}, command}));
}

}  // namespace

std::string GroupTrial::NewCommand(Link link) {
  return absl::StrCat(std::string(1, static_cast<char>(link)), ++commands_);
}

void GroupTrial::Propose(BareMember& member, const std::string& command, Duration patience,
                         machine::Purpose purpose, uint64_t client) {
  member.Spawn([=, this](Fiber& fiber, Replica& replica) {
    fiber.set_client(client);
    JudgeAnswer(command, replica.Propose(fiber, command, fiber.now() + patience, purpose));
  });
}

void GroupTrial::JudgeAnswer(const std::string& command,
                             const absl::StatusOr<std::string>& result) {
  const absl::Status& status = result.status();
  const Link link = static_cast<Link>(command.front());
  const bool may_crash = link == Link::kCrashing || link == Link::kCrashingInHandler;
  const bool is_new = link == Link::kOfVersion2 || link == Link::kOfVersion3;
  const bool is_refused = absl::IsResourceExhausted(status) || replica::IsHeldError(status) ||
                          replica::IsRefusedStateError(status) ||
                          (is_new && absl::IsFailedPrecondition(status)) ||
                          (link == Link::kUnreadable && absl::IsInvalidArgument(status));
  const bool is_open = absl::IsDeadlineExceeded(status) || absl::IsAborted(status) ||
                       absl::IsUnavailable(status) || (may_crash && absl::IsInternal(status));
  trial_.Expect(status.ok() || is_refused || is_open, command, " ends with ", status.ToString());
  trial_.Expect(!status.ok() || (link != Link::kOfVersion3 && link != Link::kUnreadable), command,
                " is applied although no program knows it");
  if (!is_one_history()) return;
  if (status.ok()) ledger_.OnAnswered(command, *result);
  if (is_refused) ledger_.OnRefused(command);
}

void GroupTrial::Write(BareMember& member) {
  constexpr std::array kRare = {Link::kSlow,       Link::kSlow,       Link::kNewType,
                                Link::kOfVersion2, Link::kOfVersion3, Link::kUnreadable};
  for (uint64_t count = 1 + trial_.Below(3); count > 0; --count) {
    Link link = trial_.OneIn(3) ? Link::kSalted : Link::kPlain;
    if (trial_.OneIn(4)) link = trial_.OneOf(kRare);
    if (has_crashes_ && trial_.OneIn(10))
      link = trial_.OneIn(2) ? Link::kCrashing : Link::kCrashingInHandler;
    // A prediction does not outlast the build that has made it.
    const bool is_urgent = salts_ == Salts::kAlike && link == Link::kPlain && trial_.OneIn(2);
    Propose(member, NewCommand(link), Seconds(1 + static_cast<int64_t>(trial_.Below(8))),
            is_urgent ? machine::Purpose::kUrgent : machine::Purpose::kRequest);
  }
}

// Two members get the same request, and must answer alike.
void GroupTrial::WriteWithKey(BareMember& member) {
  const std::string command = NewCommand(trial_.OneIn(2) ? Link::kSlow : Link::kSalted);
  for (BareMember* const one : {&member, &trial_.OneOf(group_.members())}) {
    one->Spawn([this, command](Fiber& fiber, Replica& replica) {
      const auto result = replica.ProposeKeyed(
          fiber, replica::EncodeKeyedCommand({.key = command, .command = command}),
          fiber.now() + Seconds(3));
      if (result.ok()) JudgeAnswer(command, result);
    });
  }
}

// More than the limits let in: upkeep, or the requests of one client.
void GroupTrial::Flood(BareMember& member) {
  const bool is_upkeep = trial_.OneIn(2);
  for (int count = trial_.OneIn(6) ? 150 : 40; count > 0; --count) {
    Propose(member, NewCommand(Link::kPlain), Seconds(2),
            is_upkeep ? machine::Purpose::kUpkeep : machine::Purpose::kRequest,
            is_upkeep ? 0 : 1 + trial_.Below(8) / 7);
  }
}

void GroupTrial::Read(BareMember& member) {
  member.Spawn([this](Fiber& fiber, Replica& replica) {
    const uint64_t least = ledger_.answered();
    const auto state =
        replica.Query(fiber, "", replica::Consistency::kLinearizable, fiber.now() + Seconds(3));
    if (state.ok() && is_one_history()) ledger_.OnRead(least, *state);
  });
}

void GroupTrial::AskLeader(BareMember& member) {
  member.Spawn([this](Fiber& fiber, Replica& replica) {
    const uint64_t before = newest_value_;
    const absl::StatusOr<uint64_t> value = replica.AskLeader(fiber, 1, fiber.now() + Seconds(2));
    trial_.Expect(has_office_ != absl::IsFailedPrecondition(value.status()),
                  "a question ends with ", value.status().ToString());
    if (!value.ok()) return;
    trial_.Expect(*value > before, "a deposed leader has answered a question");
    newest_value_ = std::max(newest_value_, *value);
  });
}

// None of these may change the log, or raise an alarm.
void GroupTrial::SendStrayFrame(BareMember& member) {
  const uint64_t kind = trial_.Below(9);
  const NodeId peer = trial_.OneOf(group_.members()).id();
  member.Spawn([this, kind, peer](Fiber&, Replica& replica) {
    const raft::Index last = replica.raft().last_index();
    const GroupId id = replica.group();
    const auto forward = [&](const raft::Payload& payload) {
      replica.ReceiveForward(kStranger, {id, SessionId(5), {}, {{RequestNumber(1), payload}}});
    };
    wire::StateReport report;
    report.group = id;
    if (kind == 0) forward(std::make_shared<const std::string>("?"));
    if (kind == 1 && replica.members()->members.size() > 1) {
      forward(StrayRequest(replica::EnvelopeKind::kAgree,
                           replica::EncodeVersion(wire::kProtocolVersion + 1)));
    }
    if (kind == 2) report.keys_index = raft::Index(1);
    if (kind == 2 || kind == 3) replica.ReceiveStateReport(kStranger, report);
    if (kind == 4) replica.ReceiveQuestion(kStranger, {id, 1, replica.raft().term(), 0, peer});
    // Release 0.5.0 names no replica.
    if (kind == 5) replica.ReceiveQuestion(kStranger, {id, 1, raft::Term(0), 0});
    if (kind == 6) replica.ReceiveVersionPoll(kStranger, {id, 1, 0, 1, "types"});
    if (kind == 7 && is_hosted_) {
      replica.SetWanted(hosts_);
      replica.SetWanted(std::make_shared<const replica::MemberList>());
      trial_.Expect(replica.members() == hosts_, "an older list of members replaces a newer one");
    }
    // The peer's hash of results begins at another entry, so all must begin theirs again.
    if (kind == 8) {
      report.origins.results = raft::Index(1);
      report.hashes = {{last + 1'000'000, 0, 0}};
      replica.ReceiveStateReport(peer, report);
    }
    trial_.Expect(replica.raft().last_index() == last, "stray frame ", kind, " is appended");
  });
}

void GroupTrial::SendStrayMessage(BareMember& member) {
  // Only the last one proves that the sender has committed another history.
  const uint64_t kind = trial_.Below(is_one_history() || has_conflict_ ? 4 : 6);
  has_conflict_ |= kind >= 4;
  member.Spawn([this, kind](Fiber&, Replica& replica) {
    const raft::Raft& core = replica.raft();
    const raft::Index commit = core.commit();
    const raft::Term term = core.term();
    if (commit == raft::Index(0) || replica.is_dormant()) return;
    raft::AppendRequest append{commit, term + 1, kind >= 4 ? commit : raft::Index(0), {}};
    if (kind == 0) append.entries = {{term, commit + 1, raft::EntryKind::kCommand, 0, {}, {}}};
    raft::Message message{kStranger, replica.id(), term + 1, append};
    if (kind == 1) message.to = kStranger;
    if (kind == 2) message.from = replica.id();
    replica.Receive(message);
    trial_.Expect(core.term() == term, "stray message ", kind, " reaches the core");
    trial_.Expect(kind < 4 || !replica.CheckReadable().ok(), "a member serves despite a conflict");
  });
}

}  // namespace lockstep::replication
