// ArchivePart: consecutive applied entries of one group, as the log archive stores them
// (docs/formats.md, "Log archive").
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_ARCHIVE_PART_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_ARCHIVE_PART_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/members/member_codec.h"
#include "framework/node/backup/backup_file.h"
#include "framework/raft/entry.h"
#include "framework/replica/outcome_records.h"

namespace lockstep::replica {

// Names an entry. Copies of one cluster repeat indexes and terms, but hardly the times.
struct LogPosition final {
  static LogPosition Of(const raft::Entry& entry) {
    return {entry.index, entry.term, {entry.timestamp_ns}};
  }
  static LogPosition Of(const raft::SnapshotMeta& meta) {
    return {meta.index, meta.term, {meta.timestamp_ns}};
  }
  static LogPosition Read(MemberReader& in);
  void Write(MemberWriter& out) const;
  bool operator==(const LogPosition&) const = default;

  raft::Index index;  // 0: before the first entry
  raft::Term term;
  WallTime time;
};

inline constexpr uint64_t kUnknownBuild = UINT64_MAX;

struct ArchivedEntries final {
  std::vector<raft::Entry> entries;
  // Of those entries for which they are known. In an archived chunk, `run.build` is the build that
  // has applied the others, or kUnknownBuild.
  GroupOutcomes outcomes;
  // In an archived chunk: an entry may have a cause in another group that the restore leaves out.
  bool may_lack_causes = false;
};

// Those of the entries from `first` up to `end`, without it.
GroupOutcomes OutcomesBetween(const GroupOutcomes& known, raft::Index first, raft::Index end);

struct ArchivePart final {
  // REQUIRES: the entries follow `after`.
  static ArchivePart Of(GroupId group, const LogPosition& after, const ArchivedEntries& archived);
  static ArchivePart Read(MemberReader& in);
  void Write(MemberWriter& out) const;
  // Nothing if the body is malformed, or has other entries than the positions say.
  std::optional<ArchivedEntries> Decode() const;
  bool is_empty() const { return last.index == after.index; }

  GroupId group;
  LogPosition after;
  LogPosition last;
  // Below `last.index` if an operator has skipped the next entry, by a decision after `last`. Such
  // an entry cannot be applied without its decision.
  raft::Index settled;
  std::string body{};  // stays encoded until a restore
  uint64_t build = 0;  // the group's (group_build.h) when the entries were read; 0: it has none
};

// A restore reads an archive as a backup, whose rows are followed by chunks of this kind, of any
// group in any order. Each can be applied by itself. No backup file has one.
// REQUIRES: there are entries.
BackupChunk MakeArchivedChunk(GroupId group, ArchivedEntries archived);
bool IsArchivedChunk(const BackupChunk& chunk);
// Nothing if it is malformed. REQUIRES: IsArchivedChunk(chunk).
std::optional<ArchivedEntries> EntriesOfArchivedChunk(BackupChunk chunk);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_ARCHIVE_PART_H_
