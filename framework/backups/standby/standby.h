// Standby: a restore from a log archive that keeps going until it is promoted
// (docs/decisions/0154-a-standby-is-a-restore.md). Each member runs its own, and only reads the
// target.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_STANDBY_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_STANDBY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "framework/backups/log/listing.h"
#include "framework/backups/standby/switch_files.h"
#include "framework/recovery/backup_sequel.h"
#include "framework/runtime/clock.h"
#include "framework/runtime/trace.h"

namespace lockstep::backups {

class ArchiveFollower;

struct StandbyStatus final {
  enum class Phase : uint8_t { kWaiting, kLoading, kFollowing, kPromoting };

  Phase phase = Phase::kWaiting;
  uint64_t history = 0;      // of the primary; 0: none was found yet
  WallTime until;            // it has every write that the primary had acknowledged by then
  Duration lag{0};           // since it last had all that the archive has, or since its start
  bool has_archive = false;  // it could be promoted at once
  bool is_silent = false;    // not even the primary's heartbeat has come
  absl::Status problem;      // its text may quote the data

  bool is_current() const { return has_archive && !is_silent; }
};

// Used on one thread.
class Standby final {
 public:
  // The functions may suspend.
  struct Parts final {
    fiber::Scheduler& scheduler;
    runtime::Clock& clock;
    runtime::Trace& trace;
    uint64_t id = 0;  // see SwitchId::standby
    Key key;
    std::function<absl::StatusOr<std::unique_ptr<Target>>(Fiber&)> open_target;
    // Discards the rows of an earlier call, and runs RestoreAndFollow.
    std::function<absl::Status(Fiber&, replica::BackupReader&, const replica::BackupSequel&)>
        restore;
    // The history that this member has followed, or 0. It acts only on a promotion of that one, so
    // a member that has lost its data does not take over a second time.
    uint64_t followed = 0;
    std::function<absl::Status(Fiber&, uint64_t history)> store_followed;
    // After each new backup of the primary, it rewrites its files without the deleted rows.
    bool purges_files = false;
    // RESOURCE_EXHAUSTED: the disk has no room for the promotion. May be null.
    std::function<absl::Status(Fiber&)> check_space{};
    // Runs in a fiber of its own while the rows are loaded, and is unwound before they go. May be
    // null.
    std::function<void(Fiber&, replica::Mirror&)> serve_reads{};
  };

  explicit Standby(Parts parts);

  // Returns once `restore` has succeeded. Any failure shows in the status and is tried again.
  // Suspends.
  void Run(Fiber& fiber);
  StandbyStatus status() const;

 private:
  // Where the target says that this member should go.
  struct Goal final {
    ArchiveListing listing;
    Timeline timeline;
    std::optional<SwitchId> promotion{};  // the timeline ends at its cut
    bool is_lossless = false;
  };

  absl::Status Attempt(Fiber& fiber);
  absl::StatusOr<Goal> ReadGoal(Fiber& fiber);
  absl::StatusOr<BackupLink> ChooseBackup(const Goal& goal) const;
  absl::StatusOr<replica::SequelEnd> Follow(Fiber& fiber, ArchiveFollower& follower,
                                            replica::SequelSink& sink);
  absl::StatusOr<std::optional<replica::SequelEnd>> Step(Fiber& fiber, ArchiveFollower& follower);
  absl::StatusOr<std::optional<replica::SequelEnd>> ReachGoal(Fiber& fiber,
                                                              ArchiveFollower& follower);
  absl::StatusOr<bool> IsPromoted(Fiber& fiber);
  absl::Status OpenTarget(Fiber& fiber);
  void NoteProblem(const absl::Status& problem);
  void NoteCurrent(MonoTime at, const ArchiveFollower& follower);
  MonoTime now() const { return parts_.scheduler.now(); }

  Parts parts_;
  std::unique_ptr<Target> target_;
  StandbyStatus status_;
  MonoTime current_at_;
  MonoTime heard_at_;  // when the primary wrote the last segment that was applied

  // Backups from which the archive cannot be applied, each with the cause. They are tried again
  // only after a restart, because a new copy of a large state is costly.
  std::map<std::string, absl::Status> unusable_;
  std::string backup_;           // of this attempt
  bool began_promoted_ = false;  // this attempt
  bool starts_over_ = false;     // the backup is not to blame for this attempt's end

  Duration goal_pause_{0};  // a large archive is listed less often
  MonoTime goal_read_at_;
  MonoTime branch_read_at_;
  MonoTime advanced_at_;
  absl::Status goal_problem_;
  std::string newest_backup_;  // of the last goal
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_STANDBY_H_
