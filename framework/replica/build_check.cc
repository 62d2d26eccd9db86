#include "framework/replica/build_check.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/raft/configuration.h"
#include "framework/raft/quorum.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/group_build.h"
#include "framework/replica/malformed_row.h"

namespace lockstep::replica {
namespace {

// One request gets the outcomes of so many entries, and holds for so long.
constexpr limits::Tunable<uint64_t> kRequestedOutcomes{"builds.requested_outcomes", 16'384, 1, 8};
constexpr Duration kRequestLifetime = Seconds(2);
constexpr Duration kRepeatedRequestPause = Milliseconds(100);
// Members that are restarted together connect within this time.
constexpr Duration kAbsentVoterTimeout = Seconds(2);
constexpr Duration kBuildLease = kAbsentVoterTimeout / 2;
// A voter that stays connected and reports nothing must not stop the group.
constexpr Duration kSilentVoterTimeout = Seconds(5);
constexpr Duration kRepeatedSnapshotPause = Seconds(2);
constexpr Duration kBuildNamingTimeout = Seconds(1);
constexpr Duration kClaimPollPause = Milliseconds(20);
constexpr Duration kCommitPollPause = Milliseconds(5);
// A leader keeps the outcomes that a lagging follower will ask for, up to 8 MiB of them.
constexpr uint64_t kOutcomesKeptForFollowers = uint64_t{1} << 20;
// A follower that has told nothing is taken to have applied all but so many of its entries.
constexpr uint64_t kAssumedUnappliedEntries = 4096;

bool AwaitsSnapshot(const raft::Raft& log) { return log.applied() < log.snapshot().index; }

raft::Term LastTermOf(const raft::Raft& log) { return log.TermAt(log.last_index()); }

std::vector<raft::Index> UnappliedConfigurations(const raft::Raft& log) {
  std::vector<raft::Index> found;
  for (raft::Index at = std::max(log.applied() + 1, log.first_index()); at <= log.last_index();
       ++at) {
    if (log.EntryAt(at).kind == raft::EntryKind::kConfiguration) found.push_back(at);
  }
  return found;
}

// With a single unapplied change of members, a replica only campaigns later.
bool MustApplyToCampaign(const raft::Raft& log) {
  if (AwaitsSnapshot(log)) return true;
  const std::vector<raft::Index> changes = UnappliedConfigurations(log);
  return changes.size() > 1 && changes.front() <= log.commit();
}

bool IsCommitted(const BuildClaim& claim, const raft::Raft& log) {
  // A snapshot may have replaced the claim with another entry.
  if (AwaitsSnapshot(log)) return false;
  if (claim.index <= log.commit()) return true;
  // The leader that proposed the second change had applied the first. So it had committed the
  // claims of earlier leaders, and its own for the entries before that change.
  const std::vector<raft::Index> changes = UnappliedConfigurations(log);
  return changes.size() > 1 && claim.from <= changes[0] && claim.index < changes[1];
}

// A learner with the longest log must apply its promotion before anybody can be elected.
bool VotesOrWill(const raft::Raft& log, ReplicaId self) {
  const auto promotes = [&](raft::Index at) {
    return raft::IsVoter(*log.EntryAt(at).configuration, self);
  };
  return raft::IsVoter(log.configuration(), self) ||
         std::ranges::any_of(UnappliedConfigurations(log), promotes);
}

}  // namespace

BuildCheck::BuildCheck(const Parts& parts) : parts_(parts) {
  // An answer to this node's previous process must not count.
  if (is_on()) last_request_ = parts.environment.random.Draw("builds.request") >> 1;
}

void BuildCheck::Start(const Past& past) {
  past_ = past;
  started_at_ = now();
  BeginProbation();
  const bool is_unverified = !past.unverified.is_refused && past.unverified.index > raft::Index(0);
  // The voters are not known yet.
  Announce({past.replays_to.has_value() || is_unverified, /*is_needed=*/true});
}

absl::Status BuildCheck::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kGroupBuildKey));
  const uint64_t before = group_build_;
  group_build_ = row && row->size() == sizeof(uint64_t) ? base::ReadBigEndian(*row) : 0;
  // The pause before the next snapshot is this replica's time to name its build.
  if (wanted_state_ && difference_) differed_at_ = now();
  if (wanted_state_ && before != parts_.build && group_build_ == parts_.build)
    ReportOwnBuildNamed();
  RETURN_IF_ERROR(claims_.Load(fiber, view));
  held_.clear();
  held_digests_.clear();
  awaited_.reset();
  wanted_state_.reset();
  lease_end_ = {};
  has_replaced_state_ |= own_from_.has_value();
  own_from_.reset();
  return absl::OkStatus();
}

void BuildCheck::Note(const raft::Entry& entry, EntryOutcome outcome, bool needs_peer,
                      std::string_view agreed) {
  if (!own_from_) own_from_ = entry.index;
  refuses_state_ = false;
  if (base::AreCostlyChecksOn())
    CHECK_LE(*own_from_, entry.index) << "entries repeat although no state was loaded";
  claims_.Follow(parts_.replica.raft());
  if (needs_peer && !NeedsNoPeer(entry.index)) {
    CHECK(held_.empty() || held_.back().index < entry.index);
    if (base::AreCostlyChecksOn() && !held_.empty())
      CHECK_EQ(held_.back().named_build, group_build_) << "two builds would wait for each other";
    held_.push_back({entry.index, entry.term, outcome, group_build_, group_build_});
  }
  const std::optional<uint64_t> named = BuildNamedBy(agreed);
  if (!named || *named == group_build_) return;
  group_build_ = *named;
  named_at_ = entry.index;
  AnnounceClusterBuild();
}

