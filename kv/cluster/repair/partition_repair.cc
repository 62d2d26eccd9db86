#include "kv/cluster/repair/partition_repair.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/raft/configuration.h"
#include "kv/cluster/repair/replacement.h"
#include "kv/partitions/transfer_driver.h"

namespace lockstep::system {
namespace {

using admin::v1::LostPartition;
using admin::v1::RepairRequest;
using ranges::internal::TransferState;
using ranges::internal::TransferStep;

constexpr uint32_t kRepairVersion = 8;  // of the peer protocol
constexpr Duration kRepairStepTimeout = Seconds(25);
constexpr Duration kEvictionPause = Milliseconds(100);
// Nodes begin transactions at a stamp that is up to so old, which must be after the repair's.
constexpr Duration kRecentStampAge = Milliseconds(500);

class RepairCall final {
 public:
  RepairCall(Fiber& fiber, const RepairParts& parts)
      : fiber_(fiber),
        parts_(parts),
        follower_(parts.follower),
        partitions_(parts.partitions),
        deadline_(fiber.now() + kRepairStepTimeout) {}

  absl::Status Plan(const admin::v1::Empty& /*request*/, admin::v1::RepairPlan& plan) {
    plan.set_cluster(parts_.cluster.value());
    plan.set_members(replica::EncodeMemberList(*follower_.system().local().shard->members()));
    const absl::Status loaded = Load();
    if (!loaded.ok()) return absl::IsNotFound(loaded) ? absl::OkStatus() : loaded;
    std::vector<GroupId> groups;
    for (const ranges::Partition& one : catalog_.PartitionsAndSpares()) {
      if (!IsTargetOfRepair(catalog_, one.group)) groups.push_back(one.group);
    }
    std::map<GroupId, absl::StatusOr<LostPartition>> found;
    ranges::InParallel(fiber_, groups.size(), [&](Fiber& own, size_t i) {
      const Diagnosis diagnosis = Diagnose(own, groups[i]);
      if (!diagnosis.has_quorum || FindRepair(catalog_, groups[i]) != nullptr)
        found.emplace(groups[i], Describe(own, groups[i], diagnosis, /*has_begun=*/false));
    });
    for (auto& [group, one] : found) {
      ASSIGN_OR_RETURN(*plan.add_partitions(), std::move(one));
    }
    return absl::OkStatus();
  }

  absl::Status Begin(const RepairRequest& request, LostPartition& response) {
    const GroupId lost(request.partition());
    RETURN_IF_ERROR(Load());
    RETURN_IF_ERROR(CheckAgreed());
    if (const TransferRow* const earlier = FindRepair(catalog_, lost)) {
      ASSIGN_OR_RETURN(const bool is_active, EndEarlierAttempt(earlier->transfer));
      if (is_active) return Retire(*earlier);
    }
    if (!catalog_.retired.contains(lost)) RETURN_IF_ERROR(Replace(lost));
    RETURN_IF_ERROR(Load());
    const TransferRow* const row = FindRepair(catalog_, lost);
    if (row == nullptr) return absl::OkStatus();
    RETURN_IF_ERROR(AwaitEviction(row->repair->lost));
    ASSIGN_OR_RETURN(response, Describe(fiber_, lost, Diagnose(fiber_, lost), /*has_begun=*/true));
    if (!response.obstacle().empty()) return absl::FailedPreconditionError(response.obstacle());
    response.set_replacement(row->transfer.target.value());
    response.set_attempt(row->transfer.id);
    return Tell(*row, StepOf(row->transfer, TransferStep::BEGIN_IMPORT), TransferState::IMPORTING);
  }

