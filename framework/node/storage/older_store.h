// A store whose manifest has lost its end opens at an older state, and deletes the newer tables. So
// a start that would be refused because of that has to be refused before the store is opened.
#ifndef LOCKSTEP_FRAMEWORK_NODE_STORAGE_OLDER_STORE_H_
#define LOCKSTEP_FRAMEWORK_NODE_STORAGE_OLDER_STORE_H_

#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/node/node_options.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// The shard's store, open for reading, if it has unlisted files (machine/unlisted_files.h).
// Otherwise null. Suspends.
absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenStoreIfInDoubt(
    Fiber& fiber, runtime::Environment& environment, const NodeOptions& options);

struct ShardInDoubt final {
  ClusterId cluster;
  std::vector<GroupId> groups;  // without the hosted ones
  bool has_other_voter = false;
};

// OK if the log, a staged snapshot or another voter has all that `store` lacks. Changes nothing,
// and suspends.
absl::Status CheckUnlistedFilesMayGo(Fiber& fiber, runtime::Environment& environment,
                                     const NodeOptions& options, const ShardInDoubt& shard,
                                     machine::OrderedStore& store);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_OLDER_STORE_H_