bool BuildCheck::NeedsNoPeer(raft::Index index) const {
  if (group_build_ != parts_.build) return group_build_ == 0 && is_unnamed_;
  return HasLease() && !IsOnProbation() && index >= std::max(disputed_to_, claims_.last_index()) &&
         Votes(parts_.environment.node);
}

// Any claim stops the other builds, but only a committed one entitles this build.
uint64_t BuildCheck::DecidingBuild(raft::Index index, uint64_t named) const {
  const raft::Raft& log = parts_.replica.raft();
  uint64_t build = named;
  for (const BuildClaim& claim : claims_.unapplied()) {
    if (claim.Covers(index) && (claim.build != parts_.build || IsCommitted(claim, log)))
      build = claim.build;
  }
  return build;
}

bool BuildCheck::ChangesHandsAt(raft::Index index) const {
  return !held_.empty() && DecidingBuild(index, group_build_) !=
                               DecidingBuild(held_.back().index, held_.back().named_build);
}

bool BuildCheck::MayStallAt(const raft::Entry& entry) const {
  if (!is_on() || parts_.is_accepted || entry.kind != raft::EntryKind::kCommand) return false;
  const uint64_t deciding = DecidingBuild(entry.index, group_build_);
  return deciding != 0 && deciding != parts_.build && !parts_.known->At(entry.index) &&
         !HasReporterWithState(entry.index) && !LeaderTakesNoPart();
}

// The leader of a later term may have passed this replica over, while an earlier one renewed it.
bool BuildCheck::HasLease() const {
  return (now() < lease_end_ && lease_term_ == parts_.replica.raft().term()) || KnowsAllClaims();
}

void BuildCheck::RenewLease() {
  lease_end_ = now() + kBuildLease;
  lease_term_ = parts_.replica.raft().term();
}

// Until a leader has committed in its term, a claim in another log could yet be committed.
bool BuildCheck::KnowsAllClaims() const {
  const raft::Raft& log = parts_.replica.raft();
  return Leads() && log.TermAt(log.commit()) == log.term();
}

// Such a leader cannot shorten its log either, which bounds what this replica is sent.
bool BuildCheck::IsStalled() const {
  if (!waits_since_ || held_.empty() || now() < *waits_since_ + kAbsentVoterTimeout) return false;
  const auto leader = peers_.find(parts_.replica.leader());
  return leader != peers_.end() && leader->second.last.applied < held_.front().index;
}

bool BuildCheck::HoldsBack(const EntryDigest& digest, std::string_view agreed) {
  if (held_.empty()) return false;
  held_digests_.emplace_back(digest, agreed);
  return true;
}

absl::Status BuildCheck::Confirm(Fiber& fiber, HashHistory* hashes) {
  CHECK(!held_.empty() || held_digests_.empty()) << "the history of hashes would have a gap";
  if (held_.empty()) return absl::OkStatus();
  const raft::Index last = held_.back().index;
  const absl::Status awaited = AwaitOutcomes(fiber);
  waits_since_.reset();
  if (NeedsOtherState(awaited)) wanted_state_ = held_.front().index;
  has_given_up_state_ |= NeedsOtherState(awaited);
  RETURN_IF_ERROR(awaited);
  for (const auto& [digest, agreed] : held_digests_) hashes->Add(digest, agreed);
  held_digests_.clear();
  for (auto& [node, peer] : peers_) peer.outcomes.DropUpTo(last);
  return absl::OkStatus();
}

absl::Status BuildCheck::AwaitOutcomes(Fiber& fiber) {
  MonoTime& since = waits_since_.emplace(now());
  decides_batch_ = false;
  lease_request_.reset();
  // If the voters differ among themselves, this replica breaks the tie. By fetching the state of
  // one that has diverged, it would turn that state into the majority's.
  const auto is_confirmed = [this](const HeldEntry& entry) {
    int lead = 0;
    for (const auto& [node, peer] : peers_) {
      if (const std::optional<EntryOutcome> outcome = peer.outcomes.At(entry.index))
        lead += outcome->Matches(entry.outcome) ? 1 : -1;
    }
    return lead >= 0;
  };
  while (!held_.empty()) {
    HeldEntry& entry = held_.front();
    claims_.Follow(parts_.replica.raft());
    entry.group_build = DecidingBuild(entry.index, entry.named_build);
    std::optional<absl::Status> verdict;
    if (LeaderHasOwnBuild()) RenewLease();
    if (!ReportedOutcome(entry.index)) {
      verdict = JudgeUnconfirmed(entry, since);
    } else if (is_confirmed(entry)) {
      marks::Reach({"builds.outcome_confirmed"});
      verdict = absl::OkStatus();
      since = now();
    } else if (!HasReporterWithState(entry.index)) {
      // No snapshot would come, and this replica may have the last state.
      verdict = JudgeUnconfirmed(entry, since);
    } else {
      NoteDifferingPeers(entry);
      verdict = JudgeDifference(entry, since);
      if (verdict) NoteDifference(entry);
    }
    if (verdict) {
      RETURN_IF_ERROR(*verdict);
      held_.pop_front();
      awaited_.reset();
      continue;
    }
    if (is_claiming_) {
      Claim(fiber, entry.index);
      continue;
    }
    // Under load, an earlier request brings this outcome too.
    const bool is_requested = asked_at_ && entry.index >= asked_from_ &&
                              entry.index < asked_from_ + kRequestedOutcomes() &&
                              now() < *asked_at_ + kRequestLifetime / 2;
    if (!is_requested || now() >= std::max(since, *asked_at_) + kRepeatedRequestPause)
      Ask(entry.index);
    // No report tells a new leader that its first entry is committed.
    const bool awaits_commit = Leads() && !KnowsAllClaims();
    reported_.Wait(fiber, now() + (awaits_commit ? kCommitPollPause : kRepeatedRequestPause));
  }
  return absl::OkStatus();
}

