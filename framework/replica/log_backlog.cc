#include "framework/replica/log_backlog.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/members/keys.h"
#include "framework/raft/quorum.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"
#include "framework/replica/store_space.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// Freeing the entries of one cut at once would stall the shard for over a millisecond.
void FreeInSteps(Fiber& fiber, std::deque<raft::Entry>& entries) {
  constexpr limits::Tunable<size_t> kStepEntriesMin{"replica.freed_entries_step", 2048, 1, 16};
  constexpr size_t kStepsMax = 16;
  const size_t step = std::max(kStepEntriesMin(), entries.size() / kStepsMax);
  while (entries.size() > step) {
    entries.resize(entries.size() - step);
    // A yield would not let the loop read its sockets.
    fiber.SleepFor(Microseconds(100));
  }
}

// The writes during the transfer and installation of a large state must stay in the log. Otherwise
// the follower needs another snapshot after each one.
void RetainForCatchUp(Fiber& fiber, const LogBacklog::Parts& parts) {
  constexpr uint64_t kLargeStateBytes = uint64_t{256} << 20;
  const auto catches_up = [](const raft::PeerStatus& peer) {
    return peer.snapshot > raft::Index(0);
  };
  if (std::ranges::none_of(parts.raft.Peers(), catches_up)) return;
  const uint64_t state_bytes = parts.store.DiskBytes();
  // Beyond twice the state, the feed prefers a snapshot anyway.
  if (state_bytes > kLargeStateBytes) parts.log.ExtendRetention(fiber, 2 * state_bytes);
}

// Whether the leader has a quorum apart from the voters that are silent or wait for a snapshot.
bool CommitsWithoutSnapshots(const raft::Raft& leader) {
  const std::vector<raft::PeerStatus> peers = leader.Peers();
  const auto can_append = [&](NodeId voter) {
    const auto peer = std::ranges::find(peers, voter, &raft::PeerStatus::id);
    const bool is_leader = peer == peers.end();
    return is_leader || (peer->recently_active && peer->snapshot == raft::Index(0));
  };
  return raft::Outcome(leader.configuration(), can_append) == raft::VoteOutcome::kWon;
}

}  // namespace

bool LogBacklog::Holds(size_t times) const {
  return parts_.raft.log_bytes_behind(flushed_) >= times * bytes_retained_ ||
         parts_.raft.log_bytes() >= bytes_max();
}

bool LogBacklog::IsFull(size_t times) const {
  const bool is_full = Holds(times) || pressure_ == LogPressure::kFull ||
                       parts_.raft.last_index() > parts_.applier.applied().index + unapplied_max_;
  marks::Sometimes(is_full, kMarkLogFull);
  // Planted bug M180: only what is not committed counts.
  return is_full && !mutant::Enabled(mutant::kM180FullLogTakesMore);
}

// Upkeep (compactions, changes of members) is small, and only it can make room.
bool LogBacklog::MayAppend(bool is_upkeep) const {
  // Every node holds its own requests back before that; what others have sent by then is taken.
  return !IsFull(limits::kLogFull + 1) || (is_upkeep && parts_.raft.log_bytes() < bytes_max());
}

bool LogBacklog::MustHoldOff(const raft::Message& message) const {
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  if (append == nullptr || append->entries.empty()) return false;
  // It adds nothing. Only its rejection makes the leader send the snapshot that empties this log.
  if (append->prev_index > parts_.raft.last_index()) return false;
  const bool is_full = Holds(limits::kLogFullForFollowers);
  // (What is not committed stays, and may need what comes to become so.)
  const bool is_held_off = is_full && parts_.raft.commit() > parts_.raft.snapshot().index;
  marks::Sometimes(is_held_off, kMarkAppendHeldOff);
  // Planted bug M181: the leader knows best.
  return is_held_off && !mutant::Enabled(mutant::kM181FollowerTakesAll);
}

bool LogBacklog::HasGrownFast() {
  if (parts_.raft.log_bytes() <= look_again_at_) return false;
  look_again_at_ = std::numeric_limits<uint64_t>::max();
  return true;
}

void LogBacklog::KeepLogForFollowers() {
  std::optional<raft::Index> least;
  // On a full disk that comes first which this node needs itself; they get a snapshot.
  const bool has_room = !parts_.log.out_of_space() && !LacksSpace(parts_.store);
  for (const raft::PeerStatus& peer : parts_.raft.Peers()) {
    if (!has_room || peer.match >= parts_.raft.snapshot().index) continue;
    // Its last one as well: an append tells the term of what it follows.
    const raft::Index before = peer.match > raft::Index(0) ? peer.match - 1 : raft::Index(0);
    least = std::min(least.value_or(before), before);
  }
  if (!least && !keeps_for_followers_) return;
  keeps_for_followers_ = least.has_value();
  parts_.log.KeepFor(parts_.group, least);
}

