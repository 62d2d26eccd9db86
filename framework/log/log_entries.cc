#include "framework/log/log_entries.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/entry_records.h"
#include "framework/log/log_names.h"
#include "framework/log/log_read.h"
#include "framework/log/log_replay.h"
#include "framework/log/log_scan.h"
#include "framework/log/log_seal.h"
#include "framework/log/mutants.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {

absl::StatusOr<EntryRecords> ReadEntryRecords(Fiber& fiber, runtime::Disk& disk,
                                              const LogOptions& options, const EntryRange& range,
                                              std::optional<GroupId> group) {
  const auto& [sequence, used_bytes] = range.segment;
  const std::string path = PathIn(options.directory, SegmentName(sequence));
  ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                   ReadSegmentStart(fiber, disk, path, used_bytes));
  const absl::Status damage = absl::DataLossError(absl::StrCat(path, " cannot be read back"));
  if (!bytes) return damage;
  ASSIGN_OR_RETURN(const ScannedSegment segment, ScanSegment(range.identity, sequence, 0, *bytes));
  if (!segment.begun || segment.end != used_bytes) return damage;
  EntryRecords records;
  BatchOpener opener(options.cipher);
  for (const ScannedBatch& scanned : segment.batches) {
    ASSIGN_OR_RETURN(const std::string_view body, opener.Open(sequence, scanned));
    ASSIGN_OR_RETURN(wire::LogBatch batch, wire::DecodeLogBatch(body));
    for (wire::GroupRecord& record : batch.records) {
      if (record.group != group.value_or(record.group)) continue;
      if (record.entries.empty() && !record.snapshot) continue;
      record.compacted.reset();
      record.hard_state.reset();
      records[record.group].push_back(std::move(record));
    }
  }
  return records;
}

absl::StatusOr<std::vector<raft::Entry>> EntriesIn(std::vector<wire::GroupRecord> records,
                                                   const EntryRange& range) {
  std::map<GroupId, RecoveredGroup> groups;
  RecoveredGroup& found = groups[range.group];
  Replay replay(groups);
  for (wire::GroupRecord& record : records) {
    // Planted bug M260: what an older leader had there is sent.
    if (mutant::Enabled(mutant::kM260ReplacedEntriesRead) && !found.entries.empty() &&
        !record.entries.empty() && record.entries.front().index <= found.entries.back().index) {
      continue;
    }
    RETURN_IF_ERROR(replay.Apply(std::move(record)));
  }
  std::vector<raft::Entry>& entries = found.entries;
  std::erase_if(entries, [&](const raft::Entry& entry) {
    return entry.index < range.first || entry.index > range.last;
  });
  if (entries.empty() || entries.front().index != range.first) {
    return absl::NotFoundError(absl::StrCat(SegmentName(range.segment.sequence),
                                            " does not hold entry ", range.first.value()));
  }
  return std::move(entries);
}

absl::StatusOr<std::vector<raft::Entry>> ReadEntries(Fiber& fiber, runtime::Disk& disk,
                                                     const LogOptions& options,
                                                     const EntryRange& range) {
  ASSIGN_OR_RETURN(EntryRecords records,
                   ReadEntryRecords(fiber, disk, options, range, range.group));
  return EntriesIn(std::move(records[range.group]), range);
}

}  // namespace lockstep::replica