// Any voter's. They are equal unless one has diverged.
std::optional<EntryOutcome> BuildCheck::ReportedOutcome(raft::Index index) const {
  for (const auto& [node, peer] : peers_) {
    if (const std::optional<EntryOutcome> outcome = peer.outcomes.At(index)) return outcome;
  }
  return std::nullopt;
}

bool BuildCheck::HasReporterWithState(raft::Index index) const {
  return std::ranges::any_of(peers_, [index](const auto& one) {
    const Peer& peer = one.second;
    return peer.last.has_state && peer.outcomes.At(index);
  });
}

absl::Status BuildCheck::Refusal(const HeldEntry& entry) const {
  return absl::AbortedError(absl::StrCat(
      "this program applies ", Name(entry), kDiffersFromMembers, ". Nothing of it was stored. ",
      entry.group_build == parts_.build
          ? "It has their build id, so start it with their flags, environment and libraries"
          : "Start that program here",
      ". To deploy a change, put it under a new version"));
}

absl::Status BuildCheck::Forgotten(const std::string& entry) {
  marks::Reach({"builds.forgotten_outcome_takes_snapshot"});
  return NeedsOtherStateError(absl::StrCat("another program may have applied ", entry,
                                           ", and no member remembers the outcome"));
}

// A refusal ends the process with all its groups. So the others must all go on without this member,
// a majority must still run the program to go back to, and no group here may need this one.
std::optional<absl::Status> BuildCheck::JudgeDifference(const HeldEntry& entry,
                                                        MonoTime since) const {
  const bool is_other = entry.group_build != 0 && entry.group_build != parts_.build;
  const bool is_outvoted = is_other && HasMajority(entry.group_build, since);
  const std::optional<bool> is_misconfigured = DiffersFromAllSeniors(entry);
  // This member may have applied an entry that the others then skipped by force. It sees that only
  // once it has as much of the log as they have applied.
  const raft::Index commit = parts_.replica.raft().commit();
  const bool may_precede_skip =
      EntryHold::Of(parts_.replica).ViewOf({parts_.replica.group(), entry.index}).last_skip >
          entry.index ||
      std::ranges::any_of(peers_,
                          [&](const auto& one) { return one.second.last.applied > commit; });
  const bool has_node = parts_.founding != nullptr && parts_.founding->node_need;
  const ProgramNeed need = has_node ? parts_.founding->node_need() : ProgramNeed();
  const bool is_spare = is_outvoted && IsAlone() && !need.is_needed && !IsNeeded();
  if (!may_precede_skip && !need.must_replay && (is_spare || is_misconfigured.value_or(false))) {
    marks::Reach({"builds.difference_refused"});
    return Refusal(entry);
  }
  const Survey survey = SurveyOn(entry, since);
  const bool may_learn_more =
      is_outvoted || is_misconfigured.value_or(true) || !survey.is_complete || survey.lacks_voter;
  if (may_learn_more && now() < since + kAbsentVoterTimeout) return std::nullopt;
  // Otherwise a busy group would send one snapshot after the other.
  if (is_other && difference_ && now() < differed_at_ + kRepeatedSnapshotPause) return std::nullopt;
  marks::Reach({"builds.difference_takes_snapshot"});
  return NeedsOtherStateError(
      absl::StrCat("another program has applied ", Name(entry),
                   " differently; if this repeats, the program has changed without a new version"));
}

std::optional<absl::Status> BuildCheck::JudgeUnconfirmed(const HeldEntry& entry, MonoTime since) {
  if (MayLackClaim(entry)) return JudgeBeforeClaim(entry, since);
  if (entry.group_build != parts_.build) return JudgeUnreported(entry, since);
  // A voter without a leader decides without a claim where MayDecideAlone allows it.
  if (Leads() || LacksLeader(since)) {
    const Survey others = SurveyOtherBuilds(entry);
    if (others.is_promised) return std::nullopt;
    if (others.is_forgotten) return Forgotten(Name(entry));
  }
  std::optional<absl::Status> verdict =
      HasLease() ? absl::OkStatus() : JudgeWithoutLease(entry, since);
  if (!verdict || !verdict->ok()) return verdict;
  if (MustAwaitAsLearner(entry, since)) return std::nullopt;
  return IsOnProbation() ? JudgeOnProbation(entry, since) : verdict;
}

