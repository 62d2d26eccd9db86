#include "framework/replica/divergence_alarm.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/machine/changing_program.h"
#include "framework/raft/configuration.h"
#include "framework/replica/dormancy.h"
#include "framework/replica/group_build.h"
#include "framework/replica/refusal_notice.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/well_formed.h"

namespace lockstep::replica {
namespace {

constexpr Duration kHashRestartTimeout = Seconds(1);
constexpr Duration kMalformedReportPause = Seconds(10);
constexpr Duration kPeerConflictShownFor = Seconds(5);
constexpr uint32_t kConflictNoticeVersion = 9;  // of the peer protocol

const char* AdviceOn(const Divergence& divergence) {
  if (divergence.is_in_majority)
    return "a majority has confirmed this member's state; repair the other one";
  if (divergence.is_serving)
    return "no state is known to have a majority; this member still serves";
  return "this member has stopped serving; correct the program and repair the member";
}

// Returns 0 if the replica does not compare its outcomes with those of other builds.
uint64_t CheckedBuild(const ReplicaOptions& options, const machine::StateMachine& machine,
                      const OutcomeJournal* journal) {
  const bool has_outcomes =
      options.replay.is_guarded && journal != nullptr && journal->records_outcomes();
  const bool is_main = options.founding == nullptr || !options.founding->cluster_build;
  const bool may_change = (is_main && options.replay.compares_builds) ||
                          dynamic_cast<const machine::ChangingProgram*>(&machine) != nullptr;
  return has_outcomes && may_change ? options.replay.build : 0;
}

bool AcceptsOwnBuild(const ReplayOptions& options) {
  return std::ranges::count(options.accepted, BuildToken(options.build)) > 0;
}

}  // namespace

DivergenceAlarm::DivergenceAlarm(Replica& replica, ReplayCheck& replay, OutcomeJournal* journal)
    : replica_(replica),
      replay_(replay),
      journal_(journal),
      builds_({replica, replica.peers_, replica.environment_,
               CheckedBuild(replica.options_, *replica.machine_, journal), replay.recorded(),
               replica.options_.founding.get(), AcceptsOwnBuild(replica.options_.replay)}) {
  if (builds_.is_on()) replay.set_builds(&builds_);
}

void DivergenceAlarm::Arm(HashHistory& history, raft::Index confirmed) {
  check_ = std::make_unique<DivergenceCheck>(replica_, history, replica_.peers_,
                                             replica_.options_.hash_history_bytes, confirmed,
                                             replay_.outvoted());
  if (check_->outvoted().index != 0) UpdateDivergence();
}

void DivergenceAlarm::RecallConflicts() {
  if (journal_ == nullptr) return;
  // A repaired log may have older entries in the place of those that were applied.
  if (!replica_.raft().hard_state().abstains)
    applied_before_ = LastApplied(journal_->groups(), replica_.group());
  const LogConflict conflict = journal_->ConflictOf(replica_.group());
  if (conflict.index > raft::Index(0)) RaiseConflict(conflict);
}

bool DivergenceAlarm::Admits(const raft::Message& message, std::span<const raft::EntryId> covered) {
  builds_.OnContact(message.from);
  if (has_conflict()) return false;
  if (!IsWellFormed(message)) {
    ReportMalformed(message);
    return false;
  }
  // The core ignores these.
  if (message.to != replica_.id() || message.from == replica_.id()) return true;
  NoteFollowerState(message);
  const std::optional<raft::Conflict> found =
      raft::FindConflict(replica_.raft(), message, applied_before_, covered);
  if (!found) return true;
  if (!found->is_proven) return false;
  const LogConflict conflict{found->index, replica_.ids().NodeOf(message.from)};
  if (journal_ != nullptr) journal_->SetConflict(replica_.group(), conflict);
  // The comparison of states may have outvoted this member first. Its state is right for its log,
  // so the operator must be able to back it up and to choose it. But the conflict does not
  // explain a difference at an earlier index.
  const raft::Index outvoted(replay_.outvoted().index);
  const bool is_explained = outvoted == raft::Index(0) || outvoted >= conflict.index;
  if (!IsServing() && is_explained && replay_.refusal().ok())
    replay_.SetVerdict(/*is_serving=*/true, raft::Index(0), /*upholds=*/false, {});
  RaiseConflict(conflict);
  replica_.Step(replica_.Core().Withdraw());
  return false;
}

void DivergenceAlarm::ReportMalformed(const raft::Message& message) {
  const MonoTime now = replica_.environment_.scheduler.now();
  if (now < next_malformed_report_) return;
  next_malformed_report_ = now + kMalformedReportPause;
  replica_.environment_.trace.Emit(runtime::TraceLevel::kError, "replica.malformed_message",
                                   {{"group", replica_.group().value()},
                                    {"from", replica_.ids().NodeOf(message.from).value()},
                                    {"advice",
                                     "it was dropped; check that member's program and memory, and "
                                     "replace the member if this repeats"}});
}

void DivergenceAlarm::RaiseConflict(const LogConflict& conflict) {
  const std::string message = absl::StrCat(
      "group ", replica_.group().value(), ": the log of member ",
      absl::Hex(replica_.environment_.node.value()), " conflicts with that of the leader ",
      absl::Hex(conflict.leader.value()), " at or before index ", conflict.index.value(),
      "; each side may have acknowledged writes that the other lacks");
  divergence_ = Divergence{
      .index = conflict.index, .message = message, .is_serving = false, .is_conflict = true};
  replica_.environment_.trace.Emit(
      runtime::TraceLevel::kError, "replica.conflict",
      {{"group", replica_.group().value()},
       {"index", conflict.index.value()},
       {"error", message},
       {"advice",
        "this member keeps its data and has stopped serving; run lockstep doctor, and choose a "
        "side (docs/operations/storage.md, \"Conflicting logs\")"}});
  if (replica_.observer_ != nullptr)
    replica_.observer_->OnDivergenceAlarm(replica_.group(), message);
}

void DivergenceAlarm::AnnounceConflict(raft::Index index) {
  wire::StateReport notice;
  notice.group = replica_.group();
  notice.keys_index = index;
  for (const NodeId peer : raft::Members(replica_.ids().NodesOf(replica_.raft().configuration()))) {
    if (peer != replica_.environment_.node &&
        replica_.peers_.VersionOf(peer) >= kConflictNoticeVersion)
      replica_.peers_.SendFrame(peer, notice);
  }
}

void DivergenceAlarm::NotePeerConflict(NodeId peer, raft::Index index) {
  // Without the rounds of the check, nothing would end the report.
  if (check_ == nullptr || !replica_.raft().AllMembers().contains(replica_.ids().ReplicaAt(peer)))
    return;
  peer_conflict_until_ = replica_.environment_.scheduler.now() + kPeerConflictShownFor;
  peer_conflict_ =
      Divergence{.index = index,
                 .message = absl::StrCat("group ", replica_.group().value(), ": the log of member ",
                                         absl::Hex(peer.value()),
                                         " conflicts with the leader's at or before index ",
                                         index.value(), "; run lockstep doctor to choose a side"),
                 .is_in_majority = true,
                 .is_conflict = true};
}

void DivergenceAlarm::CompareStates(Fiber& fiber) {
  if (fiber.now() >= peer_conflict_until_) peer_conflict_.reset();
  if (divergence_ && divergence_->is_conflict) return AnnounceConflict(divergence_->index);
  if (check_ == nullptr || !replay_.refusal().ok()) return;
  if (replica_.dormancy_->has_discarded_state() && divergence_) {
    check_->Forget();
    UpdateDivergence();
  }
  builds_.AnnounceNeed();
  if (replica_.is_dormant()) return;
  builds_.RunRound(fiber);
  // That may have suspended, and the comparison must not clear what has stopped the replica since.
  if (has_conflict() || !replay_.refusal().ok()) return;
  check_->RunRound();
  UpdateDivergence();
  const std::string_view restart = check_->TakeWantedRestart();
  if (replica_.raft().role() != raft::Role::kLeader) return;
  if (!IsServing()) {
    const NodeId target = check_->MajorityVoter();
    if (target != NodeId(0))
      replica_.Step(replica_.Core().TransferLeadership(replica_.ids().ReplicaAt(target)));
  } else if (!restart.empty() && replica_.agreed_version() >= wire::kStateReportsVersion) {
    // After a failure, the next report asks for it again.
    replica_.ProposeAgreement(fiber, std::string(restart), fiber.now() + kHashRestartTimeout)
        .IgnoreError();
  }
}

void DivergenceAlarm::ReceiveStateReport(NodeId from, const wire::StateReport& report) {
  if (report.hashes.empty()) {
    if (auto builds = DecodeBuildReport(report.keys))
      return builds_.Receive(from, *std::move(builds));
  }
  if (replica_.is_dormant() || has_conflict() || !replay_.refusal().ok()) return;
  if (const auto outcomes = ReadRefusalNotice(report))
    return replay_.Learn(*outcomes, replica_.raft());
  if (report.hashes.empty() && report.keys_index > raft::Index(0))
    return NotePeerConflict(from, report.keys_index);
  if (check_ != nullptr) {
    check_->Receive(from, report);
    UpdateDivergence();
  } else if (report.wants_reply) {
    wire::StateReport without_hashes;
    without_hashes.group = replica_.group();
    replica_.peers_.SendFrame(from, std::move(without_hashes));
  }
}

void DivergenceAlarm::UpdateDivergence() {
  std::optional<Divergence> verdict = check_->Judge();
  replay_.SetVerdict(!verdict || verdict->is_serving, check_->confirmed(), check_->Upholds(),
                     check_->outvoted());
  if (verdict == divergence_) return;
  const bool was_serving = IsServing();
  divergence_ = std::move(verdict);
  if (divergence_) {
    replica_.environment_.trace.Emit(
        runtime::TraceLevel::kError, "replica.diverged",
        {{"group", replica_.group().value()},
         {"index", divergence_->index.value()},
         {"error", divergence_->message},
         {"advice", absl::StrCat(AdviceOn(*divergence_), " (docs/operations/divergence.md)")}});
    if (replica_.observer_ != nullptr)
      replica_.observer_->OnDivergenceAlarm(replica_.group(), divergence_->message);
  } else {
    replica_.environment_.trace.Emit(runtime::TraceLevel::kInfo, "replica.divergence_cleared",
                                     {{"group", replica_.group().value()}});
  }
  if (was_serving == IsServing()) return;
  replica_.UpdatePriority();
  replica_.waiters_.role.WakeAll();
  for (const ReplicaId follower : std::exchange(withheld_snapshots_, {}))
    replica_.OnSnapshotWanted(follower);
}

// The message goes to any client, so it names no key.
absl::Status DivergenceAlarm::CheckServing() const {
  if (!divergence_ || divergence_->is_serving) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("the state of this member has diverged (index ",
                                             divergence_->index.value(), "); use another member"));
}

// The machine's caches have the refused entry.
void DivergenceAlarm::OnReplayRefused(raft::Index index) {
  divergence_ = Divergence{index, std::string(replay_.refusal().message()), false, false};
}

// A copy of a diverged state could give that state the majority.
bool DivergenceAlarm::WithholdSnapshot(ReplicaId follower) {
  if (!IsServing()) withheld_snapshots_.insert(follower);
  return !IsServing();
}

}  // namespace lockstep::replica
