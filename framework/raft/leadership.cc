// Who should lead instead: transfer, priorities, and leaders that are not fit any more
// [thesis 3.10, 4.2.2].
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "framework/base/check.h"
#include "framework/raft/configuration.h"
#include "framework/raft/core.h"
#include "framework/raft/marks.h"
#include "framework/raft/quorum.h"

namespace lockstep::raft {
namespace {

constexpr Ticks kIdleTimeoutsPerProbe = 4;
// A disk that stalls for so many election timeouts hangs.
constexpr Ticks kTimeoutsOfHungDisk = 10;
// For so many election timeouts, a caretaker waits for a voter that keeps up with applying.
constexpr Ticks kTimeoutsForFitHeir = 4;
// The pause after a failed transfer grows, so that it does not keep missing a periodic resend.
constexpr Ticks kTransferPauseTimeoutsMax = 4;

}  // namespace

// ---- transfer

void Raft::Core::TransferLeadership(NodeId target) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || target == options_.self) return;
  if (!IsVoter(configuration_, target) || leader->transfer_target == target) return;
  Wake();
  leader->transfer_target = target;
  // For the rest of the term: the request to campaign may come late, and the votes that it asks for
  // are given whatever was promised.
  leader->lease_given_up = true;
  leader->transfer_elapsed = 0;
  const auto peer = leader->peers.find(target);
  CHECK(peer != leader->peers.end());
  SendAppends(target, peer->second);
  ContinueTransfer(*leader, target);
}

bool Raft::Core::IsTransferring(const Leader& leader) const {
  return leader.transfer_target != NodeId(0) &&
         (leader.transfer_target != failed_transfers_.target || failed_transfers_.pause == 0);
}

void Raft::Core::TickTransfer(Leader& leader) {
  FailedTransfers& failed = failed_transfers_;
  const bool was_transferring = IsTransferring(leader);
  if (failed.pause > 0) --failed.pause;
  if (!IsTransferring(leader)) return;
  if (!was_transferring) return ContinueTransfer(leader, leader.transfer_target);
  if (++leader.transfer_elapsed < options_.election_ticks) return;
  const NodeId target = std::exchange(leader.transfer_target, NodeId(0));
  // A caretaker takes no proposals anyway.
  if (log_.state_lost()) return;
  if (failed.target != target) failed = {target};
  failed.count = std::min(failed.count + 1, kTransferPauseTimeoutsMax);
  failed.pause = failed.count * options_.election_ticks;
}

void Raft::Core::ContinueTransfer(Leader& leader, NodeId peer) {
  if (leader.transfer_target != peer || !IsTransferring(leader)) return;
  const auto progress = leader.peers.find(peer);
  CHECK(progress != leader.peers.end());
  if (progress->second.match() == log_.last_index()) SendNow(peer, TimeoutNow{});
}

void Raft::Core::OnTimeoutNow(Follower& follower, const Envelope& envelope) {
  if (follower.leader != envelope.from) return;
  // As a caretaker it would hand leadership back, and each transfer aborts the snapshot it needs.
  if (log_.state_lost()) return;
  follower.campaign_when_applied = CanCampaign() || AwaitsConfiguration();
  CampaignIfAsked();
}

void Raft::Core::CampaignIfAsked() {
  auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || !follower->campaign_when_applied || !CanCampaign()) return;
  SetLeader(*follower, NodeId(0));
  CHECK(!follower->campaign_when_applied);
  StartElection(Ballot::kTransfer);
}

// ---- leaving

void Raft::Core::StepDown(Leader& leader) {
  NodeId heir;
  std::pair<bool, Index> best;  // whether it keeps up with applying, and has how much of the log
  for (auto& [id, progress] : leader.peers) {
    if (!IsVoter(configuration_, id)) continue;
    // Else the news would wait for the next leader.
    if (progress.state() == Progress::State::kReplicate && !progress.Paused() &&
        progress.commit_told() < log_.commit()) {
      SendOneAppend(id, progress);
    }
    if (!progress.seen_lately()) continue;
    const std::pair fitness(!progress.lags(), progress.match());
    if (heir == NodeId(0) || fitness > best) {
      heir = id;
      best = fitness;
    }
  }
  // [thesis 4.2.2, 3.10] No reason to wait for a timeout.
  if (heir != NodeId(0)) SendNow(heir, TimeoutNow{});
  BecomeFollower(hard_.term, NodeId(0));
}

// ---- priorities

// (Who cannot save a vote, may not campaign, or would let requests wait, is nobody's better.)
uint32_t Raft::Core::OwnPriority() const {
  return DiskStalls() || !CanCampaign() || AwaitsConfiguration() || Lags() ? 0 : vitals_.priority;
}

NodeId Raft::Core::BetterLeader(const Leader& leader) const {
  NodeId best;
  uint32_t most = OwnPriority();
  for (const auto& [id, progress] : leader.peers) {
    if (progress.priority() <= most || !IsVoter(configuration_, id)) continue;
    if (!progress.seen_lately() || progress.state() != Progress::State::kReplicate) continue;
    // What it lacks fits into one append: proposals are not refused for long.
    const bool close =
        progress.match() >= log_.snapshot().index &&
        log_.BytesBetween(progress.match(), log_.last_index()) <= options_.append_bytes_max;
    if (!close) continue;
    best = id;
    most = progress.priority();
  }
  return best;
}

