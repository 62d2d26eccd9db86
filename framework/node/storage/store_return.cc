#include "framework/node/storage/store_return.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/members/keys.h"
#include "framework/node/directory/identity.h"
#include "framework/node/marks.h"
#include "framework/node/snapshots/snapshot_rows.h"
#include "framework/replica/snapshot_store.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

using runtime::TraceLevel;

constexpr Duration kPause = Seconds(1);
// A leader that has the state begins to send it sooner.
constexpr int kRoundsOfPatience = 3;
constexpr int kRoundsUntilTold = 60;
constexpr limits::Tunable<size_t> kChunkBytes{"node.store_return_chunk_bytes", size_t{256} << 10, 1,
                                              4096};

// Only a leader sends snapshots. (One without a state gives leadership to whoever has one.)
bool CanInstall(const ReplicaStatus& status, NodeId self) {
  return status.awaits_state && status.leader != NodeId(0) && status.leader != self;
}

}  // namespace

void StoreReturn::Await(Fiber& fiber, Shard& shard) {
  int rounds = 0;
  for (;;) {
    fiber.SleepFor(kPause);
    const std::vector<GroupId> groups = shard.group_ids();
    const bool awaits = std::any_of(groups.begin(), groups.end(), [&](GroupId id) {
      return shard.group(id)->status().awaits_state;
    });
    rounds = awaits ? rounds + 1 : 0;
    if (rounds == 0) continue;
    if (rounds % kRoundsOfPatience == 0 && IsWanted(fiber, shard, groups)) return;
    if (rounds % kRoundsUntilTold == 0) TellOperator();
  }
}

bool StoreReturn::IsWanted(Fiber& fiber, Shard& shard, const std::vector<GroupId>& groups) {
  if (is_of_no_use_ || !reader_.examine || !reader_.open) return false;
  const absl::StatusOr<bool> exists = environment_.disk.Exists(fiber, aside_);
  if (!exists.ok() || !*exists) return false;
  const absl::Status found = reader_.examine(fiber, environment_, aside_);
  environment_.trace.Emit(TraceLevel::kInfo, "store.examined",
                          {{"path", aside_}, {"status", found.ToString()}});
  is_of_no_use_ = absl::IsDataLoss(found) || absl::IsNotFound(found);
  if (!found.ok()) return false;
  const auto store = reader_.open(fiber, environment_, aside_);
  if (!store.ok()) return false;
  std::vector<GroupId> waiting;
  const absl::StatusOr<bool> fits = Fits(fiber, **store, shard, groups, waiting);
  if (!fits.ok()) return false;
  marks::Sometimes(*fits, kMarkStoreTakenBack);
  if (*fits) return true;
  is_of_no_use_ = waiting.empty();
  for (const GroupId id : waiting) {
    const auto rows = OpenGroupRows(fiber, **store, id);
    if (!rows.ok() || !Install(fiber, *shard.group(id), *(*rows)->Snapshot()).ok()) break;
  }
  return false;
}

absl::StatusOr<bool> StoreReturn::Fits(Fiber& fiber, machine::OrderedStore& store, Shard& shard,
                                       const std::vector<GroupId>& groups,
                                       std::vector<GroupId>& waiting) {
  bool fits = true;
  for (const GroupId id : groups) {
    const std::unique_ptr<machine::GroupStore> rows = store.Group(id);
    ASSIGN_OR_RETURN(const auto row,
                     rows->Snapshot()->Get(fiber, machine::Column::kSystem, kAppliedKey));
    raft::SnapshotMeta applied;
    if (row) {
      ASSIGN_OR_RETURN(applied, wire::DecodeSnapshotMeta(*row));
    }
    // (A snapshot may have come meanwhile.)
    const Replica* replica = shard.group(id);
    const raft::Raft& core = replica->raft();
    const bool is_behind = applied.index < core.snapshot().index;
    const bool is_ahead = applied.index > core.last_index() && !core.hard_state().abstains;
    if (is_behind || is_ahead) {
      fits = false;
    } else if (replica->status().awaits_state) {
      waiting.push_back(id);
    }
  }
  return fits;
}

absl::Status StoreReturn::Install(Fiber& fiber, Replica& replica, const machine::StoreView& view) {
  if (!CanInstall(replica.status(), environment_.node)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kAppliedKey));
  if (!row) return absl::NotFoundError("nothing was applied yet");
  ASSIGN_OR_RETURN(const raft::SnapshotMeta meta, wire::DecodeSnapshotMeta(*row));
  SnapshotStore staged(environment_.disk,
                       absl::StrCat(ShardPath(environment_.shard), "/snapshots"));
  ASSIGN_OR_RETURN(const auto writer, staged.Begin(fiber, replica.group(), meta.index));
  RETURN_IF_ERROR(writer->Append(
      fiber, wire::SnapshotBegin{replica.group(), meta, replica.status().term, replica.id(), 0}));
  SnapshotSums sums;
  wire::SnapshotChunk chunk;
  for (RowPlace place;; ++chunk.sequence) {
    ASSIGN_OR_RETURN(chunk.rows, ReadSnapshotRows(fiber, view, kChunkBytes(), place));
    if (chunk.rows.empty()) break;
    for (const wire::SnapshotRow& one : chunk.rows) sums.Add(one);
    RETURN_IF_ERROR(writer->Append(fiber, chunk));
  }
  RETURN_IF_ERROR(writer->Append(fiber, sums.end()));
  RETURN_IF_ERROR(writer->Commit(fiber));
  const ReplicaStatus now = replica.status();
  if (!CanInstall(now, environment_.node)) return absl::OkStatus();
  environment_.trace.Emit(TraceLevel::kWarning, "replica.taken_back",
                          {{"group", replica.group().value()},
                           {"index", meta.index.value()},
                           {"advice", "nothing to do: the state was whole after all"}});
  marks::Reach(kMarkStoreTakenBack);
  replica.Receive({replica.raft().leader(), replica.id(), now.term, raft::InstallSnapshot{meta}});
  return absl::OkStatus();
}

void StoreReturn::TellOperator() {
  environment_.trace.Emit(
      TraceLevel::kError, "replica.no_state_sent",
      {{"set_aside", aside_},
       {"is_of_no_use", int{is_of_no_use_}},
       {"advice",
        "no member has sent the state for a minute: start those that are down; if all of them run "
        "and say this, no member has a whole state any more: restore the data of all members "
        "from a backup (docs/operations/storage.md, \"No member has a state\"); but after "
        "replica.state_malformed or replica.state_given_up the state is still there: follow that "
        "event's advice"}});
}

}  // namespace lockstep::replica
