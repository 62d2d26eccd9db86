#include "kv/partitions/state/settlement.h"

#include <algorithm>
#include <utility>

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/marks.h"
#include "kv/partitions/state/mutants.h"
#include "kv/partitions/state/versions.h"

namespace lockstep::ranges {
namespace {

void Finish(PartitionState& state, machine::StoreTransaction& store, const std::string& id,
            Stamp commit) {
  PutRecord(store, state.head, state.votes.Find(id)->anchor, id, commit);
  state.votes.Remove(store, id);
}

}  // namespace

void Describe(const Vote& vote, internal::Result& result) {
  result.set_code(vote.is_committed ? internal::Result::COMMITTED : internal::Result::VOTED);
  result.set_stamp(vote.stamp);
  result.mutable_anchors()->Add(vote.anchors.begin(), vote.anchors.end());
}

absl::Status ApplySettle(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                         const internal::Settle& settle, internal::Result& result) {
  const std::string& id = settle.id();
  const std::string& key = settle.key();
  if (id.size() != kIdBytes) return absl::OkStatus();
  if (!state.descriptor.range.Contains(key) && !mutant::Enabled(mutant::kM531SettledOutsideRange)) {
    result.set_code(internal::Result::MOVED);
    state.descriptor.range.CopyTo(*result.mutable_range());
    return absl::OkStatus();
  }
  const Vote* vote = state.votes.Find(id);
  // After a merge, the key may be the anchor of another part than the one that has voted here.
  if (vote != nullptr && (state.descriptor.resized_at == 0 || key == vote->anchor ||
                          std::ranges::count(vote->anchors, key) == 0)) {
    marks::Sometimes(!vote->is_committed, kMarkSettleFoundVote);
    Describe(*vote, result);
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(std::optional<Stamp> commit, ReadRecord(fiber, store, key, id));
  if (!commit) {
    ASSIGN_OR_RETURN(commit, Versions(store).WrittenBy(fiber, key, id));
  }
  if (!commit && StampOfId(id) <= state.head.horizon) {
    result.set_code(internal::Result::TOO_OLD);
    return absl::OkStatus();
  }
  if (!commit) PutRecord(store, state.head, key, id, 0);
  result.set_stamp(commit.value_or(0));
  result.set_code(result.stamp() != 0 ? internal::Result::COMMITTED : internal::Result::ABORTED);
  return absl::OkStatus();
}

absl::Status ApplyConclude(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                           const internal::Conclude& conclude, internal::Result& result) {
  for (const internal::Conclude::Resolution& one : conclude.resolve()) {
    const Vote* vote = state.votes.Find(one.id());
    if (vote == nullptr || vote->is_committed) continue;
    // A commit has the greatest stamp of its votes, and this entry was stamped after them all.
    if (one.stamp() != 0 && (one.stamp() < vote->stamp || one.stamp() > state.head.time)) continue;
    state.released_at = state.head.index;
    RETURN_IF_ERROR(state.locks.Release(fiber, store, one.id(), one.stamp()));
    if (state.tombstones.Resolve(store, one.id(), one.stamp())) {
      state.tombstones_changed_at = state.head.index;
    }
    state.head.changed = state.head.time;
    if (one.stamp() == 0) {
      // Whoever misses this vote one day takes that for an abort too, so it is finished at once.
      Finish(state, store, one.id(), 0);
    } else if (mutant::Enabled(mutant::kM448VoteGoesWhenResolved)) {
      state.votes.Remove(store, one.id());
    } else {
      state.votes.Put(store, one.id(), {vote->anchor, one.stamp(), true, vote->anchors});
    }
  }
  for (const std::string& id : conclude.finish()) {
    const Vote* vote = state.votes.Find(id);
    if (vote != nullptr && vote->is_committed) Finish(state, store, id, vote->stamp);
  }
  result.set_code(internal::Result::DONE);
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
