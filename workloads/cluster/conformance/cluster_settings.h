// The values that the manual allows for the settings of `lockstep admin config`.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_CLUSTER_SETTINGS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_CLUSTER_SETTINGS_H_

#include <map>
#include <string>

#include "kv/cluster/config.h"
#include "workloads/cluster/conformance/steps.h"

namespace lockstep::mixed {

struct DrawnSetting final {
  std::string name;
  int64_t value = 0;
  bool is_allowed = false;
};

// A setting of the product's table, with a value at, within or beyond its bounds. A setting that
// has no line here fails the run. The workload `serial` judges the port offsets that clash.
inline DrawnSetting DrawClusterSetting(Script& script, int64_t members) {
  constexpr int64_t kYear = 31'536'000;
  const std::map<std::string, std::pair<int64_t, int64_t>> bounds = {
      {"partitions/history-seconds", {120, kYear}},
      {"partitions/gather-leaders", {0, 1}},
      {"partitions/quota-bytes", {INT64_MIN, INT64_MAX}},
      {"partitions/replication-factor", {0, std::min<int64_t>(members, 15)}},
      {"partitions/split-bytes", {0, int64_t{1} << 40}},
      {"partitions/split-requests", {0, 1'000'000'000}},
      {"partitions/dead-after-seconds", {1, kYear}},
      {"partitions/cooldown-seconds", {1, kYear}},
      {"partitions/rebalance", {0, 1}},
      {"keyspaces/system/port-offset", {-65'535, 65'535}}};
  const std::vector<system::SettingDescription> table = system::DescribeSettings({});
  script.Require(table.size() == bounds.size(),
                 "each cluster setting has its bounds in cluster_settings.h");
  const std::string& name = PickFrom(script, table).name;
  const auto [least, most] = bounds.at(name);
  if (most != INT64_MAX && script.Chance(25))
    return {name, script.OneOf({least - 1, most + 1}), false};
  if (name.ends_with("/port-offset")) return {name, script.OneOf({0, -500, 500}), true};
  return {name, script.OneOf({least, most, std::max(least, most >> script.Below(40))}), true};
}

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_CLUSTER_SETTINGS_H_
