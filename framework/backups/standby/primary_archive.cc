#include "framework/backups/standby/primary_archive.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>

#include "absl/strings/str_format.h"
#include "framework/backups/standby/switch_files.h"

namespace lockstep::backups {

absl::StatusOr<RestorePlan> PlanEndOfPrimary(Fiber& fiber, Target& target, const Key& key,
                                             std::vector<std::string> names) {
  std::set<uint64_t> handed_over;
  for (const std::string& name : names) {
    const std::optional<SwitchFileName> file = SwitchFileName::Parse(name);
    if (file && file->kind == SwitchFileName::Kind::kPromotion)
      handed_over.insert(file->id.history);
  }
  std::set<uint64_t> histories;
  std::erase_if(names, [&](const std::string& name) {
    const std::optional<SegmentFileName> file = SegmentFileName::Parse(name);
    if (!file) return false;
    if (handed_over.contains(file->branch.id.history)) return true;
    histories.insert(file->branch.id.history);
    return false;
  });
  if (histories.empty()) {
    return absl::NotFoundError(
        handed_over.empty()
            ? "there is no log archive here: name the target of a schedule with archive=on"
            : "the cluster that archived here was handed over to a standby. To follow that one, "
              "name the target of its log archive; to become its member, use --join");
  }
  if (histories.size() > 1) {
    return absl::FailedPreconditionError(absl::StrFormat(
        "several clusters have archived here, as happens after a restore: histories %016x and "
        "%016x. Give the primary a prefix of its own, or move the other's files "
        "SCHEDULE.log_HISTORY_* away; `lockstep backup list` shows their times",
        *histories.begin(), *histories.rbegin()));
  }
  const ArchiveListing listing(names);
  const auto is_own = [&](const BackupLink& link) {
    return histories.contains(link.branch.history);
  };
  if (std::ranges::none_of(listing.links(), is_own))
    return absl::NotFoundError("the primary has not finished its first backup yet");
  return RestorePlan::MakeFrom(fiber, target, key, listing, {});
}

}  // namespace lockstep::backups
