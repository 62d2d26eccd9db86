// A hash of a group's rows, for oracles that compare states.
#ifndef LOCKSTEP_SIM_CLUSTER_VIEW_HASH_H_
#define LOCKSTEP_SIM_CLUSTER_VIEW_HASH_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::sim {

// Hashes the replicated rows of the columns from `first` on. Suspends.
absl::StatusOr<uint64_t> HashView(Fiber& fiber, const machine::StoreView& view,
                                  machine::Column first = machine::Column::kSystem);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_VIEW_HASH_H_
