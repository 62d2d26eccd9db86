#include "framework/placement/controller.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "framework/base/status_macros.h"
#include "framework/node/timeouts.h"
#include "framework/placement/departures.h"
#include "framework/placement/steering.h"
#include "framework/wire/frames.h"

namespace lockstep::placement {
namespace {

absl::Status CheckHasGroups(Fiber& fiber, GroupSet& set, MonoTime deadline) {
  const absl::Status synced = set.Sync(fiber, deadline);
  if (!absl::IsNotFound(synced)) RETURN_IF_ERROR(synced);
  if (!set.Groups().empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster has no ", set.wording().naming.noun, "s yet: their first use creates one"));
}

}  // namespace

absl::Status CheckAgreed(Fiber& fiber, replica::GroupClient& main, uint32_t version,
                         const std::string& refusal) {
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status,
                   main.Status(fiber, fiber.now() + replica::kLocalTimeout));
  return status.agreed_version >= version ? absl::OkStatus()
                                          : absl::FailedPreconditionError(refusal);
}

void Controller::SpawnUpkeep(fiber::Scope& work) {
  work.Spawn("placement.zone", [this](Fiber& fiber) { PublishZone(fiber); });
  work.Spawn("placement.departures",
             [this](Fiber& fiber) { ReleaseRemovedMembers(fiber, set_, balancer_.survey()); });
  work.Spawn("placement.steering",
             [this](Fiber& fiber) { SteerLocalReplicas(fiber, set_, environment_.node); });
}

void Controller::SpawnPlanning(fiber::Scope& work) {
  work.Spawn("placement.balancer", [this](Fiber& fiber) {
    while (!CheckAgreed(fiber, set_.main(), wire::kNodeCallsVersion, "").ok())
      fiber.SleepFor(options_.pause);
    balancer_.Run(fiber, options_.pause, options_.disk_reserve_bytes);
  });
  work.Spawn("placement.mover", [this](Fiber& fiber) { mover_.Run(fiber, options_.grace); });
}

absl::Status Controller::CheckUpgraded(Fiber& fiber) {
  return CheckAgreed(fiber, set_.main(), options_.labels_version, set_.wording().needs_upgrade);
}

// A follower may apply `upgrade finish` after the leader.
absl::Status Controller::AwaitUpgraded(Fiber& fiber, MonoTime deadline) {
  if (CheckUpgraded(fiber).ok()) return absl::OkStatus();
  RETURN_IF_ERROR(set_.main().CatchUp(fiber, deadline));
  return CheckUpgraded(fiber);
}

// An explanation stores nothing, so only the planner's node must be upgraded.
bool Controller::CanPlannerExplain(Fiber& fiber) {
  if (CheckUpgraded(fiber).ok()) return true;
  if (!CheckAgreed(fiber, set_.main(), wire::kNodeCallsVersion, "").ok()) return false;
  const auto home = set_.home().Status(fiber, fiber.now() + replica::kLocalTimeout);
  return home.ok() && (home->leader == environment_.node ||
                       set_.main().node_calls().VersionOf(home->leader) >= options_.labels_version);
}

// In the map, the zone outlasts the node. An inherited one is stored too, because the member list
// forgets old names.
void Controller::PublishZone(Fiber& fiber) {
  const NodeId self = environment_.node;
  constexpr Duration kPublishTimeout = Seconds(3);
  // A member learns its name a moment after its start.
  std::shared_ptr<const replica::MemberList> members;
  for (;; fiber.SleepFor(Seconds(1))) {
    members = set_.main().Members(fiber, fiber.now() + kPublishTimeout).value_or(nullptr);
    if (members != nullptr && members->Find(self) != nullptr && members->Find(self)->has_started())
      break;
  }
  if (options_.zone.empty() && members->removed.empty()) return;
  const auto publish = [&](Map& rows) {
    Labels& labels = rows.nodes[self] = set_.map().LabelsOf(self, *members);
    if (!options_.zone.empty()) labels.zone = options_.zone;
    return labels.zone == set_.map().Of(self).zone ? absl::AlreadyExistsError("it is there")
                                                   : absl::OkStatus();
  };
  for (;; fiber.SleepFor(Seconds(1))) {
    if (!CheckUpgraded(fiber).ok()) continue;
    const absl::Status status = set_.Write(fiber, fiber.now() + kPublishTimeout, publish);
    if (status.ok() || absl::IsAlreadyExists(status)) return;
  }
}

absl::StatusOr<std::string> Controller::Explain(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(CheckHasGroups(fiber, set_, deadline));
  if (!CanPlannerExplain(fiber)) RETURN_IF_ERROR(AwaitUpgraded(fiber, deadline));
  return balancer_.Explain(fiber, Balancer::Reader::kOperator, deadline);
}

absl::Status Controller::Move(Fiber& fiber, const MoveRequest& request, MonoTime deadline) {
  RETURN_IF_ERROR(AwaitUpgraded(fiber, deadline));
  RETURN_IF_ERROR(CheckHasGroups(fiber, set_, deadline));
  ASSIGN_OR_RETURN(const std::string bytes,
                   balancer_.Explain(fiber, Balancer::Reader::kOperator, deadline));
  const std::optional<Explanation> view = set_.Decode(bytes);
  if (!view) return absl::InternalError("the planner's answer is malformed");
  ASSIGN_OR_RETURN(const auto members, set_.main().Members(fiber, deadline));
  ASSIGN_OR_RETURN(const NodeId to, FindMember(*members, request.to));
  RETURN_IF_ERROR(CheckTarget(*view, request.number, to));
  return set_.Change(fiber, deadline, [&](MapChange& change) { return change.Grant(request); });
}

absl::Status Controller::Label(Fiber& fiber, const LabelRequest& request, MonoTime deadline) {
  RETURN_IF_ERROR(AwaitUpgraded(fiber, deadline));
  return set_.Change(fiber, deadline, [&](MapChange& change) { return change.Grant(request); });
}

absl::Status Controller::ListGroups(Fiber& fiber, MonoTime deadline,
                                    std::vector<replica::GroupPlan>& plans) {
  const absl::Status synced = set_.Sync(fiber, deadline);
  if (absl::IsNotFound(synced)) return absl::OkStatus();
  if (!synced.ok()) {
    return absl::UnavailableError(
        absl::StripSuffix(synced.message(), std::string(set_.wording().assurance)));
  }
  ASSIGN_OR_RETURN(const auto list, set_.main().Members(fiber, deadline));
  for (replica::GroupPlan& plan : set_.UnplacedGroups()) plans.push_back(std::move(plan));
  const auto hosts = std::ranges::count_if(list->members, [&](const replica::Member& member) {
    return member.has_started() && !set_.map().Of(member.id).is_draining;
  });
  const size_t copies =
      std::min(set_.PolicyFor(*list).replication_factor, static_cast<size_t>(hosts));
  const Wording& wording = set_.wording();
  for (const GroupId group : set_.Groups()) {
    const Place place = set_.map().Of(group);
    plans.push_back({group, wording.naming.Of(group), place.placement.voters, place.serving, copies,
                     wording.naming.noun, wording.rebuild_command});
  }
  return absl::OkStatus();
}

void Controller::ExamineCluster(Fiber& fiber, MonoTime deadline, std::vector<Condition>& conditions,
                                std::map<NodeId, std::string>& zones) {
  // The census reports a home group that cannot be read.
  if (!set_.Sync(fiber, deadline).ok()) return;
  const auto members = set_.main().Members(fiber, deadline);
  if (!members.ok()) return;
  for (const replica::Member& member : (*members)->members) {
    std::string zone = set_.map().LabelsOf(member.id, **members).zone;
    // A removed zone overrides the member's --zone too.
    if (!zone.empty() || set_.map().nodes.contains(member.id)) zones[member.id] = std::move(zone);
  }
  if (options_.examine) options_.examine(conditions);
  // An older planner reports its problems itself.
  if (!set_.Groups().empty() && CanPlannerExplain(fiber))
    ExaminePlanner(fiber, deadline, conditions);
}

void Controller::ExamineNode(MonoTime now, std::vector<Condition>& conditions) {
  const NodeId self = environment_.node;
  const Map& map = set_.map();
  // The planner reports a drain that cannot go on.
  const bool is_drained =
      map.Of(self).is_draining && std::ranges::none_of(map.placements, [self](const auto& one) {
        return one.second.Names(self);
      });
  if (!removal_.IsOverdue(now, is_drained)) return;
  const std::string id = absl::StrCat(absl::Hex(self.value()));
  conditions.push_back({Condition::Severity::kWarning,
                        "drain_unfinished",
                        absl::StrCat("it was drained of its ", set_.wording().naming.noun,
                                     "s over an hour ago, but is still a member"),
                        {{absl::StrCat("If it is to leave, run `lockstep member remove ", id,
                                       "`. Otherwise, let it take replicas again."),
                          "lockstep admin node undrain " + id}}});
}

void Controller::ExaminePlanner(Fiber& fiber, MonoTime deadline,
                                std::vector<Condition>& conditions) {
  std::string advice = "The planner continues by itself once the cause is removed.";
  const auto add = [&](Condition::Severity severity, std::string problem) {
    conditions.push_back({severity,
                          absl::StrCat(set_.wording().naming.noun, "_planner"),
                          std::move(problem),
                          {{advice, "lockstep admin partitions explain"}},
                          /*is_of_cluster=*/true});
  };
  const absl::StatusOr<std::string> answer =
      balancer_.Explain(fiber, Balancer::Reader::kDoctor, deadline);
  const std::optional<Explanation> view = answer.ok() ? set_.Decode(*answer) : std::nullopt;
  if (!view) return add(Condition::Severity::kUnknown, "the planner does not answer");
  std::vector<std::string> drained;
  for (const Explanation::Node& node : view->nodes) {
    if (set_.map().Of(NodeId(node.id)).is_draining) drained.push_back(node.name);
  }
  if (!drained.empty()) {
    absl::StrAppend(&advice, " It puts no replicas on ", absl::StrJoin(drained, ", "),
                    " until you run lockstep admin node undrain.");
  }
  for (const std::string& problem : view->problems) add(Condition::Severity::kWarning, problem);
}

}  // namespace lockstep::placement
