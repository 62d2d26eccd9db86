#include "framework/replica/stamping.h"

#include <algorithm>
#include <iterator>

#include "framework/base/limits.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"
#include "framework/replica/round_pacing.h"

namespace lockstep::replica {
namespace {

// Long enough for most elections of the clock's group.
constexpr Duration kDrawTimeout = Seconds(2);
// Two draws that time out.
constexpr Duration kHandOverAfter = Seconds(3);

}  // namespace

void Stamping::Accept(NodeId from, wire::Forward forward) {
  if (waiting_bytes_ >= limits::kSentProposalBytesMax) {
    return deliver_(from, std::move(forward), std::nullopt);
  }
  for (const wire::ForwardItem& item : forward.items) waiting_bytes_ += item.payload->size();
  waiting_.push_back({from, std::move(forward)});
  work_.WakeOne();
}

bool Stamping::AwaitDrawn(Fiber& fiber, MonoTime deadline) {
  const uint64_t begun = draws_begun_;
  marks::Sometimes(!running_.empty(), kMarkReadWaitsForStamps);
  while (!running_.empty() && running_.begin()->first <= begun) {
    if (!drawn_.Wait(fiber, deadline)) return false;
  }
  return true;
}

// Stamps are good for the term in which they were asked for: another leader may have let readers
// pass since.
std::optional<int64_t> Stamping::Draw(Fiber& fiber, uint64_t count) {
  if (raft_.role() != raft::Role::kLeader) return std::nullopt;
  const raft::Term term = raft_.term();
  const MonoTime asked = fiber.now();
  const absl::StatusOr<int64_t> first = draw_(fiber, count, asked + kDrawTimeout);
  if (raft_.term() != term) return std::nullopt;
  if (!first.ok()) {
    NoteFailure(asked, fiber.now());
    return std::nullopt;
  }
  failing_term_ = raft::Term(0);
  return *first;
}

// Raft notices nothing: a leader without stamps appends nothing, and its heartbeats are answered.
void Stamping::NoteFailure(MonoTime asked, MonoTime now) {
  if (std::exchange(failing_term_, raft_.term()) != raft_.term()) failing_since_ = asked;
  if (now - failing_since_ < kHandOverAfter) return;
  failing_since_ = now;
  hand_over_();
}

void Stamping::Run(Fiber& fiber) {
  fiber::Scope draws(fiber.scheduler());
  for (;;) {
    while (work_.Wait(fiber, waiting_.empty() ? kNoDeadline : NextRoundAt(running_))) {
    }
    const uint64_t number = ++draws_begun_;
    running_[number] = {fiber.now(), std::exchange(waiting_, {})};
    draws.Spawn("replica.draw", [this, number](Fiber& drawing) {
      StampBatch(drawing, number);
      running_.erase(number);
      drawn_.WakeAll();
      work_.WakeOne();
    });
  }
}

void Stamping::StampBatch(Fiber& fiber, uint64_t number) {
  std::vector<Accepted>& batch = running_.at(number).batch;
  uint64_t count = 0;
  for (const Accepted& one : batch) count += one.forward.items.size();
  std::optional<int64_t> stamp;
  if (!mutant::Enabled(mutant::kM442StampKeptForLater)) {
    stamp = Draw(fiber, count);
  } else if (stamp = Draw(fiber, count + 1); stamp && count == 1) {
    stamp = std::exchange(spare_, *stamp + 1).value_or(*stamp);
  }
  if (stamp && std::pair(raft_.term(), *stamp) < delivered_) {
    // A draw with higher stamps has overtaken this one, so the batch needs new ones.
    marks::Reach({"replica.draw_overtaken"});
    std::ranges::move(batch, std::inserter(waiting_, waiting_.begin()));
    return;
  }
  if (stamp) delivered_ = {raft_.term(), *stamp};
  for (Accepted& one : batch) {
    for (const wire::ForwardItem& item : one.forward.items) waiting_bytes_ -= item.payload->size();
    const auto items = static_cast<int64_t>(one.forward.items.size());
    deliver_(one.from, std::move(one.forward), stamp);
    if (stamp) *stamp += items;
  }
  replicate_();
}

}  // namespace lockstep::replica
