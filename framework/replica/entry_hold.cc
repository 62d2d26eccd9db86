#include "framework/replica/entry_hold.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <variant>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/random.h"
#include "framework/raft/configuration.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/build_claims.h"
#include "framework/replica/group_build.h"
#include "framework/replica/malformed_row.h"
#include "framework/replica/replay_check.h"

namespace lockstep::replica {
namespace {

constexpr Duration kDecisionPollPause = Milliseconds(5);

// A configuration after the entry is in force only where the entry is applied. So one of these
// replicas applies the entry first, if any does.
std::set<ReplicaId> MembersBefore(const raft::Raft& log, raft::Index entry) {
  std::set<ReplicaId> members;
  const auto add = [&](const raft::Configuration& configuration) {
    for (const ReplicaId one : raft::Members(configuration)) members.insert(one);
  };
  add(log.configuration());
  const raft::Index end = std::min(entry, log.last_index() + 1);
  for (raft::Index at = std::max(log.applied() + 1, log.first_index()); at < end; ++at) {
    const raft::Entry& earlier = log.EntryAt(at);
    if (earlier.kind == raft::EntryKind::kConfiguration) add(*earlier.configuration);
  }
  return members;
}

// Whether another build has run here last, and a power loss may have taken its last outcomes.
bool FollowsCutRun(OutcomeJournal& journal, GroupId group, const ReplayOptions& options) {
  const uint64_t previous = journal.Of(group).run.build;
  return !journal.HasWholeRun(group) && previous != 0 && previous != options.build &&
         std::ranges::count(options.accepted, BuildToken(options.build)) == 0;
}

}  // namespace

uint64_t ProgramFingerprint(uint64_t build, uint32_t machine_version, size_t stack_bytes) {
  return base::Mix64(base::Mix64(base::Mix64(build) + machine_version) + stack_bytes);
}

EntryHold::EntryHold(Replica& replica, SkippedEntries& skips, OutcomeJournal* journal)
    : replica_(replica),
      skips_(skips),
      journal_(journal),
      program_(ProgramFingerprint(replica.options_.replay.build,
                                  replica.machine().HighestMachineVersion(),
                                  replica.options_.fiber_stack_bytes)),
      queries_(replica.group(), &replica.machine(),
               journal != nullptr ? &journal->crashes() : nullptr, program_) {}

EntryToken EntryHold::TokenOf(const EntryDecision& decision) const {
  return {replica_.group(), decision.index, decision.checksum};
}

EntryToken EntryHold::TokenOf(const CrashRecord& record) const {
  return {replica_.group(), raft::Index(record.index), record.checksum};
}

bool EntryHold::HasInLog(const EntryToken& entry) const {
  const raft::Raft& log = replica_.raft();
  if (entry.index < log.first_index() || entry.index > log.last_index()) return false;
  const raft::Entry& found = log.EntryAt(entry.index);
  return found.payload != nullptr && EntryToken::Of(replica_.group(), found) == entry;
}

void EntryHold::Open(Fiber& fiber) {
  const raft::Raft& log = replica_.raft();
  followed_ = log.applied();
  recovered_ = log.last_index();
  if (journal_ != nullptr) {
    CrashFile& file = journal_->crashes();
    const auto is_obsolete = [this](const CrashRecord& record) {
      const EntryToken entry = TokenOf(record);
      // If this program is refused, the one that crashed may come back, and must hold the entry.
      if (record.program != program_) {
        return record.index == 0 || record.cause == CrashCause::kEndlessLoop || !HasInLog(entry) ||
               entry.index < journal_->Of(replica_.group()).end();
      }
      return record.index > 0 &&
             (!HasInLog(entry) ||
              std::ranges::count(replica_.options_.skip_entries, entry.ToString()) > 0);
    };
    // A record that came back after a power loss would hold an entry that was applied.
    if (file.Erase(replica_.group(), is_obsolete)) file.Sync(fiber);
    for (const CrashRecord& record : file.Of(replica_.group())) {
      // Other requests may have taken the memory.
      const bool gets_second_try = record.cause == CrashCause::kOutOfMemory && record.count == 1;
      if (record.index > 0 && record.program == program_ && !gets_second_try)
        crashes_.push_back(record);
    }
  }
  queries_.Load(fiber.now(), replica_.environment_.trace);
  for (raft::Index at = std::max(log.commit() + 1, log.first_index()); at <= log.last_index();
       ++at) {
    const std::optional<EntryDecision> decision = DecisionIn(log.EntryAt(at).payload);
    if (decision && decision->verb == EntryDecision::Verb::kPrepare)
      unconfirmed_.push_back({at, log.TermAt(at), TokenOf(*decision)});
  }
  FollowLog();
}

void EntryHold::FollowLog() {
  const raft::Raft& log = replica_.raft();
  for (followed_ = std::max(followed_, log.snapshot().index); followed_ < log.commit();)
    Note(log.EntryAt(++followed_));
  if (held_ || !crashes_.empty() || !prepared_.empty() || !unconfirmed_.empty()) Update();
}

void EntryHold::Note(const raft::Entry& entry) {
  const std::optional<EntryDecision> decision = DecisionIn(entry.payload);
  if (!decision) return;
  const auto call = deciding_.find(DecodeEnvelope(*entry.payload).value_or(Envelope()).number);
  if (call != deciding_.end()) call->second = entry.index;
  if (decision->verb == EntryDecision::Verb::kLift) return;
  if (base::AreCostlyChecksOn() && decision->verb != EntryDecision::Verb::kAbort)
    CHECK_LT(decision->index, entry.index) << "a decision precedes its entry";
  skips_.Foresee(entry);
  const EntryToken token = TokenOf(*decision);
  std::erase_if(prepared_, [&](const Prepared& one) { return one.entry == token; });
  if (decision->verb == EntryDecision::Verb::kPrepare) prepared_.push_back({entry.index, token});
}

bool EntryHold::IsBeingDecided(const EntryToken& entry) const {
  return std::ranges::count(prepared_, entry, &Prepared::entry) > 0 ||
         std::ranges::count(unconfirmed_, entry, &Unconfirmed::entry) > 0;
}

const CrashRecord* EntryHold::UndecidedCrashAt(const EntryToken& entry) const {
  const auto crash = std::ranges::find_if(
      crashes_, [&](const CrashRecord& record) { return TokenOf(record) == entry; });
  if (crash == crashes_.end()) return nullptr;
  // It crashed before the command began, where no skip can help.
  if (crash->culprit.call == base::Checksum64("")) return &*crash;
  for (const EntrySkip& skip : skips_.Of(entry)) {
    if (skip.culprit == crash->culprit.call || skip.culprit == crash->culprit.handler)
      return nullptr;
  }
  return &*crash;
}

HeldEntry EntryHold::AsHeldEntry(const EntryToken& entry) const {
  const CrashRecord* const crash = UndecidedCrashAt(entry);
  if (crash == nullptr) return {entry};
  // DescribeCommand may crash as Apply did.
  const bool may_describe = crash->is_described != 0 && HasInLog(entry);
  return {
      entry, NameOfCause(crash->cause), absl::CHexEscape(std::string(crash->culprit.NameText())),
      may_describe ? DescribeEntry(replica_.machine(), replica_.raft().EntryAt(entry.index)) : ""};
}

void EntryHold::Update() {
  const raft::Raft& log = replica_.raft();
  const raft::Index passed = std::max({begun_, log.applied(), log.snapshot().index});
  std::erase_if(crashes_, [&](const CrashRecord& one) { return one.index <= passed.value(); });
  std::erase_if(prepared_, [&](const Prepared& one) { return one.entry.index <= passed; });
  std::erase_if(unconfirmed_, [&](const Unconfirmed& one) {
    return one.entry.index <= passed || one.at <= log.commit() || one.at > log.last_index() ||
           log.TermAt(one.at) != one.term;
  });
  std::optional<EntryToken> first;
  const auto stop_at = [&](const EntryToken& entry) {
    if (!first || entry.index < first->index) first = entry;
  };
  for (const CrashRecord& one : crashes_) {
    if (UndecidedCrashAt(TokenOf(one)) != nullptr) stop_at(TokenOf(one));
  }
  for (const Prepared& one : prepared_) stop_at(one.entry);
  for (const Unconfirmed& one : unconfirmed_) stop_at(one.entry);
  if (first && IsBeingDecided(*first)) fetches_from_.reset();
  const bool is_same = held_ && first && held_->entry == *first &&
                       held_->cause.empty() == (UndecidedCrashAt(*first) == nullptr);
  if (is_same || (!held_ && !first)) return;

  fetches_from_.reset();
  held_ = first ? std::optional(AsHeldEntry(*first)) : std::nullopt;
  replica_.applier_->Enqueue({});
  replica_.waiters_.role.WakeAll();
  replica_.SetPriority();
  runtime::Trace& trace = replica_.environment_.trace;
  if (!held_) {
    return trace.Emit(runtime::TraceLevel::kInfo, "replica.hold_ended",
                      {{"group", replica_.group().value()}});
  }
  const std::string token = first->ToString();
  trace.Emit(runtime::TraceLevel::kError, "replica.entry_held",
             {{"group", replica_.group().value()},
              {"index", first->index.value()},
              {"error", held_->Explain()},
              {"advice", absl::StrCat("deploy a corrected program, or let the entry fail with "
                                      "`lockstep entry skip ",
                                      token, "` (docs/operations/divergence.md)")}});
}

absl::Status EntryHold::CheckNotHeld() const {
  return held_ ? HeldError(held_->entry) : absl::OkStatus();
}

bool EntryHold::MayAppend(const raft::Payload& payload) const {
  using enum EntryDecision::Verb;
  const std::optional<EntryDecision> decision = DecisionIn(payload);
  // Nothing can shorten a held log, and the decision needs room. But the applier may need a claim
  // for the entries before the held one.
  if (!decision) return !held_ || HasBuildClaimCommand(payload);
  if (replica_.agreed_version() < kEntryDecisionVersion) return false;
  if (decision->verb == kAbort || decision->verb == kLift) return true;
  const raft::Raft& log = replica_.raft();
  const EntryToken entry = TokenOf(*decision);
  if (entry.index <= std::max(begun_, log.applied()) || !HasInLog(entry)) return false;
  if (decision->verb == kPrepare) return true;
  // The replicas' answers hold only while nothing has let them go on.
  if (decision->prepared_at <= entry.index || decision->prepared_at > log.commit()) return false;
  for (raft::Index at = decision->prepared_at; at <= log.last_index(); ++at) {
    const std::optional<EntryDecision> earlier = DecisionIn(log.EntryAt(at).payload);
    const bool is_about_entry = earlier && TokenOf(*earlier) == entry;
    if (is_about_entry ? earlier->verb != kPrepare : at == decision->prepared_at) return false;
  }
  return true;
}

void EntryHold::LimitCommit(raft::Message& message) {
  FollowLog();
  const raft::Index commit = replica_.raft().commit();
  const auto limit = [&](raft::Index& told, raft::Index reached) {
    const raft::Index safe = skips_.SafeToCommit(reached, commit);
    marks::Sometimes(safe < reached, {"hold.commit_limited"});
    if (safe < reached) told = safe;
  };
  if (auto* const append = std::get_if<raft::AppendRequest>(&message.body)) {
    limit(append->commit, std::min(append->commit, append->prev_index + append->entries.size()));
  } else if (auto* const heartbeat = std::get_if<raft::Heartbeat>(&message.body)) {
    limit(heartbeat->commit, heartbeat->commit);
  }
}

void EntryHold::Send(GroupId group, raft::Message message) {
  LimitCommit(message);
  replica_.peers_.Send(group, std::move(message));
}

bool EntryHold::MustWaitAt(raft::Index index) {
  FollowLog();
  if (!held_ || held_->entry.index != index || fetches_from_) return false;
  // That build may have answered the entry, which the next process must still know.
  const bool is_unverified = replica_.replay_->builds() != nullptr &&
                             FollowsCutRun(*journal_, replica_.group(), replica_.options_.replay);
  if (!is_unverified) replica_.replay_->OnHeld();
  return true;
}

absl::Status EntryHold::OnEntry(const raft::Entry& entry, bool is_skipped) {
  if (const std::optional<NodeId> voter = std::exchange(fetches_from_, std::nullopt)) {
    CHECK(held_.has_value()) << "a replica that is not held gives up its state";
    marks::Reach({"hold.state_fetched"});
    return NeedsOtherStateError(absl::StrCat("member ", absl::Hex(voter->value()),
                                             " has applied the entry at index ",
                                             entry.index.value(), ", at which this one is held"));
  }
  if (base::AreCostlyChecksOn()) {
    CHECK(!held_ || entry.index < held_->entry.index) << "a replica passes its hold";
    for (const Prepared& one : prepared_)
      CHECK_LT(entry.index, one.entry.index) << "an entry begins while an operator decides on it";
    for (const CrashRecord& one : crashes_) {
      CHECK(entry.index.value() < one.index || UndecidedCrashAt(TokenOf(one)) == nullptr)
          << "an entry that has crashed begins again without a decision";
    }
  }
  begun_ = entry.index;
  if (!is_skipped) return absl::OkStatus();
  replica_.environment_.trace.Emit(
      runtime::TraceLevel::kWarning, "replica.entry_skipped",
      {{"group", replica_.group().value()},
       {"index", entry.index.value()},
       {"advice",
        absl::StrCat(
            "what crashed in it is refused until the state machine version rises, or until "
            "`lockstep entry retry ",
            EntryToken::Of(replica_.group(), entry).ToString(), "`")}});
  // A member that was down during a forced skip may have applied the entry. Its replay must differ.
  // Such a member never gets past the decision.
  if (journal_ == nullptr) return absl::OkStatus();
  const GroupOutcomes& known = journal_->Of(replica_.group());
  const bool has_followed_skips =
      std::ranges::all_of(skips_.Of(EntryToken::Of(replica_.group(), entry)),
                          [&](const EntrySkip& skip) { return skip.decided_at < known.end(); });
  const bool has_crashed =
      std::ranges::count(crashes_, entry.index.value(), &CrashRecord::index) > 0;
  if (!has_crashed && !has_followed_skips && known.At(entry.index))
    journal_->Record(replica_.group(), entry.index, {});
  return absl::OkStatus();
}

void EntryHold::OnCrash(const raft::Entry* entry, CrashCause cause) {
  if (journal_ == nullptr) return;
  suspects_loop_ = cause == CrashCause::kEndlessLoop;
  journal_->crashes().Add(RecordOf(*entry, cause));
}

CrashRecord EntryHold::RecordOf(const raft::Entry& entry, CrashCause cause) const {
  return {.program = program_,
          .group = replica_.group().value(),
          .index = entry.index.value(),
          .checksum = EntryToken::Of(replica_.group(), entry).checksum,
          .cause = cause,
          .culprit = skips_.Running()};
}

void EntryHold::OnStepBegun(const raft::Entry& entry) {
  if (journal_ == nullptr) return;
  CrashFile& file = journal_->crashes();
  const fiber::Scheduler& scheduler = replica_.environment_.scheduler;
  // A process that ends within the recovered log does not count as an unclean stop.
  if (entry.index > recovered_ && !file.IsWatching(scheduler.now())) return;
  // An entry with an outcome has returned before.
  if (entry.index < journal_->Of(replica_.group()).end()) return;
  watched_step_.emplace(*scheduler.current(), file, RecordOf(entry, CrashCause::kSilentEnd));
}

void EntryHold::OnDescribed() {
  if (journal_ != nullptr) journal_->crashes().NoteDescribed();
}

void EntryHold::OnReturned(const raft::Entry& entry) {
  if (!suspects_loop_) return;
  suspects_loop_ = false;
  journal_->crashes().Erase(replica_.group(), [&](const CrashRecord& record) {
    return record.index == entry.index.value() && record.cause == CrashCause::kEndlessLoop;
  });
}

EntryView EntryHold::ViewOf(const EntryToken& entry) {
  FollowLog();
  const raft::Raft& log = replica_.raft();
  const raft::Index earlier =
      journal_ != nullptr ? LastApplied(journal_->groups(), replica_.group()) : raft::Index(0);
  EntryView view{
      .has_applied = replica_.applier_->applied().index >= entry.index,
      .has_begun = std::max({begun_, earlier, log.applied(), log.snapshot().index}) >= entry.index,
      .is_serving =
          replica_.CheckReadable().ok() && raft::IsVoter(log.configuration(), replica_.id()),
      .is_dormant = replica_.is_dormant(),
      .commit = log.commit(),
      .applied = replica_.applier_->applied().index,
      .last_skip = skips_.LastDecision(),
      .agreed_version = replica_.agreed_version(),
      .leader = replica_.leader()};
  if (const CrashRecord* const crash = UndecidedCrashAt(entry)) {
    view.has_crashed = true;
    view.call = crash->culprit.call;
    view.handler = crash->culprit.handler;
  }
  for (const Prepared& one : prepared_) {
    if (one.entry == entry) view.prepared_at = one.at;
  }
  for (const EntrySkip& skip : skips_.Of(entry)) {
    view.skipped_at = std::max(view.skipped_at, skip.decided_at);
    view.is_refusing |= skip.is_refusing;
  }
  for (const ReplicaId one : MembersBefore(log, entry.index))
    view.replicas.push_back(replica_.ids().NodeOf(one));
  return view;
}

absl::StatusOr<raft::Index> EntryHold::Decide(Fiber& fiber, const EntryDecision& decision,
                                              MonoTime deadline) {
  if (replica_.raft().role() != raft::Role::kLeader)
    return absl::UnavailableError("the group has no leader");
  // No session has the id 0, so no replica takes the entry for a request of its own.
  const RequestNumber number(replica_.environment_.random.Draw("decision.id") | 1);
  const std::string command = EncodeEntryDecision(decision);
  const auto payload = std::make_shared<const std::string>(
      EncodeEnvelope({EnvelopeKind::kAgree, SessionId(0), number, {}, {}, command}));
  if (!MayAppend(payload))
    return absl::AbortedError("the entry was applied or decided in the meantime; try again");
  deciding_[number] = raft::Index(0);
  const absl::Cleanup end = [&] { deciding_.erase(number); };
  replica_.WakeUp();
  replica_.ReceiveForward(replica_.environment_.node,
                          {replica_.group(), SessionId(0), {}, {{number, payload}}, true});
  for (; fiber.now() < deadline; fiber.SleepFor(kDecisionPollPause)) {
    FollowLog();
    if (const raft::Index at = deciding_[number]; at > raft::Index(0)) return at;
  }
  return absl::DeadlineExceededError("the decision was not committed in time; try again");
}

absl::Status EntryHold::Retry(Fiber& fiber, const EntryToken& entry, MonoTime deadline) {
  const auto is_of_entry = [&](const CrashRecord& record) { return TokenOf(record) == entry; };
  if (journal_ != nullptr && journal_->crashes().Erase(replica_.group(), is_of_entry))
    journal_->crashes().Sync(fiber);
  std::erase_if(crashes_, is_of_entry);
  FollowLog();
  if (replica_.AwaitApplied(fiber, entry.index, deadline)) return absl::OkStatus();
  return absl::DeadlineExceededError("it has not finished the entry yet");
}

void EntryHold::FetchStateOf(NodeId voter, const EntryToken& entry) {
  FollowLog();
  const raft::Raft& log = replica_.raft();
  const bool waits_there = held_ && held_->entry == entry && log.applied() + 1 == entry.index &&
                           log.commit() >= entry.index;
  // A sole voter would never be sent a snapshot.
  if (!waits_there || IsBeingDecided(entry) || log.configuration().voters.size() < 2) return;
  fetches_from_ = voter;
  replica_.applier_->Enqueue({});
}

}  // namespace lockstep::replica
