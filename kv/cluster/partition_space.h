// PartitionSpace: the quota of the partitions on this node, and the return of swept space.
#ifndef LOCKSTEP_KV_CLUSTER_PARTITION_SPACE_H_
#define LOCKSTEP_KV_CLUSTER_PARTITION_SPACE_H_

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "framework/base/early_warning.h"
#include "kv/api/quota/quota.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/partitions/partitions.h"
#include "lockstep/health.h"

namespace lockstep::system {

// Used on shard 0. Borrows the follower. The methods suspend.
class PartitionSpace final {
 public:
  // `default_quota`: applies without the setting, if it is positive.
  PartitionSpace(CatalogFollower& follower, int64_t default_quota)
      : follower_(follower), default_quota_(default_quota) {}

  // Whether the partitions may grow by so many bytes.
  bool Admit(Fiber& fiber, size_t bytes);
  // Whether at most so much of the quota is free.
  bool IsNearlyFull(Fiber& fiber, uint64_t sixteenths = 1);
  void Examine(Fiber& fiber, std::vector<Condition>& conditions);
  // Starts compactions after sweeps. A store compacts by itself only when it is written to, which a
  // full or idle keyspace is not.
  [[noreturn]] void Reclaim(Fiber& fiber, ranges::Partitions& partitions,
                            const std::function<Duration()>& history);

 private:
  uint64_t QuotaBytes() const;  // 0: none
  std::vector<GroupId> PartitionGroups() const;
  uint64_t BytesOf(Fiber& fiber, const std::vector<GroupId>& groups);
  // Since the last call.
  uint64_t NewlySweptBytes(Fiber& fiber, ranges::Partitions& partitions);
  bool IsWorthCompacting(Fiber& fiber, uint64_t swept_bytes);

  CatalogFollower& follower_;
  const int64_t default_quota_;
  kv::Quota quota_{-1};
  base::Trend trend_;
  std::optional<MonoTime> refused_at_;  // the last write that did not fit
  std::map<GroupId, uint64_t> swept_;   // the replicas' counters
  std::map<GroupId, uint64_t> held_;    // their sizes on disk
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PARTITION_SPACE_H_
