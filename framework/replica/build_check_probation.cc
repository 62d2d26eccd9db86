// A build id misses flags, variables, files and other libraries, and those change with a restart.
// So for its first minutes, a replica with the group's build stores a batch only after a senior has
// reported the same outcomes. A senior is a voter that has run for longer, so no two replicas wait
// for each other. Most restarts change nothing, so a replica goes on if no senior answers.
#include <algorithm>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/raft/quorum.h"
#include "framework/replica/build_check.h"

namespace lockstep::replica {
namespace {

// Longer than a rolling restart usually takes.
constexpr Duration kProbation = Seconds(300);
// If no voter is much older, the rollout has reached all of them.
constexpr Duration kShortProbation = Seconds(60);
// The founders of a group start within this time, and none of them is a senior.
constexpr Duration kFoundingSpread = Seconds(2);
constexpr Duration kSilentSeniorTimeout = Milliseconds(500);
constexpr Duration kSlowSeniorTimeout = Seconds(2);
constexpr Duration kPassedSeniorPause = Seconds(10);
constexpr int kPassDoublingsMax = 5;
// A replica that differs more often would fetch snapshots forever, and look healthy in between.
constexpr int kOwnDifferencesMax = 3;
// With fewer, an exit would take the quorum.
constexpr size_t kMembersForRefusalMin = 3;

}  // namespace

void BuildCheck::BeginProbation() { probation_end_ = now() + kProbation; }

void BuildCheck::EndProbationAfterRollout() {
  if (!IsOnProbation() || probation_end_ - now() > kProbation - kShortProbation) return;
  const bool has_old_senior = std::ranges::any_of(peers_, [this](const auto& one) {
    const auto& [node, peer] = one;
    const bool is_old =
        !peer.has_reported || peer.last.age > peer.heard_at - started_at_ + kProbation;
    return peer.differs || (CanReach(node) && is_old);
  });
  if (!has_old_senior) probation_end_ = {};
}

// The report's delay can only make the peer look younger.
bool BuildCheck::IsSenior(const Peer& peer) const {
  const bool is_founder = !past_.has_log && has_begun_as_voter_.value_or(true);
  const Duration lead = is_founder ? kFoundingSpread : Duration(0);
  return peer.has_reported && peer.last.age > peer.heard_at - started_at_ + lead;
}

std::optional<absl::Status> BuildCheck::JudgeOnProbation(const HeldEntry& entry, MonoTime since) {
  bool must_wait = false;
  bool is_forgotten = false;
  bool has_no_senior = true;
  for (const NodeId voter : OtherVoters()) {
    must_wait |= MustAwaitOnProbation(voter, entry, since);
    const Peer& peer = peers_[voter];
    is_forgotten |= CanReach(voter) && peer.last.has_state && peer.last.applied >= entry.index &&
                    !peer.last.Keeps(entry.index);
    has_no_senior &= peer.has_reported && !IsSenior(peer) && peer.last.kept_end <= entry.index;
  }
  if (must_wait) return std::nullopt;
  // A new replica needs the whole state in any case.
  if (is_forgotten && !past_.has_log && !has_replaced_state_) return Forgotten(Name(entry));
  if (has_no_senior) probation_end_ = {};
  return absl::OkStatus();
}

bool BuildCheck::MustAwaitOnProbation(NodeId voter, const HeldEntry& entry, MonoTime since) {
  Peer& peer = peers_[voter];
  // The wait for a peer that differs has no timeout.
  if (base::AreCostlyChecksOn())
    CHECK(!peer.differs || IsSenior(peer)) << "two replicas could wait for each other";
  if (!CanReach(voter)) {
    if (!peer.differs || !MayHaveReceived(voter, entry.index)) return false;
    ReportAwaitedVoter(voter, entry, "restart this one with that member's settings");
    return true;
  }
  const bool will_apply =
      IsSenior(peer) && peer.last.WillApplyWith(parts_.build) && peer.last.applied < entry.index;
  if (peer.has_reported && !peer.last.Keeps(entry.index) && !will_apply) return false;
  if (peer.differs) return true;
  if (now() < peer.passed_until) return false;
  const bool has_answered = peer.has_reported && peer.heard_at >= since;
  const Duration waited = now() - std::max(since, awaited_at_);
  if (waited < (has_answered ? kSlowSeniorTimeout : kSilentSeniorTimeout)) return true;
  marks::Reach({"builds.senior_passed_over"});
  peer.passed_until =
      now() + kPassedSeniorPause * (1 << std::min(peer.passes++, kPassDoublingsMax));
  return false;
}

void BuildCheck::NoteDifferingPeers(const HeldEntry& entry) {
  if (entry.group_build != parts_.build) return;
  BeginProbation();
  for (auto& [node, peer] : peers_) {
    peer.differs |= peer.outcomes.At(entry.index) && peer.last.build == parts_.build &&
                    peer.last.own_from <= entry.index && IsSenior(peer);
  }
}

// Otherwise the majority would fetch this replica's state after each differing command. The batch
// has ended, so the next report shows all that this replica has applied as a senior.
void BuildCheck::YieldSeniorityIfOutvoted() {
  if (std::ranges::none_of(peers_, [](const auto& one) { return one.second.last.differs; })) return;
  const auto differs = [this](ReplicaId voter) -> std::optional<bool> {
    const auto peer = peers_.find(parts_.replica.ids().NodeOf(voter));
    return peer != peers_.end() && peer->second.last.differs && CanReach(peer->first);
  };
  if (raft::Outcome(parts_.replica.raft().configuration(), differs) != raft::VoteOutcome::kWon)
    return;
  marks::Reach({"builds.seniority_yielded"});
  for (auto& [node, peer] : peers_) peer.last.differs = false;
  past_.has_log = true;
  started_at_ = now();
  BeginProbation();
}

// At first only the youngest member can find this, so no two exit at once.
std::optional<bool> BuildCheck::DiffersFromAllSeniors(const HeldEntry& entry) const {
  const std::vector<Member>& members = parts_.replica.members()->members;
  if (entry.group_build != parts_.build || members.size() < kMembersForRefusalMin) return false;
  // Another founder is no senior, but may yet confirm this replica's outcome.
  const auto may_confirm = [&](const auto& one) {
    const auto& [node, peer] = one;
    return CanReach(node) && Votes(node) && peer.last.WillApplyWith(parts_.build) &&
           peer.last.applied < entry.index;
  };
  if (!past_.has_log && std::ranges::any_of(peers_, may_confirm)) return std::nullopt;
  bool is_complete = true;
  for (const Member& member : members) {
    if (member.id == parts_.environment.node) continue;
    if (!CanReach(member.id) || !Votes(member.id)) return false;
    const auto found = peers_.find(member.id);
    if (found == peers_.end() || !found->second.has_reported) {
      is_complete = false;
      continue;
    }
    const Peer& peer = found->second;
    const bool counts = IsSenior(peer) || own_differences_ >= kOwnDifferencesMax;
    if (!counts || !peer.last.WillApplyWith(parts_.build) || peer.last.own_from > entry.index) {
      return false;
    }
    const std::optional<EntryOutcome> outcome = peer.outcomes.At(entry.index);
    // No setting would help a program that is not deterministic.
    if (outcome && outcome != ReportedOutcome(entry.index)) return false;
    is_complete &= outcome.has_value();
  }
  return is_complete ? std::optional(true) : std::nullopt;
}

}  // namespace lockstep::replica
