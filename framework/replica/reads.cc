#include "framework/replica/reads.h"

#include <utility>

#include "framework/base/check.h"
#include "framework/replica/mutants.h"
#include "framework/replica/round_pacing.h"

namespace lockstep::replica {

std::optional<raft::Index> Reads::Await(Fiber& fiber, MonoTime deadline) {
  for (;;) {
    const std::shared_ptr<Round> round = NextRound();
    if (!round->done.Wait(fiber, deadline)) return std::nullopt;
    if (!round->failed) return round->index;
  }
}

std::optional<raft::Index> Reads::ConfirmedWithin(MonoTime now, Duration age) {
  const bool is_known = newest_ && newest_->asked >= now - age;
  if (is_known && newest_->asked >= now - age / 2) return newest_->index;
  // Where this is asked all the time, nobody waits.
  if (running_.empty() || running_.rbegin()->second.began < now - age / 2) NextRound();
  return is_known ? std::optional(newest_->index) : std::nullopt;
}

const std::shared_ptr<Reads::Round>& Reads::NextRound() {
  if (!waiting_) {
    waiting_ = std::make_shared<Round>();
    work_.WakeOne();
  }
  return waiting_;
}

void Reads::AwaitWork(Fiber& fiber) {
  while (work_.Wait(fiber, waiting_ ? NextRoundAt(running_) : kNoDeadline)) {
  }
}

std::optional<raft::ReadId> Reads::StartRound(MonoTime now) {
  if (!has_work()) return std::nullopt;
  const raft::ReadId id = next_id_;
  ++next_id_;
  running_[id] = {now, std::exchange(waiting_, nullptr)};
  return id;
}

Duration Reads::RunningFor(MonoTime now) const {
  return running_.empty() ? Duration(0) : now - running_.begin()->second.began;
}

void Reads::OnReady(const raft::ReadReady& ready) {
  const auto found = running_.find(ready.id);
  if (found == running_.end()) return;
  last_failed_ = false;
  newest_ = {found->second.began, ready.index};
  while (!running_.empty() && running_.begin()->first <= ready.id) {
    Round& round = *running_.begin()->second.round;
    round.index = ready.index;
    round.done.Set();
    running_.erase(running_.begin());
  }
  if (waiting_) work_.WakeOne();
}

void Reads::OnFailed(raft::ReadId id) {
  const auto found = running_.find(id);
  if (found == running_.end()) return;
  // Planted bug M50: the round never ends, and holds back all later ones.
  if (mutant::Enabled(mutant::kM50FailedReadsForgotten)) {
    found->second.began = found->second.began + Seconds(3600);
    return;
  }
  last_failed_ = true;
  found->second.round->failed = true;
  found->second.round->done.Set();
  running_.erase(found);
  if (waiting_) work_.WakeOne();
}

}  // namespace lockstep::replica
