#include "kv/cluster/placement/group_plans.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/cluster/config.h"
#include "kv/partitions/proto/limit_checks.h"

namespace lockstep::system {

absl::Status AppendGroupPlans(Fiber& fiber, CatalogFollower& follower, MonoTime deadline,
                              std::vector<replica::GroupPlan>& plans) {
  const absl::Status synced = follower.Sync(fiber, deadline);
  if (absl::IsNotFound(synced)) return absl::OkStatus();
  if (!synced.ok()) return absl::UnavailableError(ranges::WithoutAssurance(synced));
  ASSIGN_OR_RETURN(const auto list, follower.main().Members(fiber, deadline));
  const Catalog& catalog = follower.catalog();
  for (const auto& [name, group] : catalog.keyspaces) {
    plans.push_back({group, group == kSystemGroup
                                ? "the system group"
                                : absl::StrCat("the keyspace of group ", group.value())});
  }
  const int64_t hosts = std::ranges::count_if(list->members, [&](const replica::Member& member) {
    return member.has_started() && !catalog.layout.Of(member.id).is_draining;
  });
  const auto copies = static_cast<size_t>(std::min(kReplicationFactor.In(catalog), hosts));
  for (const ranges::Partition& partition : catalog.PartitionsAndSpares()) {
    const PlacementRow row = catalog.layout.Of(partition.group);
    plans.push_back({partition.group, absl::StrCat("partition ", partition.group.value()),
                     row.placement.voters, row.serving, copies});
  }
  return absl::OkStatus();
}

}  // namespace lockstep::system
