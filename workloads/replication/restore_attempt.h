// Restores of a real backup into memory, with a group missing or with a failing store.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_RESTORE_ATTEMPT_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_RESTORE_ATTEMPT_H_

#include <cstdint>
#include <string>

#include "framework/node/node_options.h"

namespace lockstep::replication {

// Borrows everything. `options` has the service's hook.
struct RestoreAttempt final {
  // Returns what the operator is told. `left_out` is taken out of the backup first.
  absl::StatusOr<std::string> Run(Fiber& fiber, GroupId left_out = GroupId(0)) const;
  // With a few calls of the store failing in turn, each attempt must fail.
  absl::Status CheckFailures(Fiber& fiber, uint64_t seed) const;

  runtime::Environment& environment;
  const replica::NodeOptions& options;
  const std::string& backup;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_RESTORE_ATTEMPT_H_
