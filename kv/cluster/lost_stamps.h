// The stamps that a restore has lost.
//
// The old cluster went on after its backup, so a client may know a state that this history never
// had. Each restore adds an interval to the catalog, from the last stamp that is complete in the
// backup to the new oracle's first. Both ends are valid, and the stamps between them are refused.
#ifndef LOCKSTEP_KV_CLUSTER_LOST_STAMPS_H_
#define LOCKSTEP_KV_CLUSTER_LOST_STAMPS_H_

#include <cstdint>

#include "framework/replica/replica.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/partitions/stamp_history.h"

namespace lockstep::system {

// An interval's start if nothing was kept. A feed from here has all keys, in any history.
inline constexpr ranges::Stamp kFirstStamp = 1;

// With kNewest as `before`, the oracle sets the end when it starts.
void AddLostStamps(ranges::Stamp after, ranges::Stamp before, SystemChange& change);

// For the oracle, before the first stamp of its term. Ends the open intervals, and returns the
// stamp to go on with in place of `next`. Suspends. REQUIRES: the leader has caught up.
absl::StatusOr<ranges::Stamp> SkipLostStamps(Fiber& fiber, replica::Replica& leader,
                                             ranges::Stamp next, bool may_jump);
// A sole voter puts off a long jump, so the old cluster's stamps may lie in one that comes after
// SkipLostStamps. Does nothing if the cluster was never restored. Suspends.
absl::Status NoteLateJump(Fiber& fiber, replica::Replica& leader, ranges::Stamp from,
                          ranges::Stamp to);

// Used on shard 0. Borrows the follower.
class LostStamps final : public ranges::StampHistory {
 public:
  explicit LostStamps(CatalogFollower& follower) : follower_(follower) {}

  absl::StatusOr<uint64_t> Id(Fiber& fiber, uint64_t expected, MonoTime deadline) override;
  bool MayBeLost(ranges::Stamp stamp) const override;
  absl::Status CheckNotLost(Fiber& fiber, ranges::Stamp stamp, const char* what,
                            MonoTime deadline) override;

 private:
  CatalogFollower& follower_;
  uint64_t id_ = 0;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_LOST_STAMPS_H_
