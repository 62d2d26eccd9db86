// RestorePoint: the instant of a log archive that an operator asks for.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_RESTORE_POINT_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_RESTORE_POINT_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/raft/types.h"

namespace lockstep::backups {

// With neither field, it is the end of the archive.
struct RestorePoint final {
  struct Entry final {
    GroupId group;
    raft::Index index;
  };

  // From the values of --at and --before, of which one at most is set. Nothing if neither is.
  // INVALID_ARGUMENT names the flag.
  static absl::StatusOr<std::optional<RestorePoint>> Parse(
      const std::optional<std::string>& at, const std::optional<std::string>& before);

  bool goes_back() const { return time || before; }

  // Every write that was acknowledged by this time of the cluster, and none that began later.
  std::optional<WallTime> time{};
  // The entries of that group up to this one, without it, and the other groups up to its time.
  std::optional<Entry> before{};
};

// As --at takes it: RFC 3339 in UTC, rounded down to milliseconds. Round the start of a range up.
std::string FormatInstant(WallTime time);
WallTime RoundUpToMilliseconds(WallTime time);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_RESTORE_POINT_H_
