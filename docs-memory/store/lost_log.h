// A store whose rows exist and whose log does not. Acknowledged writes may be lost, so it opens
// only if the operator has created the file ACCEPT_LOG_LOSS in StoreOptions::directory.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_LOST_LOG_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_LOST_LOG_H_

#include <cstdint>

#include "absl/status/status.h"
#include "docs-memory/store/options.h"
#include "framework/log/log.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs {

// `applied` is the last log entry that the rows have.
bool IsLogLost(const replica::RecoveredGroup& recovered, uint64_t applied);
// Only the sync mark is left. That shows the loss even if no rows were flushed yet.
bool HasLostAllSegments(Fiber& fiber, runtime::Environment& environment,
                        const StoreOptions& options);

// Returns DATA_LOSS unless the file exists. Changes nothing.
absl::Status CheckLogLossIsAccepted(Fiber& fiber, runtime::Disk& disk, const StoreOptions& options);

// The same after the lost log was opened. A refusal removes the empty segment that this has
// created, so that the real segments can be copied back.
absl::Status CheckMayReplaceLog(Fiber& fiber, runtime::Disk& disk, const StoreOptions& options);

// Removes the file, so that it does not cover a later loss. REQUIRES: the new log is durable.
absl::Status EndLogLoss(Fiber& fiber, runtime::Environment& environment,
                        const StoreOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_LOST_LOG_H_
