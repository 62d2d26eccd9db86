// Archiver: writes one schedule's log archive, for one term in which this node leads the main group
// (docs/decisions/0153-one-leader-writes-the-log-archive.md).
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVER_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "framework/backups/archive.h"
#include "framework/backups/log/cluster_logs.h"
#include "framework/backups/log/listing.h"
#include "framework/backups/log/segment.h"

namespace lockstep::backups {

struct ArchiveStatus final {
  struct Range final {
    WallTime from;
    WallTime until;
    std::string backup;  // the file name of the one at its start
  };

  // The newest instants that can be restored: their backup and segments were read back and listed.
  std::optional<Range> restorable;
  Duration lag{0};    // writes since then may be missing
  bool lacks_backup;  // no backup precedes the newest segments
  std::string error;  // of the last attempt to write a segment
  std::string upkeep_error;
  // Until then, `lag` counts only from this leader's election, and the true one may be larger.
  bool has_caught_up = false;
};

// Used on shard 0. Methods with a Fiber suspend.
class Archiver final {
 public:
  struct Parts final {
    ClusterLogs logs;
    std::string schedule;
    raft::Term term;
    Key key;
    std::function<absl::StatusOr<std::unique_ptr<Target>>(Fiber&)> open_target;
    // Hears why the archive could not be continued, and begins anew.
    std::function<void(const std::string& cause)> on_gap;
  };

  explicit Archiver(Parts parts);

  // Works until the fiber is unwound.
  void Run(Fiber& fiber);

  // The scheduler calls these three in turn around each backup, and the last after errors too.
  // Waits briefly for the first segment.
  void BeginBackup(Fiber& fiber);
  // After the backup is verified, and before an older one is deleted. ABORTED: this node no longer
  // leads, so nothing may be deleted.
  absl::Status LinkBackup(Fiber& fiber, Target& target, const std::string& backup,
                          const BackupGroups& groups);
  void EndBackup();
  // Has the target listed again soon, because files may be gone.
  void Examine();

  // Writes a segment that completes all that was committed before this call, and returns it. An
  // error says why that has not happened by the deadline.
  absl::StatusOr<SegmentId> Flush(Fiber& fiber, MonoTime deadline);

  raft::Term term() const { return parts_.term; }
  bool lacks_backup() const { return head_ && !range_start_; }
  // A new build may apply the commands since the last backup differently, so it needs one too.
  bool wants_backup() const { return lacks_backup() || (range_start_ && linked_build_ != build_); }
  // The newest backup alone may leave the archive without a start.
  bool needs_older_backup() const { return !range_start_; }
  // How far the target has each group. Empty while that is unknown.
  replica::ArchiveMarks marks() const;
  ArchiveStatus status() const;

 private:
  // The newest segment that is known to be in the target.
  struct Head final {
    Branch branch;
    uint64_t sequence = 0;
    WallTime until;
    int64_t stamp = 0;
    std::vector<replica::ClockReading> clock;  // the last reading, if there is one
    std::map<GroupId, Segment::Group> groups;  // their parts are empty, and at the segment's end
  };

  // These return whether there is more to write at once.
  absl::StatusOr<bool> Step(Fiber& fiber);
  absl::StatusOr<bool> Begin(Fiber& fiber, const std::vector<replica::BackupGroup>& groups);
  absl::StatusOr<bool> Continue(Fiber& fiber, const std::vector<replica::BackupGroup>& groups);

  absl::Status Resume(Fiber& fiber);
  bool IsIdle(Fiber& fiber, const std::vector<replica::BackupGroup>& groups);
  absl::Status SetGoal(Fiber& fiber, const std::vector<replica::BackupGroup>& groups);
  absl::Status Collect(Fiber& fiber, const std::vector<replica::BackupGroup>& groups,
                       Segment& segment, bool& is_full);
  bool HasLostPartition() const;
  absl::Status Write(Fiber& fiber, Segment segment);
  void SetHead(const Branch& branch, Segment segment);
  void NoteComplete(MonoTime at);
  void Abandon(const std::string& cause);
  void TakeEvidence(const Timeline& own);
  [[noreturn]] void RunUpkeep(Fiber& fiber);
  void Outrank(const ArchiveListing& listing);
  absl::Status KeepUp(Fiber& fiber, size_t& files);
  MonoTime now() const { return environment_.scheduler.now(); }

  Parts parts_;
  runtime::Environment& environment_;
  std::unique_ptr<Target> target_;
  uint64_t history_ = 0;        // 0 until the target has been read
  uint32_t generation_ = 1;     // of the next segment
  uint64_t root_sequence_ = 1;  // of the next segment, if there is no head
  std::optional<WallTime> gap_at_;
  Duration pause_;  // between segments
  std::optional<Head> head_;
  bool is_head_own_ = false;  // a head that was read from the target may be a copy's
  bool owns_branch_ = false;  // the next segment may continue the head's branch

  // The next segments are to reach these ends, which were current at `goal_set_at_`.
  std::optional<LogEnds> goal_;
  MonoTime goal_set_at_;
  MonoTime complete_at_;  // the target has every write from before
  MonoTime written_at_;   // `goal_set_at_` of the last segment
  bool has_caught_up_ = false;
  // Calls of Flush: all, those before `goal_` was set, and those that the head satisfies.
  uint64_t flushes_asked_ = 0;
  uint64_t flushes_of_goal_ = 0;
  uint64_t flushes_done_ = 0;
  WallTime wanted_until_;  // even an idle cluster writes segments until one reaches this time

  // Of the oldest backup from which the head can be reached.
  std::optional<BackupLink> range_start_;
  bool is_listable_ = true;                 // a restore needs that
  std::optional<BackupLink> pending_link_;  // of the running backup, without its name and time
  replica::ArchiveMarks pending_marks_;     // of the segment that it names
  uint64_t build_ = 0;                      // see ClusterLogs::ReadBuild
  uint64_t linked_build_ = 0;               // of the newest link
  bool is_link_current_ = false;            // it is on the head's timeline
  bool is_pruning_ = false;
  uint64_t evidence_version_ = 0;  // a listing from before a change of this proves nothing

  std::string error_;
  std::string upkeep_error_;
  fiber::WaitQueue stepped_;
  fiber::Event flush_due_;
  fiber::Event upkeep_due_;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVER_H_