// All voters may restart with another build before they apply the entry, and would decide it anew.
bool BuildCheck::MustAwaitAsLearner(const HeldEntry& entry, MonoTime since) const {
  const Replica& replica = parts_.replica;
  if (Votes(parts_.environment.node) || replica.is_dormant() || LeaderTakesNoPart()) return false;
  if (LacksLeader(since) && VotesOrWill(replica.raft(), replica.id())) return false;
  return std::ranges::none_of(OtherVoters(), [&](NodeId voter) {
    const auto peer = peers_.find(voter);
    if (peer == peers_.end()) return false;
    // A report at the end of a batch shows that batch only among the recorded outcomes.
    const BuildReport& report = peer->second.last;
    return report.applied >= entry.index || report.Remembers(entry.index);
  });
}

std::optional<absl::Status> BuildCheck::JudgeUnreported(const HeldEntry& entry, MonoTime since) {
  if (decides_batch_ || AppliesFreely(entry)) {
    decides_batch_ = Leads();
    is_unnamed_ |= group_build_ == 0 && Leads();
    return absl::OkStatus();
  }
  const Survey survey = SurveyOn(entry, since);
  const Duration waited = now() - since;
  // A voter that has just returned, or got its state, needs its time to report too.
  const MonoTime patience_end =
      std::max({since, awaited_at_, fetch_awaited_at_, NoteLatestReturn()}) + kSilentVoterTimeout;
  if (MustAwaitFetchingMajority(entry, since)) return std::nullopt;
  if ((!survey.is_complete || survey.is_promised) && now() < patience_end) return std::nullopt;
  if (survey.is_forgotten) return Forgotten(Name(entry));
  if (parts_.replica.is_dormant() && waited >= kAbsentVoterTimeout) {
    return NeedsOtherStateError(absl::StrCat("another build has applied ", Name(entry),
                                             ", and this replica has moved away"));
  }
  if (!Leads()) {
    // A voter with the group's build may be stuck too, and must go first.
    if (!IsStuck(survey.is_promised ? patience_end : since)) return std::nullopt;
    if (AwaitsSnapshot(parts_.replica.raft())) return Forgotten(Name(entry));
    return MustAwaitWithoutLeader(entry, since) ? std::nullopt : std::optional(absl::OkStatus());
  }
  // An absent voter may still have its lease.
  if (survey.lacks_voter && entry.group_build != 0 && waited < kAbsentVoterTimeout)
    return std::nullopt;
  if (MustAwaitAbsentVoter(entry, since)) return std::nullopt;
  // Only a majority can tell that no absent voter has applied the entry.
  const auto is_present = [this](ReplicaId voter) -> std::optional<bool> {
    return voter == parts_.replica.id() || CanReach(parts_.replica.ids().NodeOf(voter));
  };
  if (entry.group_build != 0 &&
      raft::Outcome(parts_.replica.raft().configuration(), is_present) != raft::VoteOutcome::kWon) {
    return std::nullopt;
  }
  marks::Reach({"builds.leader_decides"});
  // Otherwise a large state would never arrive in time.
  if (waited >= fetch_patience_) fetch_patience_ *= 2;
  is_claiming_ = entry.group_build != 0 && parts_.replica.agreed_version() >= kGroupBuildVersion;
  decides_batch_ = !is_claiming_;
  return is_claiming_ ? std::nullopt : std::optional(absl::OkStatus());
}

// A log that is as up to date as the peer's was at its claim has that claim, or has replaced it.
bool BuildCheck::MayLackClaim(const HeldEntry& entry) const {
  if (entry.index >= disputed_to_) return false;
  const raft::Raft& log = parts_.replica.raft();
  return std::ranges::any_of(peers_, [&](const auto& one) {
    const auto& [node, peer] = one;
    const BuildReport& report = peer.last;
    // The claim of a peer that is gone may be uncommitted. If it is not, a majority has it.
    const bool counts = report.last_claim <= report.applied || CanReach(node) ||
                        now() < peer.heard_at + kRequestLifetime;
    return counts && report.last_claim > entry.index &&
           (AwaitsSnapshot(log) || std::pair(report.last_term, report.last_claim) >
                                       std::pair(LastTermOf(log), log.last_index()));
  });
}

// The log usually catches up, or a voter reports the outcome.
std::optional<absl::Status> BuildCheck::JudgeBeforeClaim(const HeldEntry& entry,
                                                         MonoTime since) const {
  marks::Reach({"builds.claim_awaited"});
  const Survey survey = SurveyOn(entry, since);
  const bool is_in_vain = (survey.is_forgotten && !survey.is_promised) ||
                          AwaitsSnapshot(parts_.replica.raft()) || parts_.replica.is_dormant();
  if (!is_in_vain || now() < since + kAbsentVoterTimeout) return std::nullopt;
  return Forgotten(Name(entry));
}

