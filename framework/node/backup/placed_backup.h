// What an online backup needs from a service whose groups are on some nodes only.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_PLACED_BACKUP_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_PLACED_BACKUP_H_

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/node/backup/clock_reading.h"
#include "framework/node/backup/pins.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// Set BackupOptions::placed, and run ServePins on every node. The callbacks run on shard 0.
struct PlacedBackup final {
  // Lists the placed groups. It may add the node's first group, to have that checked with them.
  std::function<std::vector<PlacedGroup>()> locate;
  // Checks that the groups which could be pinned have all data up to the timestamp. It gets the
  // results of DescribePinned. After an error, the backup starts again with BackupOptions::prepare.
  std::function<absl::Status(const std::map<GroupId, std::string>&, int64_t timestamp)> check;
  // Set if the entries of the placed groups get their times from one clock. Returns a new timestamp
  // of that clock, at which the log archive can cut all of them. May suspend.
  std::function<absl::StatusOr<int64_t>(Fiber&, MonoTime deadline)> draw_stamp{};
  // With `draw_stamp`: the group that lists the placed groups. A restore needs it to list all that
  // have entries up to the timestamp.
  GroupId catalog{};
  // With `draw_stamp`: the reading in a command of that group with this time, if it has one. The
  // clock must not jump without such a command.
  std::function<std::optional<ClockReading>(std::string_view command, WallTime)> read_clock{};
};

// A HostedGroup::spec with this prefix marks a placed group for tools that lack its program.
inline constexpr std::string_view kPlacedSpecPrefix = "placed:";

// Whether the group may be on some nodes only.
inline bool IsPlacedGroup(const NodeOptions& options, runtime::Environment& environment,
                          const HostedGroup& group) {
  if (group.spec.starts_with(kPlacedSpecPrefix)) return true;
  if (!options.describe_hosted) return false;
  const absl::StatusOr<HostedService> service = options.describe_hosted(group, environment);
  return service.ok() && service->newest_placement;
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_PLACED_BACKUP_H_
