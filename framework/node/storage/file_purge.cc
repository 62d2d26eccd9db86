#include "framework/node/storage/file_purge.h"

#include <algorithm>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/machine/purgeable_store.h"
#include "framework/node/group_client.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/public_id.h"
#include "lockstep/purge.h"

namespace lockstep {
namespace replica {
namespace {

constexpr Duration kFilePurgePause = Milliseconds(20);
// A follower that is just a little behind should not need a snapshot.
constexpr Duration kFilePurgeFollowerPatience = Seconds(2);
constexpr Duration kFilePurgeArchivePatience = Seconds(10);

class FilePurge final {
 public:
  FilePurge(const PurgedShard& parts, MonoTime deadline)
      : parts_(parts), disk_(parts.shard.environment().disk), deadline_(deadline) {}

  absl::Status Run(Fiber& fiber) {
    for (const GroupId id : parts_.shard.group_ids()) RETURN_IF_ERROR(CutLog(fiber, id));
    RETURN_IF_ERROR(ReplaceSegments(fiber));
    RETURN_IF_ERROR(RemoveQuarantined(fiber, parts_.options.log.directory));
    RETURN_IF_ERROR(RemoveQuarantined(fiber, parts_.options.directory));
    return machine::PurgeStoreFiles(fiber, parts_.store, deadline_);
  }

 private:
  absl::Status Pause(Fiber& fiber, const char* obstacle) const {
    if (fiber.now() >= deadline_) return absl::DeadlineExceededError(obstacle);
    fiber.SleepFor(kFilePurgePause);
    return absl::OkStatus();
  }

  absl::Status CutLog(Fiber& fiber, GroupId id) {
    Replica& replica = *parts_.shard.group(id);
    // It may need a quarantined store, or the snapshot that it is receiving.
    if (replica.status().awaits_state)
      return absl::UnavailableError("this member is fetching its state");
    const raft::Index applied = replica.status().applied;
    RETURN_IF_ERROR(parts_.store.Flush(fiber));
    // All members purge at about the same time, which would leave a gap in the archive.
    parts_.archive.AwaitArchived(
        fiber, id, replica.status().applied,
        fiber.now() + std::min(kFilePurgeArchivePatience, (deadline_ - fiber.now()) / 2));
    for (const MonoTime patient_until = fiber.now() + kFilePurgeFollowerPatience;;) {
      const bool is_patient = fiber.now() < patient_until;
      RETURN_IF_ERROR(
          replica.CompactLog(fiber, is_patient ? LogPressure::kHigh : LogPressure::kTooHigh));
      if (replica.raft().snapshot().index >= applied) break;
      RETURN_IF_ERROR(Pause(fiber, "the log still holds applied entries"));
    }
    RETURN_IF_ERROR(parts_.snapshots.RemoveUpTo(fiber, id, applied));
    return parts_.snapshots.Discard(fiber, id);
  }

  absl::Status ReplaceSegments(Fiber& fiber) {
    const uint64_t rewrites = parts_.log.stats().rewrites;
    parts_.log.WriteAnew();
    while (parts_.log.stats().rewrites == rewrites)
      RETURN_IF_ERROR(Pause(fiber, "the log cannot be written"));
    const uint64_t first = parts_.log.segments().front().sequence;
    const auto is_old = [first](const std::string& name) {
      return SequenceOf(name).value_or(first) < first;
    };
    for (;;) {
      ASSIGN_OR_RETURN(const auto names, disk_.List(fiber, parts_.options.log.directory));
      if (std::ranges::none_of(names, is_old)) return absl::OkStatus();
      RETURN_IF_ERROR(Pause(fiber, "old segments of the log cannot be removed"));
    }
  }

  absl::Status RemoveQuarantined(Fiber& fiber, const std::string& directory) {
    ASSIGN_OR_RETURN(const auto names, disk_.List(fiber, directory));
    for (const std::string& name : names) {
      const std::string path = PathIn(directory, name);
      if (name.ends_with(".log.damaged")) {
        RETURN_IF_ERROR(disk_.Remove(fiber, path));
      } else if (name.ends_with(".damaged") || name.ends_with(".replaced")) {
        RETURN_IF_ERROR(disk_.RemoveDirectory(fiber, path));
      }
    }
    return disk_.SyncDirectory(fiber, directory);
  }

  const PurgedShard& parts_;
  runtime::Disk& disk_;
  const MonoTime deadline_;
};

}  // namespace

void ServeFilePurges(Fiber& fiber, const PurgedShard& parts) {
  fiber::Semaphore turn(1);
  const auto purge = [&](Fiber& own, const std::string& request,
                         MonoTime) -> absl::StatusOr<std::string> {
    int32_t timeout_ms = 0;
    if (!absl::SimpleAtoi(request, &timeout_ms)) timeout_ms = INT32_MAX;
    const MonoTime deadline = own.now() + Milliseconds(timeout_ms);
    if (!turn.Acquire(own, deadline)) return absl::UnavailableError("another purge is running");
    const absl::Cleanup release = [&] { turn.Release(); };
    RETURN_IF_ERROR(FilePurge(parts, deadline).Run(own));
    return "";
  };
  parts.shard.calls().Serve(fiber, kFilePurgeMethod, purge);
}

}  // namespace replica

absl::Status PurgeFiles(Fiber& fiber, const Group& group, MonoTime deadline) {
  replica::ShardDirectory& directory = replica::GroupModules::DirectoryOf(group.client());
  // A standby purges the mirror's files by its own schedule.
  if (directory.public_id().is_standby()) return absl::OkStatus();
  const ShardId id = directory.ShardOf(group.client().group());
  const auto purge = [&directory, id, deadline](Fiber& serving, replica::Replica&) {
    replica::Shard& shard = *directory.slot(id).shard;
    const std::string timeout_ms = absl::StrCat((deadline - serving.now()) / Milliseconds(1));
    return shard.calls()
        .Call(serving, shard.environment().node, replica::kFilePurgeMethod, timeout_ms, deadline)
        .status();
  };
  return group.client().Ask(fiber, deadline, purge);
}

}  // namespace lockstep