void BuildCheck::Claim(Fiber& fiber, raft::Index from) {
  const raft::Raft& log = parts_.replica.raft();
  const raft::Term term = log.term();
  for (; Leads() && log.term() == term; claims_.Follow(log)) {
    const std::vector<BuildClaim>& claims = claims_.unapplied();
    const MonoTime next = now() + kClaimPollPause;
    if (claims.empty() || claims.back().term != term || !claims.back().Covers(from)) {
      // The applier is here, so the proposal gets no answer. The log tells what became of it.
      parts_.replica.ProposeAgreement(fiber, BuildClaimCommand(parts_.build, from, term), next)
          .IgnoreError();
    } else if (claims.back().index <= log.commit()) {
      marks::Reach({"builds.claim_committed"});
      ReportOwnBuildNamed();
      break;
    }
    if (now() < next) fiber.SleepFor(next - now());
  }
  is_claiming_ = false;
}

// This replica has the group's build, but a leader with another one may have passed it over.
std::optional<absl::Status> BuildCheck::JudgeWithoutLease(const HeldEntry& entry, MonoTime since) {
  if (parts_.replica.is_dormant() || LeaderTakesNoPart()) return absl::OkStatus();
  // A voter with another build and a longer log may wait for this outcome before it can campaign.
  // Nobody waits for a learner's. Peers must not confirm an outcome that a snapshot may contradict.
  const MonoTime waits_since = std::max(since, NoteLatestReturn());
  if (IsStuck(waits_since) ||
      (LacksLeader(waits_since) && VotesOrWill(parts_.replica.raft(), parts_.replica.id())))
    return AwaitsSnapshot(parts_.replica.raft()) ? Forgotten(Name(entry)) : absl::OkStatus();
  if (!lease_request_) {
    lease_request_ = last_request_ + 1;
    Ask(entry.index);
  }
  const BuildReport* const leader = LeaderAnswer();
  if (leader == nullptr && BlocksLeader(entry, since)) {
    marks::Reach({"builds.full_log_takes_snapshot"});
    return Forgotten(Name(entry));
  }
  if (leader == nullptr || leader->Keeps(entry.index)) return std::nullopt;
  if (leader->has_state && leader->applied >= entry.index) return Forgotten(Name(entry));
  // The leader has heard of this replica, and waits for its outcomes if it is a voter.
  if (!Votes(parts_.environment.node)) return std::nullopt;
  marks::Reach({"builds.lease_from_other_build"});
  RenewLease();
  return absl::OkStatus();
}

const BuildReport* BuildCheck::LeaderAnswer() const {
  const auto leader = peers_.find(parts_.replica.leader());
  if (!lease_request_ || leader == peers_.end()) return nullptr;
  const BuildReport& report = leader->second.last;
  const bool is_current = report.answered >= *lease_request_ && report.answered <= last_request_ &&
                          report.last_term == parts_.replica.raft().term();
  return is_current ? &report : nullptr;
}

bool BuildCheck::LeaderHasOwnBuild() const {
  const BuildReport* const leader = LeaderAnswer();
  return leader != nullptr && leader->build == parts_.build;
}

// A leader answers only after it has committed in its term. It may need this replica for that,
// whose full log takes no entry until the applier goes on. A snapshot ends the circle. Taking more
// entries would too, but the leader may have gigabytes of them in its files.
bool BuildCheck::BlocksLeader(const HeldEntry& entry, MonoTime since) const {
  const auto leader = peers_.find(parts_.replica.leader());
  if (leader == peers_.end() || held_off_at_ < since + kAbsentVoterTimeout) return false;
  const BuildReport& report = leader->second.last;
  return leader->second.heard_at >= since && report.has_state && report.applied >= entry.index &&
         !report.Keeps(entry.index);
}

// Nobody would decide then.
bool BuildCheck::LeaderTakesNoPart() const {
  const NodeId leader = parts_.replica.leader();
  const uint32_t speaks = leader == NodeId(0) ? 0 : parts_.peers.VersionOf(leader);
  if (speaks < kGroupBuildVersion) return speaks > 0;
  const auto peer = peers_.find(leader);
  return peer != peers_.end() && peer->second.has_reported && peer->second.last.build == 0 &&
         now() < peer->second.heard_at + kRequestLifetime;
}

bool BuildCheck::LacksLeader(MonoTime since) const {
  return parts_.replica.leader() == NodeId(0) && now() - since >= kSilentVoterTimeout &&
         HasMajority(std::nullopt, now() - kRequestLifetime, /*counts_fetching=*/true);
}

// If a majority must apply before it campaigns, no leader will come. Any other replica waits for
// the election: the majority may have just returned, and an absent voter may have answered the
// entry.
bool BuildCheck::IsStuck(MonoTime since) const {
  return LacksLeader(since) && MustApplyToCampaign(parts_.replica.raft());
}

bool BuildCheck::AppliesFreely(const HeldEntry& entry) const {
  if (!Leads()) return (entry.group_build == 0 && is_unnamed_) || LeaderTakesNoPart();
  // No follower applies a leader's own entry before that leader has reported it.
  return entry.group_build == 0 && entry.term == parts_.replica.raft().term();
}

BuildCheck::Survey BuildCheck::SurveyOn(const HeldEntry& entry, MonoTime since) const {
  Survey survey;
  for (const NodeId node : OtherVoters()) {
    const auto peer = peers_.find(node);
    if (!CanReach(node)) {
      survey.lacks_voter = true;
    } else if (peer == peers_.end() || peer->second.heard_at < since) {
      survey.is_complete = false;
    } else if (const BuildReport& report = peer->second.last; report.has_state) {
      const bool has_applied = report.applied >= entry.index;
      const bool keeps = report.Keeps(entry.index);
      survey.is_promised |= keeps || (!has_applied && report.WillApplyWith(entry.group_build));
      survey.is_forgotten |= has_applied && !keeps;
    }
  }
  return survey;
}

