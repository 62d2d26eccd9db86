#include "framework/replica/divergence_check.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "framework/raft/configuration.h"
#include "framework/raft/quorum.h"
#include "framework/replica/apply_failure.h"

namespace lockstep::replica {
namespace {

// A sweep is a round in which idle groups take part, too. It drops the history that is older than
// the sweep before, even if a peer has not compared it.
constexpr uint64_t kRoundsPerSweep = 8;
// The alarm waits this long for the first differing entry and for the other voters' hashes.
constexpr uint64_t kRoundsUntilAlarm = 4;

OutvotedState AsOutvoted(const wire::StateHashes& hashes) {
  return {hashes.index.value(), base::Mix64(hashes.writes) + hashes.results};
}

}  // namespace

void DivergenceCheck::FollowGroup() {
  if (std::exchange(generation_, history_.generation()) != history_.generation()) {
    peers_.clear();
    confirmed_ = raft::Index(0);
    wanted_restart_ = {};
    has_outvoted_state_ = false;
  }
  const auto nodes = raft::Members(replica_.ids().NodesOf(replica_.raft().configuration()));
  std::erase_if(peers_, [&](const auto& one) { return std::ranges::count(nodes, one.first) == 0; });
  for (const NodeId node : nodes) {
    if (node != replica_.ids().NodeOf(replica_.id())) peers_.try_emplace(node, history_);
  }
}

bool DivergenceCheck::CanReach(NodeId node) const {
  return link_.VersionOf(node) >= wire::kStateReportsVersion;
}

bool DivergenceCheck::Votes(NodeId node) const {
  return raft::IsVoter(replica_.raft().configuration(), replica_.ids().ReplicaAt(node));
}

bool DivergenceCheck::HasOpenQuestion(const Peer& peer) const {
  return is_on_probation_ ||
         std::max(peer.comparison.equal_at(), peer.incomparable_at) < history_.newest().index;
}

void DivergenceCheck::RunRound() {
  const raft::Index newest = history_.newest().index;
  const bool is_sweep = ++round_ % kRoundsPerSweep == 0;
  if (std::exchange(idle_at_, newest) == newest && !is_sweep) return;
  FollowGroup();
  raft::Index compared = newest;
  for (auto& [node, peer] : peers_) {
    peer.comparison.CatchUp();
    if (Votes(node)) peer.must_match = raft::Index(0);
    const bool differs = peer.comparison.differs();
    peer.rounds_differing = differs ? peer.rounds_differing + 1 : 0;
    compared = std::min(compared, peer.comparison.equal_at());
    const bool sends = (HasOpenQuestion(peer) || peer.awaits_reply) && CanReach(node);
    if (sends) Send(node, peer);
    if (sends || differs) idle_at_ = raft::Index(0);
  }
  UpdateConfirmed();
  if (is_sweep) compared = std::max(compared, std::exchange(last_sweep_at_, newest));
  history_.Trim(compared, history_bytes_);
}

void DivergenceCheck::Send(NodeId to, Peer& peer) {
  wire::StateReport report = peer.comparison.MakeReport();
  report.group = replica_.group();
  report.verified = Verified();
  report.upholds = Upholds();
  report.wants_reply = HasOpenQuestion(peer);
  peer.awaits_reply = false;
  link_.SendFrame(to, std::move(report));
}

void DivergenceCheck::Receive(NodeId from, const wire::StateReport& report) {
  FollowGroup();
  const auto found = peers_.find(from);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  idle_at_ = raft::Index(0);
  peer.awaits_reply = report.wants_reply;
  peer.verified = report.verified;
  peer.upholds = report.upholds;
  NoteOrigins(peer, report);
  const bool has_news = !report.hashes.empty() && peer.comparison.Take(report);
  UpdateConfirmed();
  const raft::Raft& log = replica_.raft();
  if (!has_news) {
    // A promotion may be waiting for this reply.
    const bool is_learner = raft::IsLearner(log.configuration(), replica_.id());
    if (report.wants_reply && is_learner && from == replica_.leader()) Send(from, peer);
    return;
  }
  const raft::Index index = peer.comparison.differs_at();
  const bool has_entry =
      peer.comparison.is_exact() && index >= log.first_index() && index <= log.last_index();
  peer.command = has_entry ? DescribeEntry(replica_.machine(), log.EntryAt(index)) : "";
  // Under load, the history would be gone before rounds had found the entry.
  Send(from, peer);
}

void DivergenceCheck::NoteOrigins(Peer& peer, const wire::StateReport& report) {
  const wire::HashOrigins& own = history_.origins();
  const raft::Index newest = history_.newest().index;
  if (report.hashes.empty()) {
    peer.incomparable_at = newest;
    return;
  }
  // A replica that has not reached the other's origins may yet restart its hashes there.
  if (report.hashes.back().index < own.results || newest < report.origins.results) return;
  if (report.origins.writes != own.writes) {
    peer.incomparable_at = newest;
    wanted_restart_ = kRestartHashes;
  } else if (report.origins.results != own.results && wanted_restart_.empty()) {
    wanted_restart_ = kRestartResultHash;
  }
}

std::string_view DivergenceCheck::TakeWantedRestart() {
  const std::string_view wanted = std::exchange(wanted_restart_, {});
  // A restart would hide the difference.
  const auto differs = [](const auto& one) { return one.second.comparison.differs(); };
  return wanted.empty() || std::ranges::any_of(peers_, differs) ? std::string_view() : wanted;
}

raft::Index DivergenceCheck::Verified() const {
  if (is_on_probation_ || generation_ != history_.generation()) return raft::Index(0);
  return raft::CommittedIndex(replica_.raft().configuration(), [this](ReplicaId voter) {
    if (voter == replica_.id()) return history_.newest().index;
    const auto peer = peers_.find(replica_.ids().NodeOf(voter));
    return peer == peers_.end() ? raft::Index(0) : peer->second.comparison.equal_at();
  });
}

bool DivergenceCheck::ExamineLearner(NodeId node) {
  FollowGroup();
  const auto found = peers_.find(node);
  if (found == peers_.end() || outvoted_.index != 0) return false;
  Peer& peer = found->second;
  if (peer.comparison.differs()) return false;
  if (peer.must_match == raft::Index(0)) peer.must_match = history_.newest().index;
  if (std::max(peer.comparison.equal_at(), peer.incomparable_at) >= peer.must_match) return true;
  if (!CanReach(node)) return link_.VersionOf(node) != 0;
  Send(node, peer);
  return false;
}

void DivergenceCheck::ReviewProbation() {
  const raft::Index index(outvoted_.index);
  if (const auto hashes = history_.At(index))
    has_outvoted_state_ = AsOutvoted(*hashes) == outvoted_;
  bool is_vouched_for = false;
  bool equals_all = true;
  for (const auto& [node, peer] : peers_) {
    if (!Votes(node)) continue;
    const bool is_equal = !peer.comparison.differs() && peer.comparison.equal_at() >= index;
    equals_all = equals_all && is_equal;
    is_vouched_for = is_vouched_for || (is_equal && (peer.upholds || peer.verified >= index));
  }
  // One voter may have made the same mistake while those that know better are down.
  if (!is_vouched_for || (has_outvoted_state_ && !equals_all)) return;
  is_on_probation_ = false;
  outvoted_ = {};
}

void DivergenceCheck::NoteOutvoted(raft::Index index) {
  if (outvoted_.index == 0) outvoted_ = AsOutvoted(history_.At(index).value_or(history_.newest()));
}

void DivergenceCheck::Forget() {
  peers_.clear();
  is_on_probation_ = false;
}

void DivergenceCheck::UpdateConfirmed() {
  if (is_on_probation_) ReviewProbation();
  bool differs = false;
  bool stays_outvoted = false;  // even if others have made the same mistake since
  for (const auto& [node, peer] : peers_) {
    if (!peer.comparison.differs()) continue;
    differs = true;
    stays_outvoted = stays_outvoted || (outvoted_.index != 0 && peer.Outvotes());
    is_overruled_ = is_overruled_ || peer.upholds;
  }
  is_overruled_ = is_overruled_ && differs;
  // Otherwise the last of the later majority would uphold its state once the others are repaired.
  if (is_overruled_) {
    confirmed_ = raft::Index(0);
  } else if (!stays_outvoted) {
    confirmed_ = std::max(confirmed_, Upholds() ? history_.newest().index : Verified());
  }
}

bool DivergenceCheck::Upholds() const {
  const auto has_rewritten = [this](const auto& one) {
    const HashComparison& comparison = one.second.comparison;
    return comparison.differs() && comparison.differs_at() <= confirmed_;
  };
  if (std::ranges::none_of(peers_, has_rewritten)) return false;
  // A peer that differs only later may be part of a rightful majority.
  const auto has_kept = [&](ReplicaId voter) {
    const auto peer = peers_.find(replica_.ids().NodeOf(voter));
    return std::optional(peer == peers_.end() || !has_rewritten(*peer));
  };
  return raft::Outcome(replica_.raft().configuration(), has_kept) != raft::VoteOutcome::kWon;
}

bool DivergenceCheck::Differs(ReplicaId replica) const {
  const auto peer = peers_.find(replica_.ids().NodeOf(replica));
  return peer != peers_.end() && peer->second.comparison.differs();
}

bool DivergenceCheck::IsInMinority() const {
  const auto may_be_equal = [this](ReplicaId voter) { return std::optional(!Differs(voter)); };
  return raft::Outcome(replica_.raft().configuration(), may_be_equal) != raft::VoteOutcome::kWon;
}

NodeId DivergenceCheck::MajorityVoter() const {
  for (const auto& [node, peer] : peers_) {
    if (Votes(node) && peer.Outvotes() && CanReach(node)) return node;
  }
  return NodeId(0);
}

std::string DivergenceCheck::Describe(NodeId node, const Peer& peer) const {
  const HashComparison& comparison = peer.comparison;
  std::string text = absl::StrCat("group ", replica_.group().value(), ": member ",
                                  absl::Hex(replica_.ids().NodeOf(replica_.id()).value()),
                                  " and member ", absl::Hex(node.value()), " diverged at ",
                                  comparison.is_exact() ? "" : "or before ", "index ",
                                  comparison.differs_at().value());
  if (!peer.command.empty()) absl::StrAppend(&text, " (", peer.command, ")");
  if (const auto& finding = comparison.finding()) absl::StrAppend(&text, ": ", *finding);
  return text;
}

std::optional<Divergence> DivergenceCheck::Judge() {
  std::optional<Divergence> verdict;
  bool is_in_majority = true;
  bool is_outvoted = false;
  for (const auto& [node, peer] : peers_) {
    if (!peer.comparison.differs()) continue;
    const raft::Index index = peer.comparison.differs_at();
    const bool wins = confirmed_ >= index;
    const bool is_settled = peer.comparison.finding() && (wins || peer.Outvotes());
    if (!is_settled && peer.rounds_differing < kRoundsUntilAlarm) continue;
    is_in_majority = is_in_majority && wins;
    is_outvoted = is_outvoted || (peer.Outvotes() && !wins);
    if (!verdict || index < verdict->index) verdict = Divergence{index, Describe(node, peer)};
  }
  if (is_on_probation_ && !verdict) {
    return Divergence{
        raft::Index(outvoted_.index),
        absl::StrCat("group ", replica_.group().value(), ": member ",
                     absl::Hex(replica_.ids().NodeOf(replica_.id()).value()),
                     " had diverged at or before index ", outvoted_.index,
                     " when it stopped, and no member with the right state has confirmed a repair"),
        false, false};
  }
  // Otherwise it stays outvoted, because a peer that restarts claims nothing at first.
  if (is_in_majority) outvoted_ = {};
  if (!verdict) return verdict;
  if (is_outvoted) NoteOutvoted(verdict->index);
  verdict->is_in_majority = is_in_majority;
  // If no state has a majority, the leader's counts, so that clients see only one.
  const ReplicaId leader = replica_.raft().leader();
  const bool loses_tie =
      !is_in_majority && IsInMinority() && (leader == ReplicaId(0) || Differs(leader));
  verdict->is_serving = outvoted_.index == 0 && !loses_tie;
  return verdict;
}

}  // namespace lockstep::replica
