// The settings that an operator changes while the cluster runs: their names, and what they may be.
#ifndef LOCKSTEP_SYSTEM_CONFIG_H_
#define LOCKSTEP_SYSTEM_CONFIG_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/members/member_list.h"
#include "system/catalog.h"

namespace lockstep::system {

inline constexpr char kHistorySetting[] = "partitions/history-seconds";
inline constexpr char kGatherLeadersSetting[] = "partitions/gather-leaders";
inline constexpr char kPartitionsQuotaSetting[] = "partitions/quota-bytes";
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

#endif  // LOCKSTEP_SYSTEM_CONFIG_H_