// Followers that are about to catch up from the log should not need a snapshot instead, nor another
// one behind that which is on its way.
bool LogBacklog::IsNeeded(raft::Index index) const {
  const std::vector<raft::PeerStatus> peers = parts_.raft.Peers();
  return std::any_of(peers.begin(), peers.end(), [index](const raft::PeerStatus& peer) {
    return peer.recently_active && std::max(peer.match, peer.snapshot) < index;
  });
}

uint64_t LogBacklog::unflushed_share() const {
  return parts_.raft.log_bytes_behind(flushed_) * kWholeShare / bytes_retained_;
}

absl::StatusOr<bool> LogBacklog::Compact(Fiber& fiber, LogPressure pressure, bool is_shard_due) {
  raft::Raft& raft = parts_.raft;
  pressure_ = pressure;
  KeepLogForFollowers();
  if (keeps_for_followers_) RetainForCatchUp(fiber, parts_);
  const uint64_t retained = raft.log_bytes();
  look_again_at_ = 2 * bytes_retained_;
  const bool eager = parts_.fault_points.Fire("replica.eager_compaction");
  const bool is_due = retained >= bytes_retained_ || pressure != LogPressure::kNone ||
                      (is_shard_due && retained > 0);
  // Only a received snapshot, or a restart, puts the log's start beyond what is known as flushed.
  const raft::Index received = raft.snapshot().index;
  const bool may_have_file = flushed_ < received;
  const bool is_installed = may_have_file && parts_.applier.applied().index >= received;
  // Before anything is read: there may be thousands of groups.
  if (!is_due && !eager && !is_installed) return false;
  raft::SnapshotMeta flushed;
  if (mutant::Enabled(mutant::kM21SnapshotAndTruncateNotAtomic)) {
    flushed = parts_.applier.applied();
  } else {
    ASSIGN_OR_RETURN(const auto row, parts_.group_store.GetFlushed(fiber, kAppliedKey));
    if (row) {
      ASSIGN_OR_RETURN(flushed, wire::DecodeSnapshotMeta(*row));
    }
  }
  // The rows of a snapshot count only once they have been loaded, which may fail.
  if (may_have_file && flushed.index == received && parts_.applier.applied().index < received)
    return false;
  // Rows that Apply could not read stay in the store until a snapshot replaces them.
  if (raft.state_lost() && flushed.index > raft.snapshot().index) return false;
  flushed_ = flushed.index;
  // The file is as large as the state, and a quiet group may not cut its log for a long time.
  if (may_have_file && flushed_ >= received)
    RETURN_IF_ERROR(parts_.snapshots.RemoveUpTo(fiber, parts_.group, received));
  if (!is_due && !eager) return flushed_ < received;
  const bool needed = IsNeeded(flushed.index);
  const bool is_too_much = retained > limits::kLogKeptForFollowers * bytes_retained_ ||
                           pressure >= LogPressure::kTooHigh;
  // A batch can be flushed before the applier returns from its commit and tells Raft.
  const bool can_cut = flushed.index > raft.snapshot().index && flushed.index <= raft.applied();
  if (can_cut && (!needed || eager || is_too_much)) {
    marks::Sometimes(needed, kMarkCompactedPastFollower);
    std::deque<raft::Entry> dropped = raft.CompactAndTake(flushed);
    parts_.log.Compact(parts_.group, flushed);
    KeepLogForFollowers();
    // Requests may be waiting for this cut. Otherwise they go on meanwhile.
    if (retained < limits::kLogFull * bytes_retained_ && pressure == LogPressure::kNone) {
      FreeInSteps(fiber, dropped);
    }
    dropped.clear();
    RETURN_IF_ERROR(parts_.snapshots.RemoveUpTo(fiber, parts_.group, flushed.index));
  }
  look_again_at_ = std::max(look_again_at_, raft.log_bytes() + bytes_retained_);
  // A full log does not grow, and requests wait for the cut: look again soon for the flush's end.
  if (Holds(limits::kLogFull)) look_again_at_ = 0;
  // What followers alone need is not helped by a flush.
  const uint64_t unflushed = raft.log_bytes_behind(flushed_);
  const bool is_crowded = pressure != LogPressure::kNone && unflushed > raft.log_bytes() / 4;
  return eager || is_crowded || unflushed > bytes_retained_ / 2;
}

bool LogBacklog::SnapshotMayWait(raft::Index taken, uint64_t sent, uint64_t whole) const {
  const raft::Raft& raft = parts_.raft;
  if (raft.commit() >= raft.last_index()) return false;  // nobody is in its way
  // The requests wait for this transfer, so slowing it would lengthen an outage.
  if (!CommitsWithoutSnapshots(raft)) return false;
  if (taken < raft.snapshot().index || sent >= whole) return false;
  // The log is to hold everything behind it, with some room, until it has arrived.
  const uint64_t room = limits::kLogKeptForFollowers * bytes_retained_ / 4 * 3;
  const uint64_t grown = raft.log_bytes_behind(taken);
  constexpr uint64_t kParts = 256;
  const bool may_wait = grown < room && grown * kParts / (room + 1) <= sent * kParts / whole;
  marks::Sometimes(may_wait, kMarkSnapshotGivesWay);
  return may_wait;
}

}  // namespace lockstep::replica
