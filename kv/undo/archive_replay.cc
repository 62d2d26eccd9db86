#include "kv/undo/archive_replay.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/archive_reader.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "kv/undo/partition_history.h"

namespace lockstep::undo {
namespace {

using Kind = Moment::Kind;

constexpr char kEarlierHistoryAdvice[] =
    "A cluster cannot use the archive from before a restore or --force-new-cluster";

// The backups that segments continue, in the order in which they are tried. The
// newest before the beginning has the least to replay. A later one may still have the history.
absl::StatusOr<std::vector<std::string>> ListBases(Fiber& fiber, backups::Target& target,
                                                   const Moment& since) {
  ASSIGN_OR_RETURN(const auto listing, backups::ArchiveListing::Read(fiber, target, ""));
  std::vector<backups::BackupLink> links = listing.links();
  std::erase_if(links,
                [&](const auto& one) { return !listing.verified_backups().contains(one.backup); });
  std::ranges::stable_sort(links, {}, [&](const backups::BackupLink& link) {
    const int64_t from_ms = (link.from - WallTime()) / Milliseconds(1);
    const bool is_later = since.kind == Kind::kTime && from_ms >= since.value;
    return std::pair(is_later, is_later ? link.from.ns : -link.from.ns);
  });
  return links | std::views::transform(&backups::BackupLink::backup) |
         std::ranges::to<std::vector>();
}

absl::StatusOr<replica::BackupManifest> ReadManifest(Fiber& fiber, backups::Target& target,
                                                     const backups::Key& key,
                                                     const std::string& backup) {
  ASSIGN_OR_RETURN(auto file, target.Open(fiber, backup));
  ASSIGN_OR_RETURN(const auto read, backups::ReadBackup(fiber, std::move(file), backup, key));
  return read.manifest();
}

// The advice of such an error is for `backup restore`.
absl::Status ExplainUnusableArchive(const std::string& backup, const absl::Status& cause) {
  return absl::OutOfRangeError(absl::StrCat(
      "the log archive cannot be replayed from ", backup,
      " to the present, so later edits are unknown. Use `lockstep backup restore --at` for a "
      "second cluster, and copy the keys from there. That command would say: ",
      cause.message()));
}

}  // namespace

absl::StatusOr<ArchivedChanges> ReplayArchive(Fiber& fiber, backups::Target& target,
                                              const backups::Key& key, const KeyspaceState& live,
                                              Request request, const replica::NodeOptions& options,
                                              RestoreScratchCopy restore) {
  for (Moment* const moment : {&request.since, request.until ? &*request.until : nullptr}) {
    if (moment != nullptr && moment->kind == Kind::kAgo && moment->value != 0)
      *moment = {Kind::kTime, live.present.time_ms - moment->value};
  }
  const bool has_partitions = live.group == kAllPartitions;
  const Moment since = has_partitions && request.since.kind == Kind::kRevision
                           ? Moment{Kind::kTime, ChangeAtStamp(request.since.value, false).time_ms}
                           : request.since;
  ASSIGN_OR_RETURN(const std::vector<std::string> bases, ListBases(fiber, target, since));
  // Another cluster's backups may need another key, so their errors count only without an own one.
  absl::Status unreadable;
  absl::Status unusable;
  std::optional<WallTime> oldest;  // of this cluster's backups
  for (const std::string& base : bases) {
    const auto manifest = ReadManifest(fiber, target, key, base);
    if (absl::IsUnavailable(manifest.status())) return manifest.status();
    unreadable.Update(manifest.status());
    if (!manifest.ok() || manifest->public_cluster.value_or(manifest->cluster) != live.cluster)
      continue;
    oldest = std::min(oldest.value_or(manifest->created), manifest->created);
    const int64_t backup_ms = (manifest->created - WallTime()) / Milliseconds(1);
    const std::unique_ptr<ChangeRecorder> recorder =
        has_partitions ? RecordPartitions(request) : RecordKeyspace(live.group, request, backup_ms);
    replica::NodeOptions recording = options;
    recording.backup.service = manifest->service;
    recorder->Configure(recording);
    const auto replay = [&]() -> absl::Status {
      ASSIGN_OR_RETURN(auto plan, backups::RestorePlan::Make(fiber, target, key, base, {}));
      plan.only_group = recorder->only_group();
      return backups::WithArchive(fiber, target, key, plan, [&](replica::BackupReader& backup) {
        return restore(recording, backup);
      });
    };
    absl::Status replayed = replay();
    if (absl::IsCancelled(replayed)) return recorder->Finish();
    marks::Sometimes(recorder->is_too_late(), {"undo.older_backup_needed"});
    if (recorder->is_too_late()) continue;
    if (!absl::IsDataLoss(replayed) && !absl::IsFailedPrecondition(replayed) &&
        !absl::IsAborted(replayed))
      return replayed;
    unusable.Update(ExplainUnusableArchive(base, replayed));
  }
  RETURN_IF_ERROR(unusable);
  if (oldest) {
    return absl::OutOfRangeError(absl::StrCat(
        "the log archive does not reach back to --since: this cluster's oldest backup is from ",
        backups::FormatInstant(*oldest), ". ", kEarlierHistoryAdvice,
        unreadable.ok() ? "" : ". A backup cannot be read: ", unreadable.message()));
  }
  RETURN_IF_ERROR(unreadable);
  return absl::NotFoundError(absl::StrCat(
      "there is no log archive of this cluster: name the target of a schedule with --archive. ",
      kEarlierHistoryAdvice));
}

}  // namespace lockstep::undo