  absl::Status Export(const RepairRequest& request, admin::v1::RepairRows& response) {
    RETURN_IF_ERROR(FindAttempt(request).status());
    ranges::internal::Query query;
    if (!query.mutable_export_page()->ParseFromString(request.message()))
      return absl::InvalidArgumentError("the request is malformed");
    ranges::internal::ReplicaRequest asked;
    asked.set_group(request.copy().group());
    if (partitions_.router().map()->NodesOf(GroupId(asked.group())) == nullptr)
      return absl::InvalidArgumentError("the copy is not one of a partition");
    query.SerializeToString(asked.mutable_query());
    auto reply =
        partitions_.router().CallAt(fiber_, NodeId(request.copy().node()), asked, deadline_);
    if (!reply.ok())
      return absl::UnavailableError(absl::StrCat("a survivor fails: ", reply.status().message()));
    response.set_answer(*std::move(reply));
    return absl::OkStatus();
  }

  absl::Status Import(const RepairRequest& request, admin::v1::Empty& /*response*/) {
    ASSIGN_OR_RETURN(const TransferRow row, FindAttempt(request));
    ranges::internal::Answer rows;
    if (!rows.ParseFromString(request.message()))
      return absl::InvalidArgumentError("the request is malformed");
    TransferStep step = StepOf(row.transfer, TransferStep::IMPORT);
    step.mutable_rows()->Swap(rows.mutable_rows());
    return Tell(row, std::move(step), TransferState::IMPORTING);
  }

  absl::Status Finish(const RepairRequest& request, admin::v1::Empty& /*response*/) {
    RETURN_IF_ERROR(Load());
    if (catalog_.retired.contains(GroupId(request.partition()))) return absl::OkStatus();
    ASSIGN_OR_RETURN(const TransferRow row, FindAttempt(request));
    fiber_.SleepFor(kRecentStampAge);
    // Readers and feeds from before the repair may have seen writes that are lost.
    TransferStep step = StepOf(row.transfer, TransferStep::ACTIVATE);
    step.set_horizon(row.transfer.id);
    step.set_refused(row.transfer.id);
    step.set_repaired_at(row.transfer.id);
    RETURN_IF_ERROR(Tell(row, std::move(step), TransferState::ACTIVATED));
    return Retire(row);
  }

 private:
  absl::Status Load() {
    RETURN_IF_ERROR(follower_.Sync(fiber_, deadline_));
    RETURN_IF_ERROR(follower_.main().CatchUp(fiber_, deadline_));
    ASSIGN_OR_RETURN(members_, follower_.main().Members(fiber_, deadline_));
    catalog_ = follower_.catalog();
    return absl::OkStatus();
  }

  absl::Status CheckAgreed() {
    ASSIGN_OR_RETURN(const auto status, follower_.main().Status(fiber_, deadline_));
    if (status.agreed_version >= kRepairVersion) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "an online repair needs all members upgraded: run lockstep upgrade finish, or combine the "
        "survivors offline (docs/operations/recovery.md)");
  }

  absl::StatusOr<TransferRow> FindAttempt(const RepairRequest& request) {
    RETURN_IF_ERROR(follower_.Sync(fiber_, deadline_));
    const TransferRow* const row = FindRepair(follower_.catalog(), GroupId(request.partition()));
    if (row != nullptr && row->transfer.id == request.attempt()) return *row;
    return absl::AbortedError("another command has taken over this repair");
  }

  Diagnosis Diagnose(Fiber& fiber, GroupId group) {
    return DiagnosePartition(fiber, partitions_, catalog_.layout.Of(group), *members_, group);
  }

