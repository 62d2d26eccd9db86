#include "framework/replica/replay_check.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/members/envelope.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/build_check.h"
#include "framework/replica/group_build.h"
#include "framework/replica/keyed_results.h"

namespace lockstep::replica {
namespace {

constexpr char kReplayRefused[] = "replay refused: ";
constexpr char kReplayManual[] = " (docs/operations/replay.md)";

BuildCheck::Past PastOf(const ReplayCheck::Parts& parts, raft::Index applied, bool has_entries) {
  const GroupOutcomes& known = parts.journal->Of(parts.group);
  BuildCheck::Past past;
  past.has_log = has_entries || applied > raft::Index(0);
  // The bits follow the configuration that was applied at the stop.
  if (applied + 1 >= known.end()) past.strangers = known.run.has_stopped >> 1U;
  if (!known.outcomes.empty() && known.end() > applied + 1) past.replays_to = known.end() - 1;
  return past;
}

}  // namespace

bool HasMachineCommand(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return false;
  const std::optional<Envelope> envelope = DecodeEnvelope(*entry.payload);
  return envelope && MachineCommand(envelope->kind, envelope->command);
}

bool IsRefusedReplay(const absl::Status& status) {
  return absl::IsAborted(status) && absl::StrContains(status.message(), kReplayRefused);
}

ReplayCheck::ReplayCheck(const Parts& parts)
    : parts_(parts), known_(parts.journal != nullptr ? &parts.journal->Of(parts.group) : nullptr) {}

absl::Status ReplayCheck::LoadTail(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kTailOutcomesKey));
  tail_.reset();
  added_.clear();  // of a batch that failed
  if (row) tail_ = DecodeTailOutcomes(*row);
  return builds_ != nullptr ? builds_->Load(fiber, view) : absl::OkStatus();
}

raft::Index ReplayCheck::Start(raft::Index applied, const std::vector<raft::Entry>& log) {
  if (known_ == nullptr) return raft::Index(0);
  if (!log.empty()) {
    log_end_ = log.back().index;
    log_end_term_ = log.back().term;
  }
  unrecorded_from_ = std::max(known_->end(), applied + 1);
  if (builds_ != nullptr) {
    BuildCheck::Past past = PastOf(parts_, applied, !log.empty());
    parts_.journal->TrackLength();
    if (!parts_.journal->HasWholeRun(parts_.group))
      past.unverified = {log_end_, log_end_term_, IsUnacceptedChange(known_->run)};
    builds_->Start(past);
  }
  if (applied >= log_end_) BeginRun();
  const bool repeats_outcomes = known_->At(applied + 1) && parts_.options.accepted.empty();
  const raft::Index certain = repeats_outcomes ? known_->end() - 1 : applied;
  return known_->run.upholds != 0 ? certain : std::min(certain, raft::Index(known_->run.confirmed));
}

// Not within the batch, whose lease might end during the wait.
bool ReplayCheck::SyncRun(Fiber& fiber) {
  // The recovered log may have entries that the stopped process has never applied.
  if (!has_begun_run_ && ComparesBuilds() && known_->run.has_stopped != 0) BeginRun();
  if (!std::exchange(must_sync_run_, false)) return false;
  parts_.journal->SyncRuns(fiber);
  return true;
}

absl::Status ReplayCheck::Check(const raft::Entry& entry, const EntryDigest& digest,
                                std::string_view agreed) {
  RETURN_IF_ERROR(refusal_);
  const EntryOutcome outcome{static_cast<uint32_t>(digest.writes),
                             digest.is_refused ? 0 : static_cast<uint32_t>(digest.result)};
  const bool is_in_tail = tail_ && entry.index <= tail_->last;
  if (is_in_tail) RETURN_IF_ERROR(Compare(entry, outcome, tail_->known, true).status());
  if (known_ == nullptr) return absl::OkStatus();
  const bool is_old = entry.index <= log_end_ && entry.term <= log_end_term_;
  ASSIGN_OR_RETURN(const bool is_known, Compare(entry, outcome, *known_, is_old && !is_in_tail));
  // A log may start before the first outcome, and the later ones must not be replaced.
  const bool is_before = entry.index < known_->first && !has_accepted_;
  if (!added_.empty() || (!is_known && !is_before)) added_.push_back(outcome);
  if (!has_begun_run_ && (!is_old || entry.index == log_end_)) BeginRun();
  if (builds_ == nullptr) return absl::OkStatus();
  // The results of other entries are the framework's.
  const bool has_command = HasMachineCommand(entry);
  const bool is_settled = is_known || is_in_tail || (is_old && has_accepted_);
  builds_->Note(entry, {outcome.writes, has_command ? outcome.result : 0},
                /*needs_peer=*/!is_settled && (has_command || outcome.writes != 0), agreed);
  return absl::OkStatus();
}

