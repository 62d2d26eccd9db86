// Schedule: when backups are taken, where they go, and how many are kept.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_SCHEDULE_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_SCHEDULE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/time.h"

namespace lockstep::backups {

inline constexpr char kDefaultTarget[] = "default";

struct Schedule final {
  Duration every{0};
  Duration offset{0};
  uint32_t keep = 7;
  std::string target = kDefaultTarget;
  bool archives_log = false;  // the committed entries go to the target too (log/archiver.h)

  // Periods start at `offset` plus multiples of `every` since 1970, and each gets one backup. A
  // backup from the future does not count, so a clock that was wrong cannot suspend the schedule.
  bool IsDue(WallTime last, WallTime now) const;
};

// For schedules and targets. INVALID_ARGUMENT says what is allowed.
absl::Status CheckName(const std::string& name);
// `settings`: "every=24h:offset=3h:keep=7:target=nas:archive=on"; only `every` is required.
// INVALID_ARGUMENT.
absl::StatusOr<Schedule> ParseSchedule(const std::string& name, const std::string& settings);
// FAILED_PRECONDITION: the members' agreed protocol version still allows a program without the log
// archive. It could neither serve its entries to the writer nor parse the schedule.
absl::Status CheckMayArchiveLog(uint32_t agreed_version);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_SCHEDULE_H_
