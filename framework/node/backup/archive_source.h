// ArchiveSource: a shard's side of the log archive (framework/backups/log). It hands out applied
// entries, and keeps the log's files until the archive has them.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_ARCHIVE_SOURCE_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_ARCHIVE_SOURCE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/node/backup/archive_part.h"
#include "framework/node/shard.h"

namespace lockstep::replica {

// How far the archive has each group.
using ArchiveMarks = std::map<GroupId, raft::Index>;

// A group without a quorum delays the segments of the others by this much.
inline constexpr Duration kArchiveCatchUpTimeout = Seconds(1);

// The following are the requests of kArchiveMethod.

// The reply is an ArchivePart with the applied entries that follow `after`: about `bytes` of them,
// and at least one if there is any. Without `after`, it is empty and at the applied index.
// NOT_FOUND: the log no longer has them. ABORTED: it has another entry at `after`.
std::string ArchiveReadRequest(GroupId group, const std::optional<LogPosition>& after,
                               uint64_t bytes);
// For the next seconds, the shard keeps what follows the marks. Other groups keep their last mark,
// which is 0 at first. It keeps nothing while the disk has less than `reserve_bytes` free.
std::string ArchiveKeepRequest(const ArchiveMarks& marks, uint64_t reserve_bytes);
// Asks where the logs of these groups end, and wakes none. With `stamp`, each replica first applies
// all that is committed, or all up to that timestamp if it is not 0, and tells its applied index.
// The reply lacks the groups for which that fails.
std::string ArchiveEndsRequest(const std::vector<GroupId>& groups, std::optional<int64_t> stamp);
// Empty if the reply is malformed.
ArchiveMarks DecodeArchiveEnds(const std::string& reply);

// Used on the shard's thread. Methods with a Fiber suspend.
class ArchiveSource final {
 public:
  // Borrows all. Construct it before the log runs, which would drop what an earlier process has
  // kept. `groups`: those that the shard has or will open.
  ArchiveSource(Shard& shard, Log& log, const OutcomeJournal& journal,
                const std::vector<GroupId>& groups);

  // Serves kArchiveMethod until the fiber is unwound.
  void Run(Fiber& fiber);
  // For whoever is about to delete the log's files. Returns when the archive has the entry, there
  // is no archive, or the deadline has passed.
  void AwaitArchived(Fiber& fiber, GroupId group, raft::Index index, MonoTime deadline);

 private:
  struct Kept final {
    raft::Index mark;
    GroupOutcomes outcomes;  // the journal drops its own when the log is compacted
  };

  absl::StatusOr<std::string> Answer(Fiber& fiber, const std::string& request);
  absl::StatusOr<std::string> AnswerEnds(Fiber& fiber, MemberReader& in);
  void Keep(Fiber& fiber, const ArchiveMarks& marks, uint64_t reserve_bytes);
  void Release();
  void CopyOutcomes(GroupId group, Kept& kept);
  absl::StatusOr<ArchivePart> Read(Fiber& fiber, Replica& replica, const LogPosition& after,
                                   uint64_t bytes);
  bool HasCompactedSegments() const;

  Shard& shard_;
  Log& log_;
  const OutcomeJournal& journal_;
  std::map<GroupId, Kept> kept_;  // empty while there is no archive
  MonoTime kept_until_;
  fiber::WaitQueue changed_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_ARCHIVE_SOURCE_H_
