#include "framework/node/storage/store_care.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/node/mutants.h"

namespace lockstep::replica {
namespace {

using runtime::TraceLevel;

// A store that meets damage so often, each time after it was opened again, is damaged, though its
// checksums are right.
constexpr int kRefutedMax = 3;

}  // namespace

std::string StoreCare::path() const {
  return absl::StrCat(options_.directory, "/", options_.store_name);
}

std::string StoreCare::aside() const { return absl::StrCat(path(), ".damaged"); }

absl::StatusOr<bool> StoreCare::Mend(Fiber& fiber, const absl::Status& ended,
                                     const absl::Status& store, Duration ran) {
  CHECK(!ended.ok());
  if (ran >= options_.good_run) {
    device_failures_ = refuted_ = 0;
    waits_for_space_ = false;
  }
  const bool lacks_space = absl::IsResourceExhausted(store) || absl::IsResourceExhausted(ended);
  // Planted bug M293: space is a matter of the device, too.
  if (lacks_space && !mutant::Enabled(mutant::kM293SpaceCountsAsFailure)) {
    // (Said once, not five times a second.)
    if (!std::exchange(waits_for_space_, true)) {
      environment_.trace.Emit(
          TraceLevel::kWarning, "store.no_space",
          {{"error", ended.ToString()},
           {"advice", "free space or inodes on the disk: this node waits for it"}});
    }
    environment_.trace.Emit(TraceLevel::kInfo, "disk.still_full", {{"error", ended.ToString()}});
    fiber.SleepFor(options_.pause);
    return true;
  }
  waits_for_space_ = false;
  if (store.ok()) return false;
  if (absl::IsDataLoss(store)) {
    if (!options_.has_peers) return false;
    if (IsProven(fiber, store)) RETURN_IF_ERROR(SetAside(fiber, store));
    return true;
  }
  // What is neither damage nor the device (a format of another version, say) is for people.
  if (!absl::IsUnavailable(store) && !lacks_space) return false;
  ++device_failures_;
  fiber.SleepFor(std::min(device_failures_ * options_.pause, options_.pause_max));
  if (device_failures_ % options_.device_failures_max != 0) return true;
  if (!options_.has_peers) return false;
  const absl::Status found = Examine(fiber, path());
  const bool is_damaged =
      absl::IsDataLoss(found) || mutant::Enabled(mutant::kM293SpaceCountsAsFailure);
  if (is_damaged) RETURN_IF_ERROR(SetAside(fiber, found.ok() ? store : found));
  return true;
}

absl::Status StoreCare::Examine(Fiber& fiber, const std::string& path) {
  if (!options_.reader.examine) return absl::UnimplementedError("nobody can look at it");
  absl::Status found = options_.reader.examine(fiber, environment_, path);
  environment_.trace.Emit(TraceLevel::kInfo, "store.examined",
                          {{"path", path}, {"status", found.ToString()}});
  return found;
}

bool StoreCare::IsProven(Fiber& fiber, const absl::Status& damage) {
  const absl::Status found = Examine(fiber, path());
  if (absl::IsDataLoss(found) || absl::IsUnimplemented(found)) return true;
  if (++refuted_ >= kRefutedMax) return true;
  environment_.trace.Emit(TraceLevel::kWarning, "store.not_damaged",
                          {{"told", damage.ToString()},
                           {"found", found.ToString()},
                           {"advice", "nothing to do: the store is opened again"}});
  fiber.SleepFor(options_.pause);
  return false;
}

absl::Status StoreCare::SetAside(Fiber& fiber, const absl::Status& cause) {
  device_failures_ = refuted_ = 0;
  runtime::Disk& disk = environment_.disk;
  const std::string to = aside();
  // Once more: an older one may be the only whole one.
  ASSIGN_OR_RETURN(const bool has_older, disk.Exists(fiber, to));
  if (has_older && options_.reader.examine && Examine(fiber, to).ok()) {
    RETURN_IF_ERROR(disk.RemoveDirectory(fiber, path()));
  } else {
    RETURN_IF_ERROR(disk.RemoveDirectory(fiber, to));
    ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, path()));
    if (exists) RETURN_IF_ERROR(disk.Rename(fiber, path(), to));
  }
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, options_.directory));
  environment_.trace.Emit(
      TraceLevel::kError, "store.set_aside",
      {{"cause", cause.ToString()},
       {"kept_as", to},
       {"advice",
        "nothing to do: the state is fetched from the leader; remove what was kept when "
        "nobody needs it any more"}});
  return absl::OkStatus();
}

// Under a third name first: whenever the power fails, the whole one has one of the two names that
// are looked at.
absl::Status StoreCare::TakeBack(Fiber& fiber) {
  runtime::Disk& disk = environment_.disk;
  const std::string replaced = absl::StrCat(path(), ".replaced");
  RETURN_IF_ERROR(disk.RemoveDirectory(fiber, replaced));
  ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, path()));
  if (exists) RETURN_IF_ERROR(disk.Rename(fiber, path(), replaced));
  RETURN_IF_ERROR(disk.Rename(fiber, aside(), path()));
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, options_.directory));
  RETURN_IF_ERROR(disk.RemoveDirectory(fiber, replaced));
  environment_.trace.Emit(TraceLevel::kWarning, "store.taken_back",
                          {{"path", path()}, {"advice", "nothing to do: it was whole after all"}});
  return absl::OkStatus();
}

}  // namespace lockstep::replica
