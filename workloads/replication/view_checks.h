// Random reads of a store, compared with a map. A wrong answer fails the trial. An error is
// returned, because only the caller knows whether a fault explains it.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_VIEW_CHECKS_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_VIEW_CHECKS_H_

#include <string>

#include "workloads/replication/tally_machine.h"

namespace lockstep::replication {

// One of 85 keys, which are prefixes of each other and have the lowest and the highest byte.
std::string DrawStoreKey(Trial& trial);

struct ViewCheck final {
  absl::Status AnyRead() const;
  absl::Status PointReads() const;
  absl::Status Pages() const;
  absl::Status BoundedScan() const;
  // Seeks and moves in both directions. `between_moves` may change the view and the model.
  absl::Status Walk(const std::function<void()>& between_moves) const;

  Trial& trial;
  Fiber& fiber;
  const machine::StoreView& view;
  machine::Column column;
  const Table& model;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_VIEW_CHECKS_H_
