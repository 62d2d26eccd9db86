// A replica hands leadership over, when asked or before it stops.
#include <algorithm>
#include <utility>

#include "framework/raft/configuration.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {
namespace {

// So long after a request to take over the next one goes out, perhaps to somebody else.
constexpr Duration kHandOverRetryPause = Milliseconds(300);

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

void Replica::UpdatePriority() {
  const bool should_lead = !is_stopping_ && alarm_->IsServing();
  raft_->SetPriority(should_lead ? options_.raft.priority + (is_preferred_ ? 1 : 0) : 0);
  // The leader learns it from the answers to its heartbeats.
  WakeUp();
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
