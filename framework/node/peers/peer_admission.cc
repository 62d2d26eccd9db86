#include "framework/node/peers/peer_admission.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/peers/join.h"

namespace lockstep::replica {
namespace {

constexpr Duration kPeerRecordRetryPause = Milliseconds(500);
// A refused member that is still up dials again within this time.
constexpr Duration kRedialWait = Seconds(5);
constexpr size_t kStrangersMax = 16;

}  // namespace

absl::Status PeerAdmission::Load(Fiber& fiber) {
  RETURN_IF_ERROR(records_.Load(fiber));
  return starts_.Load(fiber);
}

bool PeerAdmission::SetList(std::shared_ptr<const MemberList> list, NodeMembers::Source source) {
  if (!members_.SetList(std::move(list), source)) return false;
  list_changed_.WakeAll();
  return true;
}

void PeerAdmission::SetHistory(uint64_t tag) {
  if (tag == 0 || tag == members_.history()) return;
  members_.SetHistory(tag);
  list_changed_.WakeAll();
}

absl::Status PeerAdmission::Heard(NodeId peer, const wire::HelloAnswer& answer) {
  if (members_.IsStranger(answer) && strangers_.size() < kStrangersMax) {
    const auto addresses = members_.Addresses();
    if (addresses.contains(peer)) strangers_.insert(addresses.at(peer));
  }
  return members_.Heard(answer);
}

void PeerAdmission::RecordDirectories(Fiber& fiber) {
  for (;;) {
    const std::shared_ptr<const MemberList> list = members_.list();
    bool all_recorded = records_.RecordHistory(fiber, members_.history()).ok() &&
                        records_.RecordVoters(fiber, environment_.node, *list).ok();
    for (const Member& member : list->members) {
      const uint64_t directory = member.directory(environment_.shard);
      if (directory == 0 || member.id == environment_.node) continue;
      if (records_.Find(member.id) != 0) continue;
      // (A full disk, say: it is tried again, and until then nothing is lost but a precaution.)
      if (records_.Record(fiber, member.id, directory).ok()) continue;
      all_recorded = false;
      break;
    }
    if (!all_recorded) {
      fiber.SleepFor(kPeerRecordRetryPause);
    } else if (members_.list() == list && members_.history() == records_.history()) {
      list_changed_.Wait(fiber);
    }
  }
}

PeerAdmission::Answer PeerAdmission::AnswerToJoiner(Fiber& fiber, const wire::Hello& hello) const {
  // A copy, because the reporter may be unset while it runs.
  if (const auto report = hello.wants_report ? reporter_ : nullptr)
    return {{wire::HelloRefusal::kNone, {}, report(fiber)}, {}};
  if (members_.list() == nullptr) {
    return {{wire::HelloRefusal::kNotMeant, "this node knows no members yet", {}}, {}};
  }
  const JoinInfo info{members_.self().cluster, *members_.list()};
  return {{wire::HelloRefusal::kNone, {}, EncodeJoinInfo(info)}, {}};
}

PeerAdmission::Answer PeerAdmission::Admit(Fiber& fiber, const wire::Hello& hello) {
  if (hello.purpose == wire::Purpose::kJoin) return AnswerToJoiner(fiber, hello);
  NodeMembers::Verdict verdict = members_.Admit(hello);
  if (verdict.refusal == wire::HelloRefusal::kOtherCluster && strangers_.size() < kStrangersMax)
    strangers_.insert(hello.address);
  absl::Status fatal = std::move(verdict.fatal);
  const auto refuse = [&](wire::HelloRefusal refusal, std::string why) {
    return Answer{{refusal, std::move(why), {}, members_.history()}, std::move(fatal)};
  };
  if (verdict.refusal != wire::HelloRefusal::kNone) return refuse(verdict.refusal, verdict.error);
  if (records_.Find(hello.node) == 0) {
    const absl::Status recorded = records_.Record(fiber, hello.node, hello.directory);
    if (!recorded.ok()) {
      if (members_.Knows(hello.node)) shuts_out_until_ = fiber.now() + kRedialWait;
      return refuse(wire::HelloRefusal::kNotMeant, std::string(recorded.message()));
    }
    // Somebody else may have come under its name meanwhile.
    verdict = members_.Admit(hello);
    if (verdict.refusal != wire::HelloRefusal::kNone) return refuse(verdict.refusal, verdict.error);
  }
  if (starts_.IsOutdated(hello)) {
    environment_.trace.Emit(runtime::TraceLevel::kError, "peer.outdated",
                            {{"peer", hello.node.value()}});
    return refuse(wire::HelloRefusal::kOutdated,
                  absl::StrCat("node ", absl::Hex(hello.node.value()),
                               " comes with less than was heard of it"));
  }
  starts_.Note(hello);
  const bool is_guest = !members_.Knows(hello.node);
  if (is_guest) members_.AddGuest(hello.node, hello.address);
  return {{}, std::move(fatal), is_guest, members_.NoteScheme(hello.node, hello.address)};
}

wire::Hello PeerAdmission::MakeHello(NodeId to, wire::Purpose purpose) const {
  const NodeMembers::Self& own = members_.self();
  wire::Hello hello;
  hello.cluster = own.cluster;
  hello.node = own.node;
  hello.shard = own.shard;
  hello.purpose = purpose;
  hello.to = to;
  hello.directory = own.directory;
  hello.expected_directory = members_.DirectoryOf(to);
  hello.history = members_.history();
  hello.starts = starts_.own();
  // What was agreed beats what was configured.
  const Member* self = members_.list() ? members_.list()->Find(own.node) : nullptr;
  const bool is_listed = self != nullptr && own.shard.value() < self->peers.size();
  hello.address = is_listed ? self->peers[own.shard.value()] : advertised_;
  return hello;
}

}  // namespace lockstep::replica
