// The two steps of ReadEntries, for a caller that needs several groups of one segment.
#ifndef LOCKSTEP_FRAMEWORK_LOG_ENTRY_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_LOG_ENTRY_RECORDS_H_

#include <map>
#include <optional>
#include <vector>

#include "framework/log/log_entries.h"
#include "framework/wire/log_record.h"

namespace lockstep::replica {

using EntryRecords = std::map<GroupId, std::vector<wire::GroupRecord>>;

// Reads the range's segment. Without `group`, it returns the records of all groups. Suspends.
absl::StatusOr<EntryRecords> ReadEntryRecords(Fiber& fiber, runtime::Disk& disk,
                                              const LogOptions& options, const EntryRange& range,
                                              std::optional<GroupId> group);
absl::StatusOr<std::vector<raft::Entry>> EntriesIn(std::vector<wire::GroupRecord> records,
                                                   const EntryRange& range);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_ENTRY_RECORDS_H_
