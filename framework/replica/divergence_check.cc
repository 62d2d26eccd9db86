#include "framework/replica/divergence_check.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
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

}  // namespace

void DivergenceCheck::FollowGroup() {
  if (std::exchange(generation_, history_.generation()) != history_.generation()) {
    peers_.clear();
    confirmed_ = raft::Index(0);
    wanted_restart_ = {};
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

bool DivergenceCheck::HasOpenQuestion(const Peer& peer) const {
  return std::max(peer.comparison.equal_at(), peer.incomparable_at) < history_.newest().index;
}

void DivergenceCheck::RunRound() {
  const raft::Index newest = history_.newest().index;
  const bool is_sweep = ++round_ % kRoundsPerSweep == 0;
  if (std::exchange(idle_at_, newest) == newest && !is_sweep) return;
  FollowGroup();
  raft::Index compared = newest;
  for (auto& [node, peer] : peers_) {
    peer.comparison.CatchUp();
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
  if (!has_news) return;
  const raft::Raft& log = replica_.raft();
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
  if (generation_ != history_.generation()) return raft::Index(0);
  return raft::CommittedIndex(replica_.raft().configuration(), [this](ReplicaId voter) {
    if (voter == replica_.id()) return history_.newest().index;
    const auto peer = peers_.find(replica_.ids().NodeOf(voter));
    return peer == peers_.end() ? raft::Index(0) : peer->second.comparison.equal_at();
  });
}

void DivergenceCheck::UpdateConfirmed() {
  bool differs = false;
  for (const auto& [node, peer] : peers_) {
    if (!peer.comparison.differs()) continue;
    differs = true;
    is_overruled_ = is_overruled_ || peer.upholds;
  }
  is_overruled_ = is_overruled_ && differs;
  // Otherwise the last of the later majority would uphold its state once the others are repaired.
  if (is_overruled_) {
    confirmed_ = raft::Index(0);
  } else {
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
    const bool votes =
        raft::IsVoter(replica_.raft().configuration(), replica_.ids().ReplicaAt(node));
    if (votes && peer.Outvotes() && CanReach(node)) return node;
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

std::optional<Divergence> DivergenceCheck::Verdict() const {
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
  if (!verdict) return verdict;
  verdict->is_in_majority = is_in_majority;
  // If no state has a majority, the leader's counts, so that clients see only one.
  const ReplicaId leader = replica_.raft().leader();
  const bool loses_tie =
      !is_in_majority && IsInMinority() && (leader == ReplicaId(0) || Differs(leader));
  verdict->is_serving = !is_outvoted && !loses_tie;
  return verdict;
}

}  // namespace lockstep::replica
