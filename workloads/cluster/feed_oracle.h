// The oracle "change feed": a window has exactly the effects of the transactions that committed in
// it, in the promised order.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_FEED_ORACLE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_FEED_ORACLE_H_

#include <optional>
#include <vector>

#include "checkers/stamp_certificate.h"
#include "kv/partitions/client/client.h"

namespace lockstep::system {

// What a consumer got between two checkpoints.
struct FeedWindow final {
  ranges::Span range;
  ranges::Stamp after = 0;
  ranges::Stamp until = 0;
  std::vector<ranges::Change> changes{};
};

// REQUIRES: `operations` has every commit, and passes CheckStamps.
std::optional<checkers::Violation> CheckFeed(std::vector<checkers::StampedOperation> operations,
                                             const std::vector<FeedWindow>& windows);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_FEED_ORACLE_H_
