#include "framework/backups/log/restore_point.h"

#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "framework/backups/typed_time.h"

namespace lockstep::backups {

absl::StatusOr<std::optional<RestorePoint>> RestorePoint::Parse(
    const std::optional<std::string>& at, const std::optional<std::string>& before) {
  if (at && before) return absl::InvalidArgumentError("pass only one of --at and --before");
  if (before) {
    // The token of a crashed entry has a checksum too.
    const std::vector<std::string> parts = absl::StrSplit(*before, ':');
    uint64_t group = 0;
    uint64_t index = 0;
    if (parts.size() < 2 || parts.size() > 3 || !absl::SimpleAtoi(parts[0], &group) ||
        !absl::SimpleAtoi(parts[1], &index) || index == 0) {
      return absl::InvalidArgumentError(
          "--before needs GROUP:INDEX of a log entry, such as 1:4711");
    }
    return RestorePoint{.before = Entry{GroupId(group), raft::Index(index)}};
  }
  if (!at) return std::nullopt;
  if (*at == "latest") return RestorePoint();
  const std::optional<TypedTime> typed = ParseTypedTime(*at);
  if (typed && typed->has_zone) return RestorePoint{.time = typed->time};
  return absl::InvalidArgumentError(
      absl::StrCat("--at '", absl::CEscape(*at), "' ",
                   typed ? "has no time zone: add Z for UTC, or an offset such as +01:00"
                         : "is neither latest nor a time such as 2027-01-05T14:03:00Z"));
}

std::string FormatInstant(WallTime time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixNanos(time.ns),
                          absl::UTCTimeZone());
}

WallTime RoundUpToMilliseconds(WallTime time) {
  return WallTime() + std::chrono::ceil<std::chrono::milliseconds>(time - WallTime());
}

}  // namespace lockstep::backups
