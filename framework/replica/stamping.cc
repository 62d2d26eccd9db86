#include "framework/replica/stamping.h"

#include "framework/base/limits.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"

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
  marks::Sometimes(draws_ended_ < begun, kMarkReadWaitsForStamps);
  while (draws_ended_ < begun) {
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
  std::optional<int64_t> spare;  // planted bug M442
  for (;;) {
    while (waiting_.empty()) work_.Wait(fiber);
    std::vector<Accepted> batch = std::exchange(waiting_, {});
    waiting_bytes_ = 0;
    uint64_t count = 0;
    for (const Accepted& one : batch) count += one.forward.items.size();
    ++draws_begun_;
    std::optional<int64_t> stamp;
    if (!mutant::Enabled(mutant::kM442StampKeptForLater)) {
      stamp = Draw(fiber, count);
    } else if (stamp = Draw(fiber, count + 1); stamp && count == 1) {
      stamp = std::exchange(spare, *stamp + 1).value_or(*stamp);
    }
    for (Accepted& one : batch) {
      const auto items = static_cast<int64_t>(one.forward.items.size());
      deliver_(one.from, std::move(one.forward), stamp);
      if (stamp) *stamp += items;
    }
    replicate_();
    ++draws_ended_;
    drawn_.WakeAll();
  }
}

}  // namespace lockstep::replica
