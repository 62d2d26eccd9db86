// The settings that an operator changes while the cluster runs: their names, and what they may be.
#ifndef LOCKSTEP_KV_CLUSTER_CONFIG_H_
#define LOCKSTEP_KV_CLUSTER_CONFIG_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/members/member_list.h"
#include "kv/cluster/catalog.h"

namespace lockstep::system {

inline constexpr char kHistorySetting[] = "partitions/history-seconds";
inline constexpr char kGatherLeadersSetting[] = "partitions/gather-leaders";
inline constexpr char kPartitionsQuotaSetting[] = "partitions/quota-bytes";

struct NumberSetting final {
  const char* name;
  int64_t by_default;
  int64_t least;
  int64_t most;
  const char* meaning;

  int64_t In(const Catalog& catalog) const { return catalog.Setting(name, by_default); }
};
inline constexpr NumberSetting kReplicationFactor{
    "partitions/replication-factor", 0, 0, 15,
    "replicas of each partition; 0: one on every member"};
inline constexpr NumberSetting kSplitBytes{
    "partitions/split-bytes", int64_t{256} << 20, 0, int64_t{1} << 40,
    "size at which a partition splits; 0: no splits by size, no merges"};
inline constexpr NumberSetting kSplitRequests{
    "partitions/split-requests", 2500, 0, 1'000'000'000,
    "requests per second at which a partition splits; 0: never"};
inline constexpr NumberSetting kDeadAfterSeconds{
    "partitions/dead-after-seconds", 600, 1, 31'536'000,
    "silence after which a node's replicas are replaced"};
inline constexpr NumberSetting kCooldownSeconds{
    "partitions/cooldown-seconds", 300, 1, 31'536'000,
    "rest before a partition merges, or moves again for balance"};
inline constexpr NumberSetting kRebalance{"partitions/rebalance", 1, 0, 1,
                                          "0: only repairs, drains and zones move replicas"};
inline constexpr NumberSetting kPlannerSettings[] = {kReplicationFactor, kSplitBytes,
                                                     kSplitRequests,     kDeadAfterSeconds,
                                                     kCooldownSeconds,   kRebalance};

std::string PortOffsetSetting(const std::string& keyspace);
std::string QuotaSetting(const std::string& keyspace);
// Of a keyspace that was created closed: a node opens its port once its replica has this auth
// revision. Operators cannot set it.
std::string ClosedAtSetting(const std::string& keyspace);

struct SettingDescription final {
  std::string name;
  std::optional<int64_t> by_default;  // nothing: it is always set
  std::string meaning;
};
// All settings that an operator can change.
std::vector<SettingDescription> DescribeSettings(const Catalog& catalog);

// Whether the keyspace is being created closed, and has no port yet.
bool IsUnfinished(const Catalog& catalog, const std::string& keyspace);
inline constexpr char kUnfinishedKeyspace[] =
    "its creation is not finished: repeat lockstep admin keyspace create --closed";

// INVALID_ARGUMENT says what is allowed.
absl::Status CheckKeyspaceName(const std::string& name);
// `lifetime`: of a transaction.
absl::Status CheckSetting(const Catalog& catalog, const replica::MemberList& members,
                          Duration lifetime, const std::string& name, int64_t value);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CONFIG_H_