// Flapping is bounded: the better one has to be fit all the time, and failed attempts get rarer.
void Raft::Core::YieldToPriority(Leader& leader) {
  const bool settled = leader.transfer_target == NodeId(0) && log_.commit() >= leader.noop &&
                       !configuration_.joint();
  const NodeId better = settled ? BetterLeader(leader) : NodeId(0);
  if (better == NodeId(0)) {
    leader.yield_elapsed = 0;
    return;
  }
  leader.yield_elapsed += options_.heartbeat_ticks;
  if (leader.yield_elapsed < leader.yield_patience * options_.election_ticks) return;
  leader.yield_elapsed = 0;
  leader.yield_patience = std::min(2 * leader.yield_patience, kYieldPatienceMax);
  marks::Reach(kMarkYieldedToPriority);
  TransferLeadership(better);
}

// ---- caretakers: leaders without a state

// Who lost its state may have the longest log of all, and then nobody else is elected. No
// configuration may be in its log: it is never applied here, and so would never be in force.
bool Raft::Core::CanTakeCare() const {
  return configuration_.voters.size() > 1 &&
         !log_.HasConfigurationBetween(log_.snapshot().index, log_.last_index());
}

// The first election timeout tells who is fit to lead.
bool Raft::Core::TakesCare(Leader& leader) {
  leader.yield_elapsed += options_.heartbeat_ticks;
  if (leader.yield_elapsed < options_.election_ticks) return true;
  if (leader.transfer_target != NodeId(0)) {
    return true;
  }
  bool has_heir = false;
  bool lacks_too_much = false;
  std::vector<NodeId> lagging;
  for (const auto& [id, progress] : leader.peers) {
    if (!IsVoter(configuration_, id) || !progress.seen_lately()) continue;
    if (progress.lags()) {
      if (progress.match() == log_.last_index()) lagging.push_back(id);
      continue;
    }
    if (progress.match() == log_.last_index()) {
      TransferLeadership(id);
      return true;
    }
    (progress.match() < log_.snapshot().index ? lacks_too_much : has_heir) = true;
  }
  // A voter may be unable to apply until it leads. One without a state looks the same and ignores
  // the request, so they take turns.
  const Ticks timeouts = leader.yield_elapsed / options_.election_ticks;
  if (!has_heir && !lacks_too_much && !lagging.empty() && timeouts >= kTimeoutsForFitHeir)
    TransferLeadership(lagging[timeouts % lagging.size()]);
  if (has_heir || !lacks_too_much) return true;
  // The log of another caretaker may go back further.
  BecomeFollower(hard_.term, NodeId(0));
  return false;
}

// ---- the disk

void Raft::Core::TickDisk() {
  const bool waits = writes_.newest_outstanding() != WriteId(0);
  if (!waits || writes_.persisted() != vitals_.persisted) {
    vitals_.persisted = writes_.persisted();
    vitals_.stalled = 0;
  } else if (!DiskHangs()) {
    ++vitals_.stalled;
  }
}

bool Raft::Core::DiskHangs() const {
  return vitals_.stalled >= kTimeoutsOfHungDisk * options_.election_ticks;
}

// A quorum without this node is fit: voters that have made durable what it has not. Those that wait
// for a snapshot count as well if there is one such, since only a disk can help them, and not this
// one. So do all others once this disk hangs: the heir may hear a voter that this node cannot,
// whose first connection waits for this disk. Where all disks are slow nobody would lead better.
bool Raft::Core::OthersGoOn(const Leader& leader) const {
  bool has_heir = false;
  const VoteOutcome others = Outcome(configuration_, [&](NodeId id) -> std::optional<bool> {
    const auto it = leader.peers.find(id);
    if (it == leader.peers.end()) return false;
    const Progress& progress = it->second;
    const bool is_ahead = progress.match() > writes_.durable();
    has_heir = has_heir || is_ahead;
    return is_ahead || DiskHangs() ||
           (progress.state() == Progress::State::kSnapshot && progress.seen_lately());
  });
  return has_heir && others == VoteOutcome::kWon;
}

// A follower that waits for a snapshot waits for this node's disk, and only a write shows that the
// disk hangs. An idle group has none.
void Raft::Core::ProbeDisk(Leader& leader) {
  if (vitals_.idle < kIdleTimeoutsPerProbe * options_.election_ticks) return;
  if (log_.commit() < log_.last_index() || RefusalToPropose(0) != ProposeRefusal::kNone) return;
  const bool is_awaited = std::ranges::any_of(leader.peers, [](const auto& peer) {
    return peer.second.state() == Progress::State::kSnapshot || peer.second.snapshot_offered();
  });
  if (!is_awaited) return;
  vitals_.idle = 0;
  AppendNoop(leader);
}

bool Raft::Core::LeadsWithItsDisk(Leader& leader) {
  if (!DiskStalls() || !OthersGoOn(leader)) return true;
  marks::Reach(kMarkLeaderDiskStalled);
  effects_.events.emplace_back(DiskStalled{hard_.term});
  StepDown(leader);
  return false;
}

}  // namespace lockstep::raft
