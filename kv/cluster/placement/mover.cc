#include "kv/cluster/placement/mover.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::system {
namespace {

constexpr Duration kMoverPause = Milliseconds(100);
constexpr Duration kMoverTimeout = Seconds(3);
constexpr Duration kArrivalTimeout = Seconds(1);
// The planner would start it again at once.
constexpr Duration kCancelledPause = Seconds(2);

absl::Status CheckIsCurrent(const Catalog& catalog, const ranges::Transfer& transfer) {
  const TransferRow* const row = catalog.layout.TransferOf(transfer.source);
  if (row != nullptr && row->transfer.id == transfer.id) return absl::OkStatus();
  return absl::AbortedError("another node has finished the transfer");
}

}  // namespace

absl::Status Mover::CheckArrived(Fiber& fiber, GroupId group, const PlacementRow& row) {
  const ranges::Partition partition{group, ranges::Span::None()};
  const MonoTime deadline = fiber.now() + kArrivalTimeout;
  const auto is_placed = [version = row.placement.version, deadline](Fiber& own,
                                                                     replica::Replica& replica) {
    return replica.IsPlaced(version) && replica.CatchUp(own, deadline).ok() &&
           replica.IsPlaced(version);
  };
  if (!partitions_.Group(partition).Ask(fiber, deadline, is_placed).value_or(false)) {
    return absl::UnavailableError("the configuration is changing");
  }
  const std::vector<NodeId>& voters = row.placement.voters;
  std::set<NodeId> ready;
  ranges::InParallel(fiber, voters.size(), [&](Fiber& own, size_t i) {
    if (partitions_.Describe(own, partition, ranges::kNewest, deadline, voters[i]).ok())
      ready.insert(voters[i]);
  });
  const bool has_quorum = voters.empty() || ready.size() > voters.size() / 2;
  if (has_quorum && std::ranges::includes(ready, row.Joining())) return absl::OkStatus();
  return absl::UnavailableError("a new replica lacks the state");
}

absl::Status Mover::AdvanceMove(Fiber& fiber, GroupId group, PlacementRow row, Duration grace) {
  const bool ends = row.serving == row.placement.voters;
  if (ends) fiber.SleepFor(grace);
  RETURN_IF_ERROR(CheckArrived(fiber, group, row));
  row.serving = row.placement.voters;
  if (ends) row.placement = {row.placement.version, row.serving};
  const auto advance = [&](const Catalog& catalog, const auto&, SystemChange& change) {
    PutPlacement(group, row, change);
    if (catalog.layout.Of(group).placement.version == row.placement.version)
      return absl::OkStatus();
    return absl::AbortedError("the move was replaced");
  };
  RETURN_IF_ERROR(follower_.Change(fiber, fiber.now() + kMoverTimeout, advance));
  if (row.is_moving()) return absl::OkStatus();
  ++moves_;
  trace_.Emit(runtime::TraceLevel::kInfo, "partition.moved",
              {{"group", group.value()}, {"reason", row.reason}});
  return absl::OkStatus();
}

absl::Status Mover::Publish(Fiber& fiber, const ranges::Transfer& transfer,
                            const ranges::Handover& handover) {
  const auto publish = [&](const Catalog& catalog, const auto&, SystemChange& change) {
    for (const ranges::Partition* side : {&handover.source, &handover.target})
      SetRange(*side, catalog.IsAutomaticBound(side->range.begin), change);
    return CheckIsCurrent(catalog, transfer);
  };
  RETURN_IF_ERROR(follower_.Change(fiber, fiber.now() + kMoverTimeout, publish));
  const bool is_merge = handover.source.range.is_empty();
  ++(is_merge ? merges_ : splits_);
  trace_.Emit(
      runtime::TraceLevel::kInfo, is_merge ? "partition.merged" : "partition.split",
      {{"group", transfer.source.value()},
       {"target", transfer.target.value()},
       {"bytes", handover.copied_bytes},
       {"pause_ms", (fiber.now() - handover.frozen_at.value_or(fiber.now())) / Milliseconds(1)}});
  return absl::OkStatus();
}

absl::Status Mover::FinishTransfer(Fiber& fiber, const ranges::Transfer& transfer) {
  const absl::StatusOr<ranges::Handover> handover =
      ranges::HandOver(fiber, partitions_, settler_, transfer);
  if (absl::IsCancelled(handover.status())) {
    ++cancelled_;
    trace_.Emit(runtime::TraceLevel::kWarning, "partition.transfer_cancelled",
                {{"group", transfer.source.value()}, {"why", handover.status().message()}});
    fiber.SleepFor(kCancelledPause);
  } else {
    RETURN_IF_ERROR(handover.status());
    const ranges::Partition* const known = follower_.catalog().FindPartition(transfer.target);
    if (known == nullptr || known->epoch != handover->target.epoch)
      RETURN_IF_ERROR(Publish(fiber, transfer, *handover));
  }
  RETURN_IF_ERROR(ranges::CleanUp(fiber, partitions_, transfer));
  const auto remove = [&](const Catalog& catalog, const auto&, SystemChange& change) {
    change.deletes.push_back(TransferKey(transfer.source));
    return CheckIsCurrent(catalog, transfer);
  };
  return follower_.Change(fiber, fiber.now() + kMoverTimeout, remove);
}

void Mover::Run(Fiber& fiber, Duration grace) {
  fiber::Scope work(fiber.scheduler());
  // Whatever fails is tried again, here or by the next leader.
  const auto start = [&](std::set<GroupId>& running, GroupId group, auto step) {
    if (!running.insert(group).second) return;
    work.Spawn("system.mover", [this, &running, group, step = std::move(step)](Fiber& own) {
      if (partitions_.LeadsHere(own, {group, {}})) step(own).IgnoreError();
      running.erase(group);
    });
  };
  for (;;) {
    const Layout& layout = follower_.catalog().layout;
    for (const auto& entry : layout.placements) {
      if (!entry.second.is_moving()) continue;
      start(moving_, entry.first, [this, entry, grace](Fiber& own) {
        return AdvanceMove(own, entry.first, entry.second, grace);
      });
    }
    for (const auto& [source, row] : layout.transfers) {
      if (row.repair) continue;
      start(transferring_, source,
            [this, transfer = row.transfer](Fiber& own) { return FinishTransfer(own, transfer); });
    }
    follower_.changed().Wait(fiber, work.size() == 0 ? kNoDeadline : fiber.now() + kMoverPause);
  }
}

void Mover::WriteMetrics(edge::MetricText& text) const {
  text.Counter("lockstep_ranges_moves_total", "Moves that this node has finished", moves_);
  text.Counter("lockstep_ranges_splits_total", "Splits that this node has finished", splits_);
  text.Counter("lockstep_ranges_merges_total", "Merges that this node has finished", merges_);
  text.Counter("lockstep_ranges_cancelled_transfers_total",
               "Splits and merges that this node has given up", cancelled_);
  const Layout& layout = follower_.catalog().layout;
  const auto moves = std::ranges::count_if(layout.placements,
                                           [](const auto& one) { return one.second.is_moving(); });
  text.Gauge("lockstep_ranges_changes_in_progress", "Moves, splits and merges in the cluster",
             static_cast<size_t>(moves) + layout.transfers.size());
}

}  // namespace lockstep::system
