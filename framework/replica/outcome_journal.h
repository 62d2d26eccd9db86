// OutcomeJournal: the files in which a shard keeps what its groups' entries did (decision 100).
//
// A record is in the page cache before its entries are visible, so it survives SIGKILL without an
// fsync. A power loss may take the latest ones. No failure of the journal stops the node.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_OUTCOME_JOURNAL_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_OUTCOME_JOURNAL_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/replica/crash_file.h"
#include "framework/replica/journal_end.h"
#include "framework/replica/outcome_records.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// A leader has contradicted the entries that this replica has committed.
struct LogConflict final {
  raft::Index index;  // 0: there is none
  NodeId leader;
};

// Reads a shard's journal into `groups`, as far as it can. NOT_FOUND: there is none.
absl::Status ReadOutcomeJournal(Fiber& fiber, runtime::Disk& disk,
                                const std::string& shard_directory, ShardOutcomes& groups);
// The replica has applied its own log at least up to here.
raft::Index LastApplied(const ShardOutcomes& groups, GroupId group);

// Owned by the Shard. Methods with a Fiber suspend. Calls of Maintain and SyncRuns take turns.
class OutcomeJournal final {
 public:
  OutcomeJournal(runtime::Environment& environment, std::string shard_directory);

  // Nobody will record outcomes, so no file is written until there is a conflict.
  void KeepOnlyConflicts() { records_outcomes_ = is_written_ = false; }
  bool records_outcomes() const { return records_outcomes_; }

  // Reads what earlier processes have recorded. Changes no file.
  void Load(Fiber& fiber);
  // Begins a new file if there is none, or if it is large or lacks a record. Syncs a new run.
  // Call it after Load, and then regularly.
  void Maintain(Fiber& fiber);
  // Returns when the runs that have begun are on the disk, or the journal has failed.
  void SyncRuns(Fiber& fiber);

  // The reference is valid as long as the journal.
  const GroupOutcomes& Of(GroupId group) { return groups_[group]; }
  // See GroupOutcomes::ReplaceFrom.
  void Record(GroupId group, raft::Index from, std::span<const EntryOutcome> added);
  void SetRun(GroupId group, const LastRun& run);
  // Whether the process of the group's run has recorded all that it applied, also if it was killed.
  bool HasWholeRun(GroupId group) const;
  // This process has recorded again what an earlier one may have lost.
  void NoteRunIsWhole(GroupId group);
  // From the next Maintain on, a killed process leaves whole runs. That costs a second write for
  // each record, which also reveals a journal that was cut in a copy of the volume.
  void TrackLength() { tracks_length_ = true; }
  // The outcomes up to `index` may be a peer's, of entries that this log does not have.
  void NoteLearned(GroupId group, raft::Index index);
  const ShardOutcomes& groups() const { return groups_; }
  void SetConflict(GroupId group, const LogConflict& conflict);
  LogConflict ConflictOf(GroupId group) const;
  // The log no longer has these entries.
  void DropUpTo(GroupId group, raft::Index index);
  // A signal handler cannot append to the journal, so crashes have a file of their own.
  CrashFile& crashes() { return crashes_; }
  // Whether the file has all that was recorded.
  bool is_complete() const { return is_complete_; }

 private:
  absl::Status BeginFile(Fiber& fiber);
  void Note(const absl::Status& status);
  void MarkRunsAsCut();

  runtime::Environment& environment_;
  const std::string shard_directory_;
  const std::string directory_;
  CrashFile crashes_{environment_.disk, shard_directory_};
  JournalEnd end_{environment_.disk, shard_directory_};
  ShardOutcomes groups_;
  std::unique_ptr<runtime::File> file_;
  uint64_t sequence_ = 0;  // of the newest file
  uint64_t offset_ = 0;
  uint64_t head_bytes_ = 0;  // with which the file began
  bool is_complete_ = false;
  bool has_warned_ = false;
  bool wants_sync_ = false;
  bool records_outcomes_ = true;
  bool is_written_ = true;
  bool tracks_length_ = false;
  bool is_maintaining_ = false;
  std::string buffer_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_OUTCOME_JOURNAL_H_
