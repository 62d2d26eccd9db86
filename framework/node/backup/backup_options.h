// What a service can add to backup and restore. A service with one state machine needs none of it.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_OPTIONS_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/edge/http/http_types.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::replica {

struct BackupGroup;     // backup_file.h
class BackupScheduler;  // backup_scheduler.h
struct Envelope;        // framework/members/envelope.h
struct PlacedBackup;    // placed_backup.h
class RestoredGroups;   // framework/recovery/restored_groups.h

struct BackupOptions final {
  // Stored in each backup. A restore refuses the backup of a service with another name.
  std::string service{};
  // Runs on shard 0 before an online backup pins the groups' states. A service whose transactions
  // span groups waits here until this node has all of them up to one timestamp, and returns it.
  // An error fails the backup. May suspend.
  std::function<absl::StatusOr<int64_t>(Fiber&, MonoTime deadline)> prepare{};
  // Runs after a restore has loaded all groups, and may change their rows. Every member of the new
  // cluster runs it, so it must be deterministic. An error fails the restore. May suspend.
  std::function<absl::Status(Fiber&, RestoredGroups&)> finish_restore{};
  // For a service with `make_http`, which has no online backup without it. Returns the response
  // that refuses a request for a backup, or nothing to allow it. May suspend.
  std::function<std::optional<edge::HttpResponse>(Fiber&, const edge::HttpRequest&)>
      authorize_http{};
  // Serve and Node set it before they call the service's Configure. Null: no scheduled backups.
  std::shared_ptr<BackupScheduler> scheduler{};
  // Returns the schedules in the service's replicated state: from a name to settings such as
  // "every=1h:keep=24". They must be current once `prepare` has returned. Polled on shard 0; must
  // not suspend.
  std::function<std::map<std::string, std::string>()> stored_schedules{};
  // Checks that a group's pinned state can be restored at the timestamp from `prepare`. Runs on the
  // group's shard. An error fails the backup. May suspend.
  std::function<absl::Status(Fiber&, const BackupGroup&, const machine::StoreView&,
                             int64_t timestamp)>
      check_pinned{};
  // Required, with `prepare`, if some groups are on some nodes only. A timestamp of 0 from
  // `prepare` leaves those groups out.
  std::shared_ptr<const PlacedBackup> placed{};
  // A restore or ForceNewCluster with these options sets machine::History::holds_outbox.
  bool holds_outbox = false;
  // For groups that send each other messages. Near the end of a restore from the log archive, says
  // whether the other groups' rows have all that caused this command. The command and the rest of
  // its log wait until they do, and are left out if they never do. Once true, it must stay true.
  // May suspend.
  std::function<absl::StatusOr<bool>(Fiber&, RestoredGroups&, GroupId, const Envelope&)>
      has_causes{};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_OPTIONS_H_
