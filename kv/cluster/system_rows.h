// The system group is an etcd keyspace that only nodes write. These are its commands and queries.
#ifndef LOCKSTEP_KV_CLUSTER_SYSTEM_ROWS_H_
#define LOCKSTEP_KV_CLUSTER_SYSTEM_ROWS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"

namespace lockstep::system {

inline constexpr GroupId kSystemGroup{2};

struct SystemRow final {
  std::string key;
  std::string value;
  int64_t revision = 0;  // of its last change
};

// A query for the rows whose keys begin so, and its answer. REQUIRES: the prefix is ASCII, not
// empty.
std::string RowsQuery(const std::string& prefix);
// For one key. Whoever polls uses this: a scan first sorts the new keys of all groups of the shard,
// which takes milliseconds under load.
std::string RowQuery(const std::string& key);
absl::StatusOr<std::vector<SystemRow>> RowsOfAnswer(const absl::StatusOr<std::string>& answer);

// One transaction.
struct SystemChange final {
  std::vector<std::pair<std::string, std::string>> puts;
  std::vector<std::string> deletes{};
};

std::string ChangeCommand(const SystemChange& change);
// It takes effect only if the key was last changed at that revision; 0: if it does not exist.
std::string ChangeIfUnchangedCommand(const SystemChange& change, const std::string& key,
                                     int64_t revision);
// It takes effect only if the value of the first put's key sorts before the new one, or is missing.
std::string ChangeIfGreaterCommand(const SystemChange& change);
// For any of them: whether it took effect.
absl::StatusOr<bool> TookEffect(const absl::StatusOr<std::string>& result);

// Digits that sort as the numbers do.
std::string SortableNumber(uint64_t number);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_SYSTEM_ROWS_H_