BuildCheck::Survey BuildCheck::SurveyOtherBuilds(const HeldEntry& entry) const {
  Survey survey;
  for (const NodeId node : OtherVoters()) {
    const auto peer = peers_.find(node);
    if (peer == peers_.end() || !CanReach(node)) continue;
    const BuildReport& report = peer->second.last;
    const bool is_current = report.has_state && now() < peer->second.heard_at + kRequestLifetime;
    if (!is_current || report.build == parts_.build || report.applied < entry.index) continue;
    const bool keeps = report.Keeps(entry.index);
    survey.is_promised |= keeps;
    survey.is_forgotten |= !keeps;
  }
  return survey;
}

// Counts the peers that have reported since then.
bool BuildCheck::HasMajority(std::optional<uint64_t> build, MonoTime since,
                             bool counts_fetching) const {
  const Replica& replica = parts_.replica;
  const auto runs_it = [&](ReplicaId voter) -> std::optional<bool> {
    if (voter == replica.id()) return !build || *build == parts_.build;
    const NodeId node = replica.ids().NodeOf(voter);
    const auto peer = peers_.find(node);
    if (peer == peers_.end() || !CanReach(node) || peer->second.heard_at < since) return false;
    const BuildReport& report = peer->second.last;
    return (report.has_state || (counts_fetching && report.fetches_state)) &&
           (!build || report.build == *build);
  };
  const raft::Configuration& configuration = replica.raft().configuration();
  return !configuration.voters.empty() &&
         raft::Outcome(configuration, runs_it) == raft::VoteOutcome::kWon;
}

bool BuildCheck::IsAlone() const {
  if (!is_main() && !parts_.founding->cluster_build().is_alone) return false;
  return std::ranges::all_of(parts_.replica.members()->members, [this](const Member& member) {
    if (member.id == parts_.environment.node) return true;
    if (!CanReach(member.id)) return false;
    // Only the main group is on all members.
    if (!is_main()) return true;
    const auto peer = peers_.find(member.id);
    return peer != peers_.end() && now() < peer->second.heard_at + kRequestLifetime &&
           peer->second.last.has_state && peer->second.last.build != parts_.build;
  });
}

// With one other voter, an exit would take the quorum. A learner may be promoted at any moment.
bool BuildCheck::IsNeeded() const {
  return group_build_ == parts_.build || OtherVoters().size() < 2 ||
         (group_build_ != 0 && !HasOthersPastOwnBuild());
}

// Members that differ get past the entries of this replica's build only with its snapshots. Before
// a restart, its build may have decided all that it had stored.
bool BuildCheck::HasOthersPastOwnBuild() const {
  const Replica& replica = parts_.replica;
  const raft::Index loaded = own_from_ ? *own_from_ - 1 : replica.raft().applied();
  const auto is_past = [&](ReplicaId voter) -> std::optional<bool> {
    const auto peer = peers_.find(replica.ids().NodeOf(voter));
    return peer != peers_.end() && peer->second.last.has_state &&
           peer->second.last.applied >= std::max(loaded, named_at_);
  };
  const raft::Configuration& configuration = replica.raft().configuration();
  return !configuration.voters.empty() &&
         raft::Outcome(configuration, is_past) == raft::VoteOutcome::kWon;
}

void BuildCheck::AnnounceClusterBuild() {
  if (parts_.founding == nullptr || !parts_.founding->on_build) return;
  const ClusterBuild news{group_build_, group_build_ != parts_.build && IsAlone()};
  if (std::exchange(announced_, news) != news) parts_.founding->on_build(news);
}

void BuildCheck::AnnounceNeed() {
  if (!is_on()) return;
  const Replica& replica = parts_.replica;
  if (replica.is_dormant()) return Announce({});
  // Until this build has passed the log of an unclean stop, that of a rollback would refuse it.
  const raft::Raft& log = replica.raft();
  const raft::Index next = log.applied() + 1;
  const bool is_unverified = !past_.unverified.is_refused && next >= log.first_index() &&
                             next <= log.last_index() &&
                             past_.unverified.Has(next, log.TermAt(next));
  Announce({past_.replays_to > log.applied() || is_unverified, IsNeeded()});
}

void BuildCheck::Announce(ProgramNeed need) {
  if (parts_.founding == nullptr || !parts_.founding->on_need) return;
  if (std::exchange(announced_need_, need) != need)
    parts_.founding->on_need(parts_.replica.group(), need);
}

// A new member's configuration may be old and lack the leader.
std::vector<NodeId> BuildCheck::OtherVoters() const {
  const Replica& replica = parts_.replica;
  const raft::Configuration nodes = replica.ids().NodesOf(replica.raft().configuration());
  std::vector<NodeId> voters = raft::Members(nodes);
  std::erase_if(voters, [&](NodeId node) { return !raft::IsVoter(nodes, node); });
  if (std::ranges::count(voters, replica.leader()) == 0) voters.push_back(replica.leader());
  std::erase(voters, NodeId(0));
  std::erase(voters, parts_.environment.node);
  return voters;
}

