#include "kv/cluster/placement/layout_service.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/health/zones.h"
#include "kv/cluster/config.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/partitions/proto/limit_checks.h"

namespace lockstep::system {
namespace {

constexpr size_t kFirstReplicationFactor = 3;
constexpr char kSeeExplain[] = ": see lockstep admin partitions explain";

absl::StatusOr<NodeId> FindNode(const replica::MemberList& members, const std::string& name) {
  uint64_t id = 0;
  if (std::ranges::count(members.members, name, &replica::Member::name) == 1 && !name.empty()) {
    return std::ranges::find(members.members, name, &replica::Member::name)->id;
  }
  if (absl::SimpleHexAtoi(name, &id) && members.Find(NodeId(id)) != nullptr) return NodeId(id);
  return absl::NotFoundError(ranges::Shown(name) +
                             " does not name one member: see lockstep member list");
}

absl::Status CheckHasFactor(const Catalog& catalog) {
  if (kReplicationFactor.In(catalog) > 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "every member has every partition: first run lockstep admin config set "
      "partitions/replication-factor 3");
}

absl::Status PlanSplit(const admin::v1::SplitRequest& request, LayoutChange& change) {
  return AddSplitKeys(change.catalog(), {request.keys().begin(), request.keys().end()},
                      change.rows());
}

absl::Status PlanMerge(const admin::v1::MergeRequest& request, LayoutChange& change) {
  const std::vector<ranges::Partition>& all = change.catalog().partitions;
  change.rows().deletes.push_back(SplitKeyRow(request.key()));
  for (size_t i = 1; i < all.size(); ++i) {
    if (all[i].range.begin == request.key())
      return change.Merge(all[i].group, all[i - 1].group, "an operator asked for the merge");
  }
  if (change.catalog().layout.split_keys.contains(request.key())) return absl::OkStatus();
  return absl::InvalidArgumentError("no two partitions meet at " + ranges::Shown(request.key()) +
                                    kSeeExplain);
}

absl::Status PlanMove(const admin::v1::MoveRequest& request, LayoutChange& change) {
  const Catalog& catalog = change.catalog();
  const GroupId group(request.partition());
  const std::string name = absl::StrCat("partition ", group.value());
  if (catalog.FindPartition(group) == nullptr)
    return absl::NotFoundError("there is no " + name + kSeeExplain);
  RETURN_IF_ERROR(CheckHasFactor(catalog));
  ASSIGN_OR_RETURN(const NodeId from, FindNode(change.members(), request.from()));
  ASSIGN_OR_RETURN(const NodeId to, FindNode(change.members(), request.to()));
  const PlacementRow row = catalog.layout.Of(group);
  std::vector<NodeId> replicas = row.placement.voters;
  if (row.is_moving() || replicas.empty())
    return absl::FailedPreconditionError(name + " is moving: try again later");
  if (std::ranges::count(replicas, to) > 0)
    return absl::InvalidArgumentError(name + " is on the target already" + kSeeExplain);
  if (std::erase(replicas, from) == 0)
    return absl::InvalidArgumentError(name + " has no replica on the source" + kSeeExplain);
  if (catalog.layout.Of(to).is_draining)
    return absl::FailedPreconditionError("the target is draining: choose another, or undrain it");
  replicas.insert(std::ranges::lower_bound(replicas, to), to);
  return change.Move(group, {replicas, row.leader == from ? to : row.leader},
                     "an operator asked for the move");
}

absl::Status CheckDrain(const LayoutChange& change, NodeId node) {
  RETURN_IF_ERROR(CheckHasFactor(change.catalog()));
  const int64_t factor = kReplicationFactor.In(change.catalog());
  const int64_t others =
      std::ranges::count_if(change.members().members, [&](const replica::Member& one) {
        return one.id != node && !change.catalog().layout.Of(one.id).is_draining;
      });
  if (others == 0)
    return absl::FailedPreconditionError(
        "no other node could take the last copy of the partitions: add a node first");
  if (others >= factor) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the replication factor is ", factor, ", but only ", others,
      " of the nodes would be left: add a node, or lower partitions/replication-factor"));
}

absl::Status PlanSetNode(const admin::v1::SetNodeRequest& request, LayoutChange& change) {
  ASSIGN_OR_RETURN(const NodeId node, FindNode(change.members(), request.node()));
  RETURN_IF_ERROR(health::CheckZone(request.zone()));
  if (request.drain()) RETURN_IF_ERROR(CheckDrain(change, node));
  NodeLabels row = change.catalog().layout.LabelsOf(node, change.members());
  if (request.has_zone()) row.zone = request.zone();
  if (request.has_drain()) row.is_draining = request.drain();
  PutNode(node, row, change.rows());
  return absl::OkStatus();
}

absl::Status AskPlanner(Fiber& fiber, const LayoutService& service, MonoTime deadline,
                        admin::v1::ExplainResponse& response) {
  const absl::Status synced = service.follower.Sync(fiber, deadline);
  if (!absl::IsNotFound(synced)) RETURN_IF_ERROR(synced);
  if (service.follower.catalog().partitions.empty())
    return absl::FailedPreconditionError(
        "the cluster has no partitions yet: their first use creates one");
  RETURN_IF_ERROR(AwaitCanPlace(fiber, service.follower, deadline));
  ASSIGN_OR_RETURN(const std::string bytes, service.balancer.Explain(fiber, deadline));
  return response.ParseFromString(bytes) ? absl::OkStatus()
                                         : absl::InternalError("the planner's answer is malformed");
}

