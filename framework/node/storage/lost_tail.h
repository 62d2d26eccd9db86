// Finding by the outcome journal that a log has lost its end.
#ifndef LOCKSTEP_FRAMEWORK_NODE_STORAGE_LOST_TAIL_H_
#define LOCKSTEP_FRAMEWORK_NODE_STORAGE_LOST_TAIL_H_

#include <map>
#include <string>

#include "absl/status/status.h"
#include "framework/log/log.h"
#include "framework/replica/outcome_journal.h"

namespace lockstep::replica {

// Only durable entries are applied, so an outcome beyond the end of the log proves a loss even
// without a sync mark. The votes are then unknown, and the member must not start.
absl::Status CheckLogCoversOutcomes(const std::map<GroupId, RecoveredGroup>& groups,
                                    const ShardOutcomes& outcomes,
                                    const std::string& shard_directory);

// The same for a log without a sync mark, before recovery cuts off what is left of its end.
absl::Status CheckUnmarkedLog(Fiber& fiber, runtime::Environment& environment,
                              const LogOptions& options, const ShardOutcomes& outcomes,
                              const std::string& shard_directory);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_LOST_TAIL_H_
