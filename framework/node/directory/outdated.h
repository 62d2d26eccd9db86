// A data directory that holds less than the peers have heard of it: why it is refused, for good.
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_OUTDATED_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_OUTDATED_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/directory/twin_file.h"

namespace lockstep::replica {

// FAILED_PRECONDITION, with the reason and what to do.
absl::Status Outdated();

// A peer has refused the directory whose starts are in this file: no process is to start on it
// again. (Each start makes its line longer, until what the peer compares is no longer told.)
// Durable on return. Suspends.
absl::Status Condemn(Fiber& fiber, TwinFile& starts);
bool IsCondemned(std::string_view body);

// FAILED_PRECONDITION if a process has run on the shard's `directory` and its log has no segment,
// as when the log's disk is not mounted. Call it before RunNode: that would record a start with an
// empty log, and the peers would then refuse the member even after its log is back. Changes
// nothing. Suspends.
absl::Status CheckLogIsPresent(Fiber& fiber, runtime::Disk& disk, const std::string& directory);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_OUTDATED_H_
