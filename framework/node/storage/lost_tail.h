// What a shard does about a log that has lost its end, if it cannot repair that from its peers.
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
                                    OutcomeJournal& journal, const std::string& shard_directory,
                                    bool has_peers);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_LOST_TAIL_H_
