#include "kv/cluster/repair/replacement.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/cluster/config.h"
#include "kv/partitions/state/spans.h"
#include "kv/partitions/transfer_driver.h"

namespace lockstep::system {
namespace {

using ranges::Span;

constexpr char kRepairReason[] = "an operator repairs the lost partition";
// A new partition has the epoch 1, and the end of its import raises that.
constexpr uint64_t kRepairedEpoch = 2;

class Replacement final {
 public:
  Replacement(Fiber& fiber, ranges::Partitions& partitions, const std::vector<NodeId>& connected,
              LayoutChange& change)
      : fiber_(fiber),
        partitions_(partitions),
        connected_(connected),
        change_(change),
        catalog_(change.catalog()),
        members_(change.members()) {}

  absl::Status Begin(GroupId lost) {
    ASSIGN_OR_RETURN(const Diagnosis diagnosis, RequireLost(lost));
    TransferRow row{{change_.now(), lost, {}, RangeOf(lost)}, kRepairReason, {{diagnosis.lost}}};
    if (const TransferRow* const open = catalog_.layout.TransferOf(lost))
      RETURN_IF_ERROR(EndTransfer(open->transfer, row));
    SetRange({lost, Span::None()}, false, change_.rows());
    if (!row.transfer.span.is_empty()) return AddTarget(row, diagnosis.survivors);
    RetirePartition(lost, diagnosis.lost, change_.rows());
    const RepairRow& repair = *row.repair;
    if (repair.partner_transfer == 0) return absl::OkStatus();
    return CleanUp(fiber_, partitions_,
                   {repair.partner_transfer, repair.partner, repair.partner, {}});
  }

  absl::Status Resume(TransferRow row) {
    const GroupId target = row.transfer.target;
    row.transfer.id = change_.now();
    if (Diagnose(target).has_quorum) {
      PutTransfer(row, change_.rows());
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(const Diagnosis diagnosis, RequireLost(target));
    SetRange({target, Span::None()}, false, change_.rows());
    RetirePartition(target, diagnosis.lost, change_.rows());
    return AddTarget(row, {});
  }

 private:
  Diagnosis Diagnose(GroupId group) {
    return DiagnosePartition(fiber_, partitions_, catalog_.layout.Of(group), members_, group);
  }

  absl::StatusOr<Diagnosis> RequireLost(GroupId group) {
    Diagnosis diagnosis = Diagnose(group);
    if (diagnosis.is_lost()) return diagnosis;
    return absl::FailedPreconditionError(absl::StrCat(
        "partition ", group.value(),
        " is not lost: ", diagnosis.has_quorum ? "it has a quorum" : diagnosis.obstacle));
  }

  Span RangeOf(GroupId group) const {
    const ranges::Partition* const partition = catalog_.FindPartition(group);
    return partition == nullptr ? Span::None() : partition->range;
  }

  void Publish(const ranges::Partition& partition) {
    SetRange(partition, catalog_.IsAutomaticBound(partition.range.begin), change_.rows());
  }

  // The healthy side knows whether the span was handed over, and the lost side gets the rest. If
  // both are lost, the catalog decides: no request went by a handover that it lacks.
  absl::Status EndTransfer(const ranges::Transfer& open, TransferRow& row) {
    const GroupId lost = row.transfer.source;
    const GroupId partner = open.source == lost ? open.target : open.source;
    if (Diagnose(partner).has_quorum) {
      ASSIGN_OR_RETURN(const ranges::internal::Result result,
                       ProposeStep(fiber_, partitions_, partner,
                                   StepOf(open, ranges::internal::TransferStep::CANCEL)));
      const Span kept = Span::Of(result.range());
      const std::vector<Span> rest = Subtract(Hull(RangeOf(lost), RangeOf(partner)), kept);
      row.transfer.span = rest.empty() ? Span::None() : rest.front();
      row.repair->partner = partner;
      row.repair->partner_transfer = open.id;
      Publish({partner, kept, result.epoch()});
    } else {
      RETURN_IF_ERROR(RequireLost(partner).status());
    }
    if (open.source != lost || row.transfer.span.is_empty())
      change_.rows().deletes.push_back(TransferKey(open.source));
    return absl::OkStatus();
  }

  // The planner corrects the zones and the balance afterwards.
  absl::Status AddTarget(TransferRow row, std::vector<NodeId> nodes) {
    const GroupId target = catalog_.NextGroup();
    for (size_t i = 0; i < connected_.size(); ++i) {
      const NodeId node = connected_[(i + target.value()) % connected_.size()];
      if (std::ranges::count(nodes, node) == 0 && !catalog_.layout.Of(node).is_draining)
        nodes.push_back(node);
    }
    if (nodes.empty())
      return absl::FailedPreconditionError("all nodes are draining: undrain one, or add one");
    const auto factor = static_cast<size_t>(std::max<int64_t>(1, kReplicationFactor.In(catalog_)));
    nodes.resize(std::min(nodes.size(), factor));
    std::ranges::sort(nodes);
    const auto first = DescriptorOf(
        *std::ranges::find(catalog_.groups, row.transfer.source, &replica::HostedGroup::group));
    AddPartition(target, nodes, {Span::None(), 1, first.value_or(ranges::Descriptor()).lifetime},
                 change_.rows());
    PutPlacement(target, {{0, nodes}, nodes, NodeId(), kRepairReason}, change_.rows());
    // From now on no request goes to the old partition, even if its nodes return.
    Publish({target, row.transfer.span, kRepairedEpoch});
    row.transfer.target = target;
    PutTransfer(row, change_.rows());
    return absl::OkStatus();
  }

  Fiber& fiber_;
  ranges::Partitions& partitions_;
  const std::vector<NodeId>& connected_;
  LayoutChange& change_;
  const Catalog catalog_;  // a copy, because the follower's changes while this fiber is suspended
  const replica::MemberList& members_;
};

}  // namespace

const TransferRow* FindRepair(const Catalog& catalog, GroupId group) {
  const auto found = catalog.layout.transfers.find(group);
  return found != catalog.layout.transfers.end() && found->second.repair ? &found->second : nullptr;
}

bool IsTargetOfRepair(const Catalog& catalog, GroupId group) {
  const TransferRow* const row = catalog.layout.TransferOf(group);
  return row != nullptr && row->repair && row->transfer.target == group;
}

absl::Status PlanReplacement(Fiber& fiber, ranges::Partitions& partitions, GroupId lost,
                             const std::vector<NodeId>& connected, LayoutChange& change) {
  const Catalog& catalog = change.catalog();
  if (!catalog.layout.placements.contains(lost) || IsTargetOfRepair(catalog, lost))
    return absl::NotFoundError(absl::StrCat("there is no partition ", lost.value(), " to repair"));
  Replacement replacement(fiber, partitions, connected, change);
  const TransferRow* const begun = FindRepair(catalog, lost);
  return begun != nullptr ? replacement.Resume(*begun) : replacement.Begin(lost);
}

}  // namespace lockstep::system