bool BuildCheck::Votes(NodeId node) const {
  return raft::IsVoter(parts_.replica.raft().configuration(), parts_.replica.ids().ReplicaAt(node));
}

bool BuildCheck::CanReach(NodeId node) const {
  return parts_.peers.VersionOf(node) >= kGroupBuildVersion;
}

bool BuildCheck::IsHeld() const { return EntryHold::Of(parts_.replica).held().has_value(); }

bool BuildCheck::Leads() const { return parts_.replica.raft().role() == raft::Role::kLeader; }

std::string BuildCheck::Name(const HeldEntry& entry) const {
  const raft::Raft& log = parts_.replica.raft();
  std::string name = absl::StrCat("the entry at index ", entry.index.value(), " of group ",
                                  parts_.replica.group().value());
  // A snapshot may have replaced the log meanwhile.
  if (entry.index >= log.first_index() && entry.index <= log.last_index()) {
    absl::StrAppend(&name, " (", DescribeEntry(parts_.replica.machine(), log.EntryAt(entry.index)),
                    ")");
  }
  return name;
}

void BuildCheck::Ask(raft::Index from) {
  NoteAbsences();
  asked_at_ = now();
  asked_from_ = from;
  BuildReport request = MakeReport();
  request.wanted_from = from;
  request.request = ++last_request_;
  const Replica& replica = parts_.replica;
  std::set<NodeId> asked = {replica.leader()};
  for (const ReplicaId member : replica.raft().AllMembers())
    asked.insert(replica.ids().NodeOf(member));
  asked.erase(parts_.environment.node);
  asked.erase(NodeId(0));
  for (const NodeId node : asked) Send(node, request);
}

void BuildCheck::Receive(NodeId from, BuildReport report) {
  if (report.wanted_from > raft::Index(0)) {
    NoteAbsences();
    Subscriber& subscriber = subscribers_[from];
    subscriber = {report.wanted_from, report.wanted_from + kRequestedOutcomes(),
                  now() + kRequestLifetime, report.request};
    SendOutcomes(from, subscriber);
  }
  if (!is_on()) return;
  // Such a leader does not wait for a learner.
  if (from == parts_.replica.leader() && report.build != parts_.build &&
      !Votes(parts_.environment.node)) {
    lease_end_ = {};
  }
  Peer& peer = peers_[from];
  // A request answers nothing, and must not hide an earlier answer.
  if (report.answered == 0 && report.build == peer.last.build) report.answered = peer.last.answered;
  // If the voters took a learner's word, they might all give up their states.
  if (!report.outcomes.empty() && std::ranges::count(OtherVoters(), from) > 0)
    peer.outcomes.ReplaceFrom(report.first, report.outcomes);
  report.outcomes = {};
  // The leader's state must be the newer one, and must have no build.
  is_unnamed_ |= from == parts_.replica.leader() && report.has_state && report.group_build == 0 &&
                 report.applied >= parts_.replica.raft().applied();
  peer.has_reported = true;
  peer.last = std::move(report);
  peer.heard_at = now();
  peer.differs &= IsSenior(peer);
  disputed_to_ = std::max(disputed_to_, peer.last.last_claim);
  if (peer.last.build != parts_.build) disputed_to_ = std::max(disputed_to_, peer.last.applied + 1);
  reported_.WakeAll();
  AnnounceClusterBuild();
}

void BuildCheck::OnRecorded() {
  CHECK(held_.empty()) << "a batch is stored before its outcomes are confirmed";
  YieldSeniorityIfOutvoted();
  EndProbationAfterRollout();
  std::erase_if(subscribers_, [this](const auto& one) {
    return now() >= one.second.until || one.second.next >= one.second.end;
  });
  for (auto& [node, subscriber] : subscribers_) SendOutcomes(node, subscriber);
  if (!Leads() || group_build_ == 0) return;
  // Otherwise a learner would need a round trip for the first command after each pause.
  for (const ReplicaId learner : parts_.replica.raft().configuration().learners) {
    const NodeId node = parts_.replica.ids().NodeOf(learner);
    if (!subscribers_.contains(node)) Send(node, MakeReport());
  }
}

void BuildCheck::SendOutcomes(NodeId to, Subscriber& subscriber) {
  BuildReport report = MakeReport();
  report.answered = KnowsAllClaims() && !is_claiming_ ? subscriber.request : 0;
  report.first = subscriber.next;
  while (subscriber.next < subscriber.end && report.Remembers(subscriber.next)) {
    report.outcomes.push_back(parts_.known->outcomes[subscriber.next - parts_.known->first]);
    ++subscriber.next;
  }
  Send(to, std::move(report));
}

BuildReport BuildCheck::MakeReport() {
  BuildReport report;
  report.build = parts_.build;
  report.age = now() - started_at_;
  report.cut_offs = cut_offs_;
  report.unverified = past_.unverified;
  report.last_term = LastTermOf(parts_.replica.raft());
  if (!is_on()) return report;
  claims_.Follow(parts_.replica.raft());
  report.last_claim = claims_.last_index();
  report.has_state = parts_.replica.CheckReadable().ok();
  report.fetches_state = wanted_state_.has_value() && !parts_.replica.is_dormant();
  // It may have answered these entries before it lost its state or refused its replay. But those of
  // a conflicting log are other entries than the peers'.
  const std::optional<Divergence>& divergence = parts_.replica.divergence();
  if (!divergence || divergence->is_serving || !divergence->is_conflict) {
    report.kept_from = parts_.known->first;
    report.kept_end = parts_.known->end();
  }
  if (!report.has_state) return report;
  report.is_held = IsHeld();
  report.group_build = group_build_;
  report.applied = parts_.replica.raft().applied();
  report.own_from = own_from_.value_or(report.applied + 1);
  return report;
}

