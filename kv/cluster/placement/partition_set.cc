#include "kv/cluster/placement/partition_set.h"

#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/timeouts.h"
#include "kv/cluster/config.h"
#include "kv/cluster/placement/explanation.h"
#include "kv/cluster/placement/partition_round.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::system {
namespace {

std::string EncodeReport(uint64_t free_bytes, const std::map<GroupId, ranges::Reading>& readings) {
  admin::v1::NodeReport report;
  report.set_free_bytes(free_bytes);
  for (const auto& [group, reading] : readings) {
    admin::v1::NodeReport::Led& led = *report.add_partitions();
    led.set_group(group.value());
    led.set_epoch(reading.epoch);
    led.set_bytes(reading.bytes);
    led.set_load(reading.load);
    led.set_size_key(reading.size_key);
    led.set_load_key(reading.load_key);
  }
  return report.SerializeAsString();
}

}  // namespace

std::vector<GroupId> PartitionSet::Groups() const {
  std::vector<GroupId> groups;
  for (const auto* list : {&catalog().partitions, &catalog().spares}) {
    for (const ranges::Partition& one : *list) groups.push_back(one.group);
  }
  return groups;
}

planner::Policy PartitionSet::PolicyFor(const replica::MemberList& members) const {
  return PolicyOf(catalog(), members);
}

absl::Status PartitionSet::Sync(Fiber& fiber, MonoTime deadline) {
  return follower_.Sync(fiber, deadline);
}

absl::Status PartitionSet::Write(Fiber& fiber, MonoTime deadline,
                                 absl::FunctionRef<absl::Status(placement::Map&)> plan) {
  return follower_.Change(fiber, deadline,
                          [&](const auto&, const auto&, SystemChange& change) -> absl::Status {
                            placement::Map rows;
                            RETURN_IF_ERROR(plan(rows));
                            PutRows(rows, change);
                            return absl::OkStatus();
                          });
}

absl::Status PartitionSet::Change(Fiber& fiber, MonoTime deadline,
                                  absl::FunctionRef<absl::Status(placement::MapChange&)> plan) {
  return LayoutChange::Make(fiber, follower_, partitions_, deadline, plan);
}

void PartitionSet::SpawnReporting(fiber::Scope& work, std::function<uint64_t(Fiber&)> free_bytes) {
  work.Spawn("system.meter", [this](Fiber& fiber) { meter_.Run(fiber, options_.planner_pause); });
  work.Spawn("system.report", [this, free_bytes](Fiber& fiber) {
    main().node_calls().Serve(fiber, replica::kReportMethod,
                              [&](Fiber& own, const std::string&, MonoTime) {
                                const uint64_t free = free_bytes(own);
                                return EncodeReport(free, meter_.Readings());
                              });
  });
}

std::optional<placement::NodeReport> PartitionSet::AskNode(Fiber& fiber, NodeId node,
                                                           MonoTime deadline) {
  const auto reply = main().node_calls().Call(fiber, node, replica::kReportMethod, "", deadline);
  admin::v1::NodeReport sent;
  if (!reply.ok() || !sent.ParseFromString(*reply)) return std::nullopt;
  placement::NodeReport report{.free_bytes = sent.free_bytes()};
  for (const admin::v1::NodeReport::Led& led : sent.partitions()) {
    report.replicas.push_back({GroupId(led.group()), /*leads=*/true, led.epoch(), led.bytes(),
                               led.load(), led.size_key(), led.load_key()});
  }
  return report;
}

bool PartitionSet::IsCurrent(Fiber& fiber, GroupId group, NodeId node, MonoTime deadline) {
  return partitions_.Describe(fiber, {group, {}}, ranges::kNewest, deadline, node).ok();
}

absl::StatusOr<std::vector<NodeId>> PartitionSet::MembersOf(Fiber& fiber, GroupId group,
                                                            MonoTime deadline) {
  const ranges::Partition partition{group, {}};
  ASSIGN_OR_RETURN(const auto replica,
                   partitions_.Describe(fiber, partition, ranges::kNewest, deadline));
  return std::vector<NodeId>(replica.members().begin(), replica.members().end());
}

std::string PartitionSet::Encode(const placement::Explanation& explanation) const {
  admin::v1::ExplainResponse response = ToResponse(explanation);
  for (admin::v1::ExplainResponse::Partition& out : *response.mutable_partitions()) {
    const GroupId group(out.id());
    if (const ranges::Partition* const partition = catalog().FindPartition(group)) {
      out.set_begin(partition->range.begin);
      out.set_end(partition->range.end);
    } else {
      out.set_is_spare(true);
      out.clear_leader();
    }
    if (const TransferRow* const row = catalog().layout.TransferOf(group)) {
      out.set_activity(absl::StrCat("the keys ", ranges::Shown(row->transfer.span),
                                    " go from partition ", row->transfer.source.value(), " to ",
                                    row->transfer.target.value(), ": ", row->reason));
    }
  }
  return response.SerializeAsString();
}

std::optional<placement::Explanation> PartitionSet::Decode(const std::string& bytes) const {
  admin::v1::ExplainResponse response;
  if (!response.ParseFromString(bytes)) return std::nullopt;
  return ToExplanation(response);
}

void PartitionSet::Refine(const placement::Survey& survey, const replica::MemberList& members,
                          placement::Round& round) const {
  RefineRound(catalog(), survey, members, round);
}

std::map<GroupId, placement::GroupSet::Task> PartitionSet::Resizes() {
  std::map<GroupId, Task> tasks;
  for (const auto& [source, row] : catalog().layout.transfers) {
    if (row.repair) continue;
    tasks[source] = [this, transfer = row.transfer](Fiber& fiber) {
      return resizer_.FinishTransfer(fiber, transfer);
    };
  }
  return tasks;
}

bool PartitionSet::AttractsLeaders(Fiber& fiber) {
  // Beside the timestamp oracle, the parts of a transaction share their messages and fsyncs.
  const auto clock = home().Status(fiber, fiber.now() + replica::kLocalTimeout);
  return clock.ok() && clock->role == raft::Role::kLeader &&
         catalog().Setting(kGatherLeadersSetting, options_.gathers_leaders ? 1 : 0) != 0;
}

std::vector<replica::GroupPlan> PartitionSet::UnplacedGroups() const {
  std::vector<replica::GroupPlan> plans;
  for (const auto& [name, group] : catalog().keyspaces) {
    plans.push_back({group, group == kSystemGroup
                                ? "the system group"
                                : absl::StrCat("the keyspace of group ", group.value())});
  }
  return plans;
}

}  // namespace lockstep::system