  absl::StatusOr<LostPartition> Describe(Fiber& fiber, GroupId group, const Diagnosis& diagnosis,
                                         bool has_begun) {
    const TransferRow* const row = FindRepair(catalog_, group);
    const ranges::Partition* const listed = catalog_.FindPartition(group);
    ranges::Span span = listed != nullptr ? listed->range : ranges::Span::None();
    if (row != nullptr) span = row->transfer.span;
    LostPartition lost;
    lost.set_id(group.value());
    lost.set_begin(span.begin);
    lost.set_end(span.end);
    lost.set_obstacle(diagnosis.obstacle);
    if (!lost.obstacle().empty()) return lost;
    if (row != nullptr && !has_begun) {
      // A lost replacement has the newest rows if it has served, and otherwise no keys.
      const GroupId target = row->transfer.target;
      if (const Diagnosis later = Diagnose(fiber, target); !later.survivors.empty()) {
        ASSIGN_OR_RETURN(*lost.add_copies(),
                         CopyOfSurvivor(fiber, target, later, /*applies_whole_log=*/false));
      }
    }
    if (diagnosis.has_quorum) {
      // Its nodes have returned after the repair began. No request goes there any more.
      ASSIGN_OR_RETURN(*lost.add_copies(), CopyOfLeader(fiber, group));
    } else if (!diagnosis.survivors.empty()) {
      ASSIGN_OR_RETURN(*lost.add_copies(), CopyOfSurvivor(fiber, group, diagnosis, has_begun));
    }
    if (row == nullptr || row->repair->partner_transfer == 0) return lost;
    // The partner still has the rows that it had just handed to the lost partition.
    if (auto copy = CopyOfLeader(fiber, row->repair->partner); copy.ok()) {
      copy->set_complete_until(row->repair->partner_transfer);
      *lost.add_copies() = *std::move(copy);
    } else if (HasLivePartner(fiber, *row->repair)) {
      // Retire drops these rows, which may be the only current copy.
      return absl::UnavailableError(absl::StrCat(
          "partition ", row->repair->partner.value(),
          " may have some of the keys, and cannot be read: ", copy.status().message()));
    }
    return lost;
  }

  bool HasLivePartner(Fiber& fiber, const RepairRow& repair) {
    return repair.partner_transfer != 0 && catalog_.layout.placements.contains(repair.partner) &&
           !Diagnose(fiber, repair.partner).is_lost();
  }

  absl::StatusOr<LostPartition::Copy> CopyOfSurvivor(Fiber& fiber, GroupId group,
                                                     const Diagnosis& diagnosis,
                                                     bool applies_whole_log) {
    const replica::Member& best = *members_->Find(diagnosis.survivors.front());
    return DescribeCopy(fiber, partitions_, group, best, applies_whole_log);
  }

  absl::StatusOr<LostPartition::Copy> CopyOfLeader(Fiber& fiber, GroupId group) {
    const ranges::Partition partition{group, ranges::Span::None()};
    const MonoTime deadline = fiber.now() + ranges::kLeaderPatience;
    ASSIGN_OR_RETURN(const auto replica, partitions_.Describe(fiber, partition, 0, deadline));
    const replica::Member* const leader = members_->FindAny(NodeId(replica.leader()));
    if (leader == nullptr) return absl::UnavailableError(partition.Name() + " has no leader");
    RETURN_IF_ERROR(
        partitions_.Describe(fiber, partition, ranges::kNewest, deadline, leader->id).status());
    return DescribeCopy(fiber, partitions_, group, *leader, /*applies_whole_log=*/false);
  }

  // Such a survivor of a replacement has newer writes than the partition that it replaced.
  absl::StatusOr<bool> HasSurvivorThatServed(GroupId group, const Diagnosis& diagnosis) {
    if (diagnosis.survivors.empty()) return false;
    ASSIGN_OR_RETURN(const LostPartition::Copy copy,
                     CopyOfSurvivor(fiber_, group, diagnosis, /*applies_whole_log=*/true));
    return !ranges::Span{copy.begin(), copy.end()}.is_empty();
  }

  // Returns whether the attempt had already put the new partition into service.
  absl::StatusOr<bool> EndEarlierAttempt(const ranges::Transfer& attempt) {
    if (const Diagnosis target = Diagnose(fiber_, attempt.target); target.is_lost())
      return HasSurvivorThatServed(attempt.target, target);
    ASSIGN_OR_RETURN(
        const ranges::internal::Result result,
        ProposeStep(fiber_, partitions_, attempt.target, StepOf(attempt, TransferStep::CANCEL)));
    if (result.transfer().phase() == TransferState::ACTIVATED) return true;
    RETURN_IF_ERROR(CleanUp(fiber_, partitions_, {attempt.id, attempt.target, attempt.target, {}}));
    return false;
  }