void BuildCheck::Send(NodeId to, BuildReport report) {
  if (!CanReach(to)) return;
  const auto peer = peers_.find(to);
  report.differs = peer != peers_.end() && peer->second.differs;
  wire::StateReport frame;
  frame.group = parts_.replica.group();
  frame.keys = EncodeBuildReport(report);
  if (base::AreCostlyChecksOn())
    CHECK(DecodeBuildReport(frame.keys) == report) << "the peer would read another report";
  parts_.peers.SendFrame(to, std::move(frame));
}

void BuildCheck::RunRound(Fiber& fiber) {
  Replica& replica = parts_.replica;
  if (!is_on()) return;
  NoteAbsences();
  const bool has_leader = Leads() || (replica.leader() != NodeId(0) && CanReach(replica.leader()));
  if (HasLease() && has_leader && !IsHeld()) RenewLease();
  if (Leads() && IsHeld()) return YieldToOtherBuild(fiber);
  AnnounceClusterBuild();
  if (group_build_ == parts_.build || replica.agreed_version() < kGroupBuildVersion ||
      replica.leader() == NodeId(0) || !replica.CheckReadable().ok()) {
    return;
  }
  // Members that differ fetch a large state at different times, and are seldom ready together.
  if ((Leads() && group_build_ == 0) ||
      HasMajority(parts_.build, asked_at_.value_or(now()), /*counts_fetching=*/true)) {
    // After a failure, the next round tries again.
    NameOwnBuild(fiber, fiber.now() + kBuildNamingTimeout).IgnoreError();
  } else if (!asked_at_ || now() >= *asked_at_ + kRequestLifetime / 2) {
    Ask(held_.empty() ? replica.raft().applied() + 1 : held_.front().index);
  }
}

// A corrected program may get past the entry that crashed this one, and only a leader decides.
void BuildCheck::YieldToOtherBuild(Fiber& fiber) {
  const auto heir = std::ranges::find_if(peers_, [this](const auto& one) {
    const auto& [node, peer] = one;
    // One with this build may have a larger stack, and waits too unless that is the group's build.
    const bool waits = peer.last.build != parts_.build || peer.last.build != group_build_;
    return peer.last.has_state && !peer.last.is_held && waits && Votes(node) &&
           now() < peer.heard_at + kBuildLease;
  });
  if (heir == peers_.end()) return;
  // After a failure, the next round tries again.
  parts_.replica.TransferLeadership(fiber, heir->first, fiber.now() + kBuildNamingTimeout)
      .IgnoreError();
}

absl::Status BuildCheck::NameOwnBuild(Fiber& fiber, MonoTime deadline) {
  const uint64_t before = group_build_;
  if (!is_on() || before == parts_.build) return absl::OkStatus();
  RETURN_IF_ERROR(
      parts_.replica.ProposeAgreement(fiber, GroupBuildCommand(parts_.build), deadline));
  if (before != 0) ReportOwnBuildNamed();
  return absl::OkStatus();
}

void BuildCheck::ReportOwnBuildNamed() {
  marks::Reach({"builds.group_build_changed"});
  parts_.environment.trace.Emit(runtime::TraceLevel::kInfo, "replica.build_changed",
                                {{"group", parts_.replica.group().value()},
                                 {"build", absl::StrCat(absl::Hex(parts_.build, absl::kZeroPad16))},
                                 {"is_claim", is_claiming_}});
}

absl::Status BuildCheck::AdoptClusterBuild(Fiber& fiber, MonoTime deadline) {
  if (!is_on() || group_build_ != 0 || is_main()) return absl::OkStatus();
  // This member may be the first to try a new build, which must not decide yet.
  const uint64_t build = parts_.founding->cluster_build().build;
  return parts_.replica.ProposeAgreement(
      fiber, GroupBuildCommand(build != 0 ? build : parts_.build), deadline);
}

raft::Index BuildCheck::UnneededUpTo() const {
  const raft::Raft& core = parts_.replica.raft();
  const raft::Index cut = core.snapshot().index;
  if (!is_on()) return cut;
  raft::Index least = cut;
  // A lagging follower is fed from the log's files (log_feed.h), and asks from what it has applied.
  for (const raft::PeerStatus& peer : core.Peers()) {
    least = std::min(least, peer.match - std::min(peer.match.value(), kAssumedUnappliedEntries));
    const auto known = peers_.find(parts_.replica.ids().NodeOf(peer.id));
    if (known != peers_.end() && now() < known->second.heard_at + kSilentVoterTimeout &&
        known->second.last.has_state) {
      least = std::min(least, known->second.last.applied);
    }
  }
  return cut - least > kOutcomesKeptForFollowers ? cut - kOutcomesKeptForFollowers : least;
}

}  // namespace lockstep::replica