// What has to suspend before a request is planned.
template <typename Request>
absl::Status Prepare(Fiber& /*fiber*/, const LayoutService& /*service*/, const Request& /*request*/,
                     MonoTime /*deadline*/) {
  return absl::OkStatus();
}

absl::Status Prepare(Fiber& fiber, const LayoutService& service,
                     const admin::v1::SplitRequest& /*request*/, MonoTime deadline) {
  return service.partitions.Map(fiber, deadline).status();
}

absl::Status Prepare(Fiber& fiber, const LayoutService& service,
                     const admin::v1::MoveRequest& request, MonoTime deadline) {
  using View = admin::v1::ExplainResponse;
  View view;
  RETURN_IF_ERROR(AskPlanner(fiber, service, deadline, view));
  ASSIGN_OR_RETURN(const auto members, service.follower.main().Members(fiber, deadline));
  ASSIGN_OR_RETURN(const NodeId to, FindNode(*members, request.to()));
  const auto node = std::ranges::find(view.nodes(), to.value(), &View::Node::id);
  if (node == view.nodes().end() || node->silent_ms() > 0)
    return absl::FailedPreconditionError("the target does not answer: start it, or choose another");
  const auto partition =
      std::ranges::find(view.partitions(), request.partition(), &View::Partition::id);
  // The snapshot is staged before it is installed.
  if (partition == view.partitions().end() || node->free_bytes() > 2 * partition->bytes())
    return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the target's disk is too full: the move needs over ", 2 * partition->bytes(),
                   " bytes above the reserve, and it has ", node->free_bytes(),
                   ". Free space, or choose another node"));
}

template <typename Request>
void AddChange(edge::GrpcRegistry& registry, const LayoutService& service, const std::string& name,
               absl::Status (*plan)(const Request&, LayoutChange&)) {
  edge::AddMethod<Request, admin::v1::Empty>(
      registry, "/lockstep.admin.v1.Admin/" + name,
      [service, plan](Fiber& fiber, const auto& call, const Request& request, auto&) {
        const MonoTime deadline = edge::AnswerDeadline(fiber.now(), call, service.request_timeout);
        RETURN_IF_ERROR(AwaitCanPlace(fiber, service.follower, deadline));
        RETURN_IF_ERROR(Prepare(fiber, service, request, deadline));
        return LayoutChange::Make(fiber, service.follower, service.partitions, deadline,
                                  [&](LayoutChange& change) { return plan(request, change); });
      });
}

}  // namespace

absl::Status AddSplitKeys(const Catalog& catalog, const std::vector<std::string>& keys,
                          SystemChange& change) {
  const ranges::PartitionMap map(catalog.partitions);
  std::set<std::string> bounds = catalog.layout.split_keys;
  for (const std::string& key : keys) {
    if (key.empty() || key.size() > kBoundBytesMax)
      return absl::InvalidArgumentError(
          absl::StrCat("a split key has 1 to ", kBoundBytesMax, " bytes"));
    RETURN_IF_ERROR(map.Find(key).status());
    if (bounds.insert(key).second) change.puts.emplace_back(SplitKeyRow(key), "");
  }
  for (const ranges::Partition& partition : catalog.partitions)
    bounds.insert(partition.range.begin);
  if (bounds.size() <= kPartitionGroupsMax) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("a cluster has at most ", kPartitionGroupsMax,
                                                    " partitions: give fewer keys, or merge some"));
}

void SetFirstReplicationFactor(const Catalog& catalog, SystemChange& change) {
  if (catalog.config.contains(kReplicationFactor.name)) return;
  change.puts.emplace_back(absl::StrCat(kConfigPrefix, kReplicationFactor.name),
                           absl::StrCat(kFirstReplicationFactor));
}

absl::Status CreateFirstPartition(Fiber& fiber, CatalogFollower& follower, Duration lifetime,
                                  MonoTime deadline) {
  const auto create = [&](const Catalog& catalog, const std::vector<NodeId>& voters,
                          SystemChange& change) {
    if (!catalog.partitions.empty()) return absl::AlreadyExistsError("there are partitions");
    AddPartition(catalog.NextGroup(), voters, {{}, 1, lifetime}, change);
    SetRange({catalog.NextGroup(), {}}, /*is_automatic=*/true, change);
    SetFirstReplicationFactor(catalog, change);
    return absl::OkStatus();
  };
  const absl::Status status = follower.Change(fiber, deadline, create);
  if (status.ok() || absl::IsAlreadyExists(status)) return absl::OkStatus();
  return ranges::Unavailable("the first partition was not created: " +
                             ranges::WithoutAssurance(status));
}

void RegisterLayoutService(edge::GrpcRegistry& registry, const LayoutService& service) {
  AddChange(registry, service, "Split", PlanSplit);
  AddChange(registry, service, "Merge", PlanMerge);
  AddChange(registry, service, "Move", PlanMove);
  AddChange(registry, service, "SetNode", PlanSetNode);
  edge::AddMethod<admin::v1::Empty, admin::v1::ExplainResponse>(
      registry, "/lockstep.admin.v1.Admin/Explain",
      [service](Fiber& fiber, const auto& call, auto&, auto& response) {
        return AskPlanner(fiber, service,
                          edge::AnswerDeadline(fiber.now(), call, service.request_timeout),
                          response);
      });
}

}  // namespace lockstep::system
