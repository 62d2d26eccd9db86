// Scheduler: takes a node's scheduled backups while it leads the first group.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_SCHEDULER_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_SCHEDULER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/backups/archive.h"
#include "framework/backups/schedule.h"
#include "framework/fiber/sync.h"
#include "framework/node/backup/backup_scheduler.h"

namespace lockstep::backups {

class Archiver;   // log/archiver.h
class Archivers;  // log/archivers.h

// What the node's operator has set. Stored schedules can only choose among these targets.
struct SchedulerOptions final {
  std::map<std::string, std::string> targets;    // from name to URL
  std::map<std::string, std::string> schedules;  // from name to settings; they hide stored ones
  Key key;
  // Called for each attempt, so that it can read new credentials. May suspend.
  std::function<absl::StatusOr<std::unique_ptr<Target>>(Fiber&, runtime::Environment&,
                                                        const std::string& url)>
      open;
};

// What this node knows. Only a leader reads the target.
struct ScheduleState final {
  std::string settings;
  Schedule schedule;
  std::string url;  // empty if the schedule cannot run here; `error` says why
  std::optional<BackupName> last;
  uint64_t last_bytes = 0;
  int64_t reread_at = 0;  // Target::ModifiedAt of the last changed backup that was still whole
  size_t kept = 0;
  size_t others = 0;  // Archive::CountOthers
  uint64_t failures = 0;
  std::string error;  // of the last attempt
  bool is_running = false;
  raft::Term loaded_in;                 // the term in which this node last read the target
  std::optional<MonoTime> examined_at;  // when it last began to read the target, with success
  bool is_to_examine = false;
  MonoTime retry_at;
  Duration retry_pause{0};
  size_t kept_of_period = 0;           // backups of the same period as `last`
  std::shared_ptr<Archiver> archiver;  // null unless the log is archived and this node leads
  uint64_t archive_gaps = 0;

  // Seconds since 1970, or 0.
  int64_t last_success() const { return last ? (last->time - WallTime()) / Seconds(1) : 0; }
  bool IsStale(WallTime now) const {
    return last ? now - last->time > 2 * schedule.every : !error.empty();
  }
};

// Takes one backup at a time for each target.
class Scheduler final : public replica::BackupScheduler {
 public:
  // A changed schedule gets a new state, while a running backup holds on to the old one.
  using States = std::map<std::string, std::shared_ptr<ScheduleState>>;

  explicit Scheduler(SchedulerOptions options) : options_(std::move(options)) {}

  void Run(Fiber& fiber, runtime::Environment& environment, replica::ShardDirectory& directory,
           const replica::NodeOptions& options) override;
  bool ChecksForFence() const override { return !options_.targets.empty(); }
  absl::Status Check(const std::string& name, const std::string& settings) const override;
  void WriteMetrics(edge::MetricText& text) const override;

  // Reads the stored schedules again. Does not suspend.
  const States& Refresh(const replica::GroupClient& node);
  // On the leader, has each target read again that was not within `max_age`, and waits briefly for
  // that. A last backup that is gone or does not open is taken anew. Suspends.
  void Examine(Fiber& fiber, replica::GroupClient& node, Duration max_age);
  const SchedulerOptions& options() const { return options_; }

 private:
  struct Host;

  void Attempt(Fiber& fiber, Host& host, const std::string& name, ScheduleState& state);
  absl::Status BackUpIfDue(Fiber& fiber, Host& host, const std::string& name, ScheduleState& state);

  const SchedulerOptions options_;
  States states_;
  fiber::WaitQueue work_;
  fiber::WaitQueue examined_;
};

// As ParseSchedule. FAILED_PRECONDITION: the target is not among the options.
absl::StatusOr<Schedule> ResolveSchedule(const SchedulerOptions& options, const std::string& name,
                                         const std::string& settings);
// FAILED_PRECONDITION: both archive the log in one target, where a standby could not choose between
// them. REQUIRES: both are resolved.
absl::Status CheckArchivesApart(const SchedulerOptions& options, const Schedule& schedule,
                                const std::string& other_name, const Schedule& other);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_SCHEDULER_H_