absl::Status ReplayCheck::ConfirmBatch(Fiber& fiber, HashHistory* hashes) {
  if (builds_ == nullptr) return absl::OkStatus();
  absl::Status confirmed = builds_->Confirm(fiber, hashes);
  if (absl::IsAborted(confirmed)) return Refuse(std::string(confirmed.message()));
  // A peer's notice may have arrived meanwhile.
  confirmed.Update(refusal_);
  return confirmed;
}

bool ReplayCheck::StaysWithoutState(const absl::Status& refusal, const raft::SnapshotMeta& meta) {
  if (builds_ == nullptr || !builds_->StaysWithoutState(refusal, meta)) return false;
  // This process applies nothing for now. After a power loss, the right program must still start.
  if (std::exchange(has_begun_run_, false)) {
    LastRun run = known_->run;
    run.has_stopped = 1;
    parts_.journal->SetRun(parts_.group, run);
  }
  return true;
}

absl::StatusOr<bool> ReplayCheck::Compare(const raft::Entry& entry, EntryOutcome outcome,
                                          const GroupOutcomes& known, bool is_old) {
  if (has_accepted_) return false;
  const std::optional<EntryOutcome> first = known.At(entry.index);
  if (!first) {
    if (is_old && HasMachineCommand(entry)) RETURN_IF_ERROR(OnUnverified(entry, known.run));
    return false;
  }
  if (*first == outcome || entry.kind != raft::EntryKind::kCommand) return true;
  const bool writes_differ = first->writes != outcome.writes;
  // Other results are the framework's, and a backup empties the changes of members.
  const bool has_results = first->result != 0 && outcome.result != 0 && HasMachineCommand(entry);
  if (!writes_differ && !has_results) return true;
  RETURN_IF_ERROR(OnDifference(entry, writes_differ));
  return false;
}

absl::Status ReplayCheck::OnDifference(const raft::Entry& entry, bool writes_differ) {
  const std::string token = SkipToken(parts_.group, entry).data();
  const std::string finding =
      absl::StrCat(Name(entry), writes_differ ? " writes other rows" : " returns another result",
                   " than when it was first applied");
  if (!Accepts(token)) {
    return Refuse(absl::StrCat(
        finding,
        ". Go back to the previous program and its settings, and give "
        "the change a new state machine version. If that program is refused too, repair this "
        "member (docs/operations/divergence.md). If Apply is not deterministic, or to rewrite "
        "acknowledged history from there on, add --accept-replay ",
        token));
  }
  has_accepted_ = true;
  parts_.trace.Emit(runtime::TraceLevel::kWarning, "replay.accepted", {{"finding", finding}});
  return absl::OkStatus();
}

bool ReplayCheck::ComparesBuilds() const {
  return builds_ != nullptr && builds_->has_group_build() && !tail_;
}

bool ReplayCheck::IsUnacceptedChange(const LastRun& run) const {
  const uint64_t build = parts_.options.build;
  return run.build != build && run.build != 0 && build != 0 && !Accepts(BuildToken(build));
}

absl::Status ReplayCheck::OnUnverified(const raft::Entry& entry, const LastRun& run) {
  if (run.has_stopped != 0) return absl::OkStatus();
  // The BuildCheck covers what other members have answered, so only a lost outcome matters then.
  const bool compares_builds = ComparesBuilds();
  if (compares_builds && parts_.journal->HasWholeRun(parts_.group)) return absl::OkStatus();
  // Otherwise a new version must be enough, as it was for programs of 0.5.0.
  const bool trusts_version =
      !compares_builds && run.machine_version != parts_.machine.HighestMachineVersion();
  if (IsUnacceptedChange(run) && !trusts_version) {
    return Refuse(absl::StrCat(
        "the program has changed since an unclean stop, and ", Name(entry),
        " may have been acknowledged but has no recorded outcome. Nothing of it was stored. Run "
        "the previous program until `lockstep member check` passes, and stop it with SIGTERM. "
        "If that program is refused too, repair this member (docs/operations/divergence.md). "
        "Or, if this program applies all commands as that one did or only corrects its crash, add "
        "--accept-replay ",
        BuildToken(parts_.options.build)));
  }
  if (std::exchange(has_warned_, true)) return absl::OkStatus();
  parts_.trace.Emit(
      runtime::TraceLevel::kWarning, "replay.unverified",
      {{"group", parts_.group.value()},
       {"index", entry.index.value()},
       {"advice", absl::StrCat("this entry has no recorded outcome; nothing to do unless Apply "
                               "has changed without a new state machine version",
                               kReplayManual)}});
  return absl::OkStatus();
}

