#include "kv/cluster/placement/partition_round.h"

#include <iterator>
#include <utility>

#include "kv/cluster/config.h"
#include "kv/cluster/placement/layout_change.h"

namespace lockstep::system {
namespace {

constexpr size_t kRequestedSplitsAtOnce = 8;

void RefineView(const ranges::Partition& partition, const Catalog& catalog,
                const placement::Survey& survey, planner::Partition& view) {
  const TransferRow* const row = catalog.layout.TransferOf(partition.group);
  if (partition.range.is_empty()) {
    // The survey may remember the keys that a spare had.
    view = {view.group, view.replicas, view.joining, view.leader, view.is_moving};
    view.is_measured = true;
    if (row != nullptr && row->transfer.target == partition.group)
      view.bytes = survey.Of(row->transfer.source).report.bytes / 2;
  } else {
    view.is_measured &= survey.Of(partition.group).report.epoch == partition.epoch;
    if (!view.is_measured) view.resized_ago = Duration(0);
  }
  view.is_resizing = row != nullptr;
  view.is_pinned = !catalog.automatic.contains(partition.group) ||
                   catalog.layout.split_keys.contains(partition.range.begin);
}

// The middle one, so that both halves can split at once afterwards. Empty: there is none.
std::string RequestedSplit(const Layout& layout, const ranges::Span& range) {
  const std::set<std::string>& keys = layout.split_keys;
  const auto first = keys.upper_bound(range.begin);
  const auto last = range.end.empty() ? keys.end() : keys.lower_bound(range.end);
  return first == last ? "" : *std::next(first, std::distance(first, last) / 2);
}

void AddRequestedSplits(const Catalog& catalog, placement::Round& round) {
  std::vector<planner::Step>& requested = round.plan.steps;
  for (size_t i = 0; i < catalog.partitions.size(); ++i) {
    if (requested.size() + catalog.layout.transfers.size() >= kRequestedSplitsAtOnce) break;
    planner::Partition& view = round.cluster.partitions[i];
    std::string key = RequestedSplit(catalog.layout, catalog.partitions[i].range);
    if (key.empty() || !view.is_measured || std::exchange(view.is_resizing, true)) continue;
    round.split_keys[view.group] = std::move(key);
    requested.push_back({planner::Step::Kind::kSplitBySize,
                         view.group,
                         catalog.layout.Of(view.group).serving,
                         view.leader,
                         {},
                         "an operator asked for the split"});
  }
}

}  // namespace

planner::Policy PolicyOf(const Catalog& catalog, const replica::MemberList& members) {
  const auto setting = [&](const NumberSetting& one) {
    return static_cast<uint64_t>(one.In(catalog));
  };
  const size_t factor = setting(kReplicationFactor);
  // More partitions on the same nodes take no more load.
  const bool splits_by_load = (factor > 0 && factor < members.members.size()) ||
                              catalog.config.contains(kSplitRequests.name);
  return {.replication_factor = factor,
          .split_bytes = setting(kSplitBytes),
          .split_load = splits_by_load ? setting(kSplitRequests) : 0,
          .partitions_max = kPartitionGroupsMax + catalog.spares.size(),
          .dead_after = Seconds(kDeadAfterSeconds.In(catalog)),
          .cooldown = Seconds(kCooldownSeconds.In(catalog)),
          .rebalances = setting(kRebalance) != 0,
          .gathers_leaders = catalog.Setting(kGatherLeadersSetting, 1) != 0};
}

void RefineRound(const Catalog& catalog, const placement::Survey& survey,
                 const replica::MemberList& members, placement::Round& round) {
  const std::vector<ranges::Partition> all = catalog.PartitionsAndSpares();
  for (size_t i = 0; i < all.size(); ++i)
    RefineView(all[i], catalog, survey, round.cluster.partitions.at(i));
  AddRequestedSplits(catalog, round);
  if (members.members.size() > 1 && round.policy.replication_factor > members.members.size()) {
    round.plan.problems.emplace_back(
        "the cluster has fewer members than the replication factor: add members, or lower "
        "partitions/replication-factor");
  }
}

}  // namespace lockstep::system
