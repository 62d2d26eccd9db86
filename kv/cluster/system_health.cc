#include "kv/cluster/system_health.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/node/timeouts.h"
#include "kv/cluster/config.h"
#include "kv/cluster/placement/layout_change.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/keyspace_conditions.h"

namespace lockstep::system {

// Keeps the count of the keyspace's bytes, which takes a scan to make anew.
struct SystemHealth::Keyspace final {
  Keyspace(const Parts& parts, GroupId group, const kv::ServiceOptions& service)
      : options(service),
        client(parts.follower.main().Of(group)),
        caller(client, parts.environment, parts.kv.cluster, options),
        space(caller, options) {}

  const kv::ServiceOptions options;
  replica::GroupClient client;
  kv::Caller caller;
  kv::Space space;
};

SystemHealth::SystemHealth(const Parts& parts) : parts_(parts) {}
SystemHealth::~SystemHealth() = default;

void SystemHealth::ExamineNode(Fiber& fiber, std::vector<Condition>& conditions) {
  for (const auto& [name, group] : std::map(parts_.follower.catalog().keyspaces)) {
    if (std::string problem = parts_.ports.ProblemOf(name); !problem.empty()) {
      conditions.push_back(
          {Condition::Severity::kCritical,
           "keyspace_closed",
           absl::StrCat("it does not serve the keyspace ", name, ": ", problem),
           {{"Free the port, or change the setting " + PortOffsetSetting(name) + ".",
             "lockstep admin cluster status"}}});
    }
    if (group == kSystemGroup) continue;
    std::unique_ptr<Keyspace>& keyspace = keyspaces_[name];
    if (keyspace == nullptr) {
      kv::ServiceOptions service = parts_.kv.service;
      service.current_quota_bytes = [&follower = parts_.follower, setting = QuotaSetting(name)] {
        return follower.catalog().Setting(setting);
      };
      keyspace = std::make_unique<Keyspace>(parts_, group, service);
    }
    kv::ExamineKeyspace(fiber, keyspace->caller, keyspace->space, name, conditions);
  }
  parts_.partition_space.Examine(fiber, conditions);
  const std::set<GroupId>& locked = parts_.partitions.with_old_locks();
  if (locked.empty()) return;
  conditions.push_back(
      {Condition::Severity::kWarning,
       "keys_locked",
       absl::StrCat("undecided transactions keep some keys locked: in partition ",
                    locked.begin()->value(), locked.size() > 1 ? " and others" : ""),
       {{"They are decided by themselves once all their partitions have a quorum.",
         "lockstep admin partitions list"}},
       /*is_of_cluster=*/true});
}

void SystemHealth::ExamineCluster(Fiber& fiber, MonoTime deadline,
                                  std::vector<Condition>& conditions,
                                  std::map<NodeId, std::string>& zones) {
  // The census reports a system group that cannot be read.
  if (!parts_.follower.Sync(fiber, deadline).ok()) return;
  const auto members = parts_.follower.main().Members(fiber, deadline);
  if (!members.ok()) return;
  const Layout& layout = parts_.follower.catalog().layout;
  for (const replica::Member& member : (*members)->members) {
    if (std::string zone = layout.LabelsOf(member.id, **members).zone; !zone.empty())
      zones[member.id] = std::move(zone);
  }
  for (const auto& [group, row] : layout.transfers) {
    if (!row.repair) continue;
    conditions.push_back({Condition::Severity::kCritical,
                          "repair_unfinished",
                          absl::StrCat("the keys of partition ", group.value(),
                                       " are unavailable until its repair has ended"),
                          {{"Unless the command still runs, run it again with the same flags.",
                            "lockstep admin partitions repair"}},
                          /*is_of_cluster=*/true});
  }
  if (!parts_.follower.catalog().partitions.empty() && CheckCanPlace(fiber, parts_.follower).ok())
    ExaminePlanner(fiber, deadline, conditions);
}

void SystemHealth::ExaminePlanner(Fiber& fiber, MonoTime deadline,
                                  std::vector<Condition>& conditions) {
  const auto add = [&](Condition::Severity severity, std::string problem) {
    conditions.push_back({severity,
                          "partition_planner",
                          std::move(problem),
                          {{"The planner continues by itself once the cause is removed.",
                            "lockstep admin partitions explain"}},
                          /*is_of_cluster=*/true});
  };
  const absl::StatusOr<std::string> answer = parts_.balancer.Explain(fiber, deadline);
  admin::v1::ExplainResponse layout;
  if (!answer.ok() || !layout.ParseFromString(*answer))
    return add(Condition::Severity::kUnknown, "the planner does not answer");
  for (const std::string& problem : layout.problems()) {
    // The census finds these, and has the way out.
    if (!absl::StrContains(problem, "has no live quorum"))
      add(Condition::Severity::kWarning, problem);
  }
}

void PublishZone(Fiber& fiber, CatalogFollower& follower, NodeId self, const std::string& zone) {
  constexpr Duration kPublishTimeout = Seconds(3);
  // A member learns its name a moment after its start.
  std::shared_ptr<const replica::MemberList> members;
  for (;; fiber.SleepFor(Seconds(1))) {
    members = follower.main().Members(fiber, fiber.now() + kPublishTimeout).value_or(nullptr);
    if (members != nullptr && members->Find(self) != nullptr && members->Find(self)->has_started())
      break;
  }
  if (zone.empty() && members->removed.empty()) return;
  const auto publish = [&](const Catalog& catalog, const auto&, SystemChange& change) {
    NodeLabels labels = catalog.layout.LabelsOf(self, *members);
    if (!zone.empty()) labels.zone = zone;
    if (labels.zone == catalog.layout.Of(self).zone) return absl::AlreadyExistsError("it is there");
    PutNode(self, labels, change);
    return absl::OkStatus();
  };
  // Older programs do not know these rows.
  while (!CheckCanPlace(fiber, follower).ok() ||
         !absl::IsAlreadyExists(follower.Change(fiber, fiber.now() + kPublishTimeout, publish)))
    fiber.SleepFor(Seconds(1));
}

}  // namespace lockstep::system