absl::Status ReplayCheck::Refuse(const std::string& message) {
  refusal_ = absl::AbortedError(absl::StrCat(kReplayRefused, message, kReplayManual));
  parts_.trace.Emit(runtime::TraceLevel::kError, "replay.refused", {{"error", refusal_.message()}});
  if (on_refusal_) on_refusal_();
  return refusal_;
}

void ReplayCheck::Learn(const GroupOutcomes& theirs, const raft::Raft& log) {
  if (known_ == nullptr || !is_serving_ || !added_.empty() || !refusal_.ok()) return;
  const raft::Index from = std::max({unrecorded_from_, theirs.first, log.first_index()});
  if (from < known_->first || (from > known_->end() && !known_->outcomes.empty())) return;
  const raft::Index last = std::min(log_end_, log.last_index());
  std::vector<EntryOutcome> merged;
  raft::Index index = from;
  for (; index <= last && index < theirs.end() && log.TermAt(index) <= log_end_term_; ++index) {
    merged.push_back(theirs.outcomes[index - theirs.first]);
    const std::optional<EntryOutcome> own = known_->At(index);
    if (own && refusal_.ok()) Compare(log.EntryAt(index), *own, theirs, false).IgnoreError();
  }
  if (merged.empty() || has_accepted_) return;
  parts_.journal->NoteLearned(parts_.group, index - 1);
  for (; index < known_->end(); ++index) merged.push_back(known_->outcomes[index - known_->first]);
  parts_.journal->Record(parts_.group, from, merged);
}

bool ReplayCheck::Accepts(const std::string& token) const {
  return std::ranges::count(parts_.options.accepted, token) > 0;
}

std::string ReplayCheck::Name(const raft::Entry& entry) const {
  return absl::StrCat("the entry at index ", entry.index.value(), " of group ",
                      parts_.group.value(), " (", DescribeEntry(parts_.machine, entry), ")");
}

void ReplayCheck::FinishBatch(raft::Index last, machine::StoreTransaction& store) {
  if (tail_ && last >= tail_->last) {
    store.Delete(machine::Column::kSystem, kTailOutcomesKey);
    tail_.reset();
  }
  if (!added_.empty() && is_serving_) {
    parts_.journal->Record(parts_.group, last + 1 - added_.size(), added_);
  }
  added_.clear();
  NoteRunIsWhole();
  if (builds_ != nullptr) builds_->OnRecorded();
}

// Not before the outcomes of the recovered log are recorded again, which may wait for peers.
void ReplayCheck::NoteRunIsWhole() {
  if (has_begun_run_ && is_serving_) parts_.journal->NoteRunIsWhole(parts_.group);
}

void ReplayCheck::BeginRun() {
  has_begun_run_ = true;
  LastRun run = known_->run;
  must_sync_run_ |= run.build != 0 && (run.has_stopped != 0 || run.build != parts_.options.build);
  run.build = parts_.options.build;
  run.machine_version = parts_.machine.HighestMachineVersion();
  run.has_stopped = 0;
  if (is_serving_) parts_.journal->SetRun(parts_.group, run);
  if (added_.empty()) NoteRunIsWhole();
}

void ReplayCheck::SetVerdict(bool is_serving, raft::Index confirmed, bool upholds,
                             OutvotedState outvoted) {
  if (known_ == nullptr) return;
  const bool was_serving = std::exchange(is_serving_, is_serving);
  if (!is_serving) {
    parts_.journal->SetRun(parts_.group, {.outvoted = outvoted});
    if (was_serving) parts_.journal->Record(parts_.group, raft::Index(0), {});
    return;
  }
  if (!was_serving && has_begun_run_) BeginRun();
  LastRun run = known_->run;
  run.confirmed = confirmed.value();
  run.upholds = upholds ? 1 : 0;
  run.outvoted = {};
  parts_.journal->SetRun(parts_.group, run);
}

void ReplayCheck::Stop() {
  if (!has_begun_run_) return;
  // The outcomes that a power loss has taken still wait for a peer, so they are still missing.
  if (builds_ != nullptr && is_serving_ && !parts_.journal->HasWholeRun(parts_.group)) return;
  LastRun run = known_->run;
  run.has_stopped = static_cast<uint16_t>(1 | (builds_ != nullptr ? builds_->Strangers() << 1 : 0));
  parts_.journal->SetRun(parts_.group, run);
}

}  // namespace lockstep::replica
