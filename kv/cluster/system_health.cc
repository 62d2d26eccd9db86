#include "kv/cluster/system_health.h"

#include "absl/strings/str_cat.h"
#include "kv/cluster/config.h"
#include "kv/keyspace_conditions.h"

namespace lockstep::system {

// Keeps the count of the keyspace's bytes, which takes a scan to make anew.
struct SystemHealth::Keyspace final {
  Keyspace(const Parts& parts, const std::string& name, GroupId group,
           const kv::ServiceOptions& service)
      : options(service),
        client(parts.follower.main().Of(group)),
        caller(client, parts.environment, parts.kv.cluster, options),
        space(caller, options),
        examiner(caller, name) {}

  const kv::ServiceOptions options;
  replica::GroupClient client;
  kv::Caller caller;
  kv::Space space;
  kv::KeyspaceExaminer examiner;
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
      keyspace = std::make_unique<Keyspace>(parts_, name, group, service);
    }
    keyspace->examiner.Examine(fiber, keyspace->space, conditions);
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

void SystemHealth::ExamineRepairs(std::vector<Condition>& conditions) const {
  for (const auto& [group, row] : parts_.follower.catalog().layout.transfers) {
    if (!row.repair) continue;
    conditions.push_back({Condition::Severity::kCritical,
                          "repair_unfinished",
                          absl::StrCat("the keys of partition ", group.value(),
                                       " are unavailable until its repair has ended"),
                          {{"Unless the command still runs, run it again with the same flags.",
                            "lockstep admin partitions repair"}},
                          /*is_of_cluster=*/true});
  }
}

}  // namespace lockstep::system
