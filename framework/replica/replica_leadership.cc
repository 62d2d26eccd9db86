// A replica hands leadership over, when asked or before it stops.
#include <algorithm>
#include <utility>
#include <vector>

#include "framework/raft/configuration.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {
namespace {

// So long after a request to take over the next one goes out, perhaps to somebody else.
constexpr Duration kHandOverRetryPause = Milliseconds(300);
// More than a rolling restart of five members causes.
constexpr size_t kFlappingChanges = 6;
constexpr Duration kFlappingWindow = Seconds(300);
constexpr Duration kFlappingEndsAfter = Seconds(60);
// A leader that shuts a member out leads for 1 s, and twice as long each time, up to 64 s.
constexpr uint32_t kShutOutDoublingsMax = 6;

// The fit voters take turns, beginning with the one that follows `self` by id. 0: there is none.
NodeId HeirInTurn(const raft::Raft& raft, ReplicaId self, uint32_t turn) {
  std::vector<ReplicaId> heirs;
  for (const raft::PeerStatus& peer : raft.Peers()) {
    if (peer.recently_active && !peer.lags && raft::IsVoter(raft.configuration(), peer.id))
      heirs.push_back(peer.id);
  }
  if (heirs.empty()) return NodeId(0);
  std::ranges::sort(heirs);
  std::ranges::rotate(heirs, std::ranges::upper_bound(heirs, self));
  return heirs[turn % heirs.size()];
}

}  // namespace

absl::Status Replica::TransferLeadership(Fiber& fiber, NodeId target, MonoTime deadline) {
  if (raft_->role() != raft::Role::kLeader) {
    return absl::FailedPreconditionError("this node does not lead");
  }
  if (target == environment_.node) return absl::OkStatus();
  if (!raft::IsVoter(raft_->configuration(), ids().ReplicaAt(target))) {
    return absl::InvalidArgumentError("the target is no voter");
  }
  Step(Core().TransferLeadership(ids().ReplicaAt(target)));
  while (leader() != target) {
    if (!waiters_.leader.Wait(fiber, deadline)) {
      return absl::DeadlineExceededError("leadership was not taken over in time");
    }
  }
  return absl::OkStatus();
}

void Replica::GiveUpLeadership() {
  if (raft_->role() != raft::Role::kLeader) return;
  const NodeId heir = BestHeir(*raft_, raft_->configuration());
  if (heir != NodeId(0)) Step(Core().TransferLeadership(heir));
}

void Replica::SetPreferred(bool is_preferred) {
  if (is_stopping_ || std::exchange(is_preferred_, is_preferred) == is_preferred) return;
  UpdatePriority();
}

void Replica::SetShutsOutMember(bool shuts_out) {
  if (std::exchange(shuts_out_member_, shuts_out) != shuts_out && !is_dormant()) UpdatePriority();
  if (!shuts_out) shut_out_handovers_ = 0;
  // The heir's disk may be full too. Quick handovers without end would cancel every long transfer.
  const MonoTime now = environment_.scheduler.now();
  if (shuts_out && !is_dormant() && raft_->role() == raft::Role::kLeader) {
    if (now < next_shut_out_handover_) return;
    const NodeId heir = HeirInTurn(*raft_, id(), shut_out_handovers_);
    if (heir == NodeId(0)) return;
    ++shut_out_handovers_;
    Step(Core().TransferLeadership(heir));
  }
  next_shut_out_handover_ =
      now + Seconds(int64_t{1} << std::min(shut_out_handovers_, kShutOutDoublingsMax));
}

void Replica::SetPriority() {
  const bool should_lead = !is_stopping_ && !lacks_stamps_ && !shuts_out_member_ &&
                           alarm_->IsServing() && !hold_->held();
  raft_->SetPriority(should_lead ? options_.raft.priority + (is_preferred_ ? 1 : 0) : 0);
}

void Replica::UpdatePriority() {
  SetPriority();
  // The leader learns it from the answers to its heartbeats.
  WakeUp();
}

void Replica::NoteLeaderChange() {
  ++counts_.leaders_seen;
  // The first leader is no change, and neither is one that this replica had only lost sight of.
  const raft::Term before = std::exchange(last_led_term_, raft_->term());
  if (before == raft::Term(0) || before == raft_->term()) return;
  if (leader_changes_.size() == kFlappingChanges) leader_changes_.erase(leader_changes_.begin());
  leader_changes_.push_back(environment_.scheduler.now());
}

bool Replica::IsFlapping() const {
  const MonoTime now = environment_.scheduler.now();
  return leader_changes_.size() == kFlappingChanges && !is_dormant() &&
         now - leader_changes_.front() < kFlappingWindow &&
         now - leader_changes_.back() < kFlappingEndsAfter;
}

// A follower learns of a commit after the client does, so the rest of its log may have been
// acknowledged. The message is that of a next leader with the same log.
raft::Index Replica::SealLog() {
  const raft::Index last = raft_->last_index();
  std::vector<ReplicaId> others = raft::Members(raft_->configuration());
  std::erase(others, id());
  if (!others.empty()) {
    Receive({others.front(), id(), raft_->term() + 1,
             raft::AppendRequest{last, raft_->TermAt(last), last, {}}});
  }
  is_sealed_ = true;
  return last;
}

void Replica::PrepareToStop() {
  is_stopping_ = true;
  raft_->SetPriority(0);
  GiveUpLeadership();
}

// (It also votes for its heir meanwhile, and takes in what was forwarded to it.)
void Replica::AwaitHeir(Fiber& fiber, MonoTime deadline) {
  const auto is_led = [this] { return raft_->leader() != NodeId(0) && raft_->leader() != id(); };
  while (!is_dormant() && !is_led() && fiber.now() < deadline) {
    const bool leads = raft_->role() == raft::Role::kLeader;
    if (leads && BestHeir(*raft_, raft_->configuration()) == NodeId(0)) return;
    GiveUpLeadership();
    waiters_.leader.Wait(fiber, std::min(deadline, fiber.now() + kHandOverRetryPause));
  }
}

}  // namespace lockstep::replica
