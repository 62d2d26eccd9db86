#include "server/standby/standby_member.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/backups/standby/standby.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/twin_file.h"
#include "framework/recovery/following_groups.h"
#include "server/standby/standby_port.h"

namespace lockstep::server {
namespace {

absl::StatusOr<uint64_t> ReadFollowed(Fiber& fiber, replica::TwinFile& file) {
  const absl::StatusOr<std::string> text = file.Read(fiber);
  uint64_t history = 0;
  if (text.ok() && absl::SimpleHexAtoi(*text, &history)) return history;
  // A crash may have torn its first write. Without it, the member only acts on no promotion.
  if (text.ok() || absl::IsNotFound(text.status()) || absl::IsDataLoss(text.status())) return 0;
  return text.status();
}

// New rows stay in memory for a long time, so a full disk would show only at the promotion, when
// the primary has stopped.
absl::Status CheckRoomToPromote(Fiber& fiber, runtime::Disk& disk,
                                const replica::NodeOptions& options) {
  constexpr uint64_t kFlushedBytesPerShard = uint64_t{128} << 20;
  const uint64_t shards = options.members.begin()->second.size();
  const uint64_t needed =
      options.disk_reserve_bytes + shards * (kFlushedBytesPerShard + 2 * options.log.segment_bytes);
  const absl::StatusOr<runtime::Space> space = disk.FreeSpace(fiber);
  if (!space.ok() || space->free_bytes >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the disk has ", space->free_bytes >> 20, " MiB free, and a promotion needs ", needed >> 20));
}

}  // namespace

absl::Status RunUntilPromoted(Fiber& fiber, runtime::Environment& environment,
                              const StandbyMember& member) {
  RETURN_IF_ERROR(replica::CheckHasNoMember(fiber, environment.disk));
  RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, kStandbyDirectory));
  RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, ""));
  replica::TwinFile followed(environment.disk, kFollowedPath);
  ASSIGN_OR_RETURN(const uint64_t history, ReadFollowed(fiber, followed));
  const replica::NodeOptions options = member.make_options();
  const replica::RecoveryReport report = [&environment](const std::string& sentence) {
    environment.trace.Emit(runtime::TraceLevel::kWarning, "recovery.report",
                           {{"finding", sentence}});
  };
  std::optional<backups::Standby> standby;
  StandbyPort port(environment, member.make_options,
                   [&] { return ReportOfStandby(options, standby->status()); });
  standby.emplace(backups::Standby::Parts{
      .scheduler = environment.scheduler,
      .clock = environment.clock,
      .trace = environment.trace,
      .id = options.cluster.value(),
      .key = member.key,
      .open_target = member.open_target,
      .restore =
          [&](Fiber& own, replica::BackupReader& backup, const replica::BackupSequel& sequel) {
            return replica::RestoreAndFollow(own, environment, options, backup, sequel, report);
          },
      .followed = history,
      .store_followed =
          [&](Fiber& own, uint64_t id) { return followed.Write(own, absl::StrCat(absl::Hex(id))); },
      .purges_files = member.purges_files,
      .check_space = [&](Fiber& own) { return CheckRoomToPromote(own, environment.disk, options); },
      .serve_reads = std::bind_front(&StandbyPort::ServeReads, &port)});
  absl::Status result;
  fiber::Event ended;
  fiber::Scope scope(environment.scheduler);
  scope.Spawn("standby.port", [&](Fiber& own) {
    result = port.Run(own);
    ended.Set();
  });
  scope.Spawn("standby.follow", [&](Fiber& own) {
    standby->Run(own);
    ended.Set();
  });
  ended.Wait(fiber);
  return result;
}

}  // namespace lockstep::server