  absl::Status Replace(GroupId lost) {
    ASSIGN_OR_RETURN(replica::ShardCounts counts, follower_.main().Counts(fiber_, deadline_));
    std::vector<NodeId> connected;
    for (const replica::Member& member : members_->members) {
      if (member.id == parts_.environment.node || counts.peers[member.id].is_connected)
        connected.push_back(member.id);
    }
    return LayoutChange::Make(fiber_, follower_, partitions_, deadline_, [&](LayoutChange& change) {
      return PlanReplacement(fiber_, partitions_, lost, connected, change);
    });
  }

  // Afterwards the oracle gives these nodes no timestamps (departures.h).
  absl::Status AwaitEviction(const std::vector<NodeId>& lost) {
    for (; fiber_.now() < deadline_; fiber_.SleepFor(kEvictionPause)) {
      RETURN_IF_ERROR(follower_.system().CatchUp(fiber_, deadline_));
      ASSIGN_OR_RETURN(const auto status, follower_.system().Status(fiber_, deadline_));
      const std::vector<NodeId> members = raft::Members(status.configuration);
      if (std::ranges::find_first_of(members, lost) == members.end()) return absl::OkStatus();
    }
    return absl::UnavailableError("the system group has not dropped the lost nodes yet");
  }

  absl::Status Tell(const TransferRow& row, TransferStep step, TransferState::Phase expected) {
    ASSIGN_OR_RETURN(const ranges::internal::Result result,
                     ProposeStep(fiber_, partitions_, row.transfer.target, std::move(step)));
    if (result.transfer().phase() == expected) return absl::OkStatus();
    return absl::AbortedError("another command has taken over this repair");
  }

  absl::Status Retire(const TransferRow& row) {
    const RepairRow& repair = *row.repair;
    const GroupId lost = row.transfer.source;
    if (HasLivePartner(fiber_, repair)) {
      const absl::Status dropped = CleanUp(
          fiber_, partitions_, {repair.partner_transfer, repair.partner, repair.partner, {}});
      if (!absl::IsAborted(dropped)) RETURN_IF_ERROR(dropped);
    }
    const auto retire = [&](const Catalog& catalog, const auto&, SystemChange& change) {
      if (catalog.retired.contains(lost)) return absl::OkStatus();
      change.deletes.push_back(TransferKey(lost));
      RetirePartition(lost, repair.lost, change);
      return absl::OkStatus();
    };
    RETURN_IF_ERROR(follower_.Change(fiber_, deadline_, retire));
    parts_.environment.trace.Emit(
        runtime::TraceLevel::kWarning, "partition.repaired",
        {{"group", lost.value()}, {"target", row.transfer.target.value()}});
    return absl::OkStatus();
  }

  Fiber& fiber_;
  const RepairParts& parts_;
  CatalogFollower& follower_;
  ranges::Partitions& partitions_;
  const MonoTime deadline_;
  Catalog catalog_;
  std::shared_ptr<const replica::MemberList> members_;
};

template <typename Request, typename Response>
void AddRepairStep(edge::GrpcRegistry& registry, const RepairParts& parts, const char* name,
                   absl::Status (RepairCall::*step)(const Request&, Response&)) {
  edge::AddMethod<Request, Response>(
      registry, absl::StrCat("/lockstep.admin.v1.Admin/", name),
      [parts, step](Fiber& fiber, const auto&, const Request& request, Response& response) {
        RepairCall call(fiber, parts);
        return (call.*step)(request, response);
      });
}

}  // namespace

void RegisterPartitionRepair(edge::GrpcRegistry& registry, const RepairParts& parts) {
  AddRepairStep(registry, parts, "PlanRepair", &RepairCall::Plan);
  AddRepairStep(registry, parts, "BeginRepair", &RepairCall::Begin);
  AddRepairStep(registry, parts, "ExportForRepair", &RepairCall::Export);
  AddRepairStep(registry, parts, "ImportForRepair", &RepairCall::Import);
  AddRepairStep(registry, parts, "FinishRepair", &RepairCall::Finish);
}

}  // namespace lockstep::system
