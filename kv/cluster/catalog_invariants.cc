#include "kv/cluster/catalog_invariants.h"

#include <algorithm>
#include <set>

#include "framework/base/check.h"

namespace lockstep::system {
namespace {

void CheckReferences(const Catalog& catalog) {
  std::set<GroupId> groups;
  for (const replica::HostedGroup& one : catalog.groups) {
    if (DescriptorOf(one)) groups.insert(one.group);
  }
  for (const ranges::Partition& one : catalog.partitions)
    CHECK(groups.contains(one.group) && !one.range.is_empty()) << "keys belong to no partition";
  for (const auto& [group, place] : catalog.layout.placements) {
    CHECK(groups.contains(group)) << "a place belongs to no partition";
    place.CheckInvariants();
  }
  for (const auto& [source, row] : catalog.layout.transfers) {
    CHECK(!row.transfer.span.is_empty()) << "a transfer has no keys";
    for (const GroupId side : {source, row.transfer.target})
      CHECK(groups.erase(side) == 1) << "a partition is unknown, or takes part in two transfers";
  }
}

}  // namespace

void CheckCatalogChange(const Catalog& before, const Catalog& after) {
  CheckReferences(after);
  CHECK(after.NextGroup() >= before.NextGroup()) << "a group id would be used again";
  CHECK(std::ranges::includes(after.keyspaces, before.keyspaces))
      << "a keyspace has lost its group";
  for (const auto& [group, placement] : before.retired)
    CHECK(after.retired.contains(group)) << "a retired partition is back";
  for (const auto& [from, to] : before.lost_stamps)
    CHECK(after.lost_stamps.contains(from)) << "lost stamps are forgotten";
  if (before.partitions.empty()) return;
  CHECK(!after.partitions.empty() &&
        after.partitions.front().range.begin == before.partitions.front().range.begin &&
        after.partitions.back().range.end == before.partitions.back().range.end)
      << "the partitions cover other keys than before";
  for (const ranges::Partition& old : before.partitions) {
    const ranges::Partition* const now = after.FindPartition(old.group);
    CHECK(now == nullptr || now->epoch > old.epoch ||
          (now->epoch == old.epoch && now->range == old.range))
        << "a partition has another range without a newer epoch";
  }
}

}  // namespace lockstep::system
