#include "server/standby/run_standby.h"

#include <csignal>
#include <filesystem>
#include <memory>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "disk/posix_disk.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "net/environment.h"
#include "net/signals.h"
#include "server/backups/locations.h"
#include "server/process/service_manager.h"
#include "server/serve_identity.h"
#include "server/standby/standby_member.h"
#include "server/standby/standby_port.h"

namespace lockstep::server {
namespace {

bool ExistsBlocking(const std::string& data_dir, const char* path) {
  std::error_code error;
  return std::filesystem::exists(std::filesystem::path(data_dir) / path, error);
}

}  // namespace

absl::Status RunStandbyBlocking(const ServePlan& plan, const std::string& data_dir,
                                const std::function<replica::NodeOptions()>& make_options,
                                const net::JsonTrace::Options& lines) {
  const auto identity = ReadIdentityBlocking(data_dir);
  if (identity.ok() && identity->has_value()) {
    // The flag may stay on after the promotion.
    if (ExistsBlocking(data_dir, kFollowedPath)) {
      net::JsonTrace(lines, plan.config.self, ShardId(0))
          .Emit(runtime::TraceLevel::kInfo, "standby.promoted_earlier",
                {{"advice", "to make this member a standby again, give it an empty --data-dir"}});
      return absl::OkStatus();
    }
    return absl::FailedPreconditionError(
        absl::StrCat("--standby-of needs an empty --data-dir, but ", plan.data_dir,
                     " has a member's data: move that aside, or leave out the flag"));
  }
  net::NodeOptions options;
  options.node = plan.config.self;
  options.trace = lines;
  options.scheduler.stack_bytes = make_options().fiber_stack_bytes;
  const auto open_disk = [&](ShardId, runtime::Offload& offload) {
    return disk::PosixDisk::OpenBlocking(offload, data_dir, "none");
  };
  net::Signals signals{SIGINT, SIGTERM};
  ASSIGN_OR_RETURN(const auto runtime, net::NodeRuntime::Create(options, open_disk));
  absl::Status status = absl::CancelledError("the standby was stopped");
  runtime->Run([&](net::ShardRuntime& shard) {
    runtime::Environment& environment = shard.environment();
    const auto open_target = [&](Fiber& fiber) {
      return OpenTarget(fiber, BackupDevices::Of(environment), plan.standby_of);
    };
    // Nothing is lost, because the next start loads the backup again.
    signals.Deliver(shard.loop(), [&](int) { shard.loop().Stop(); });
    fiber::Scope scope(environment.scheduler);
    scope.Spawn("standby", [&](Fiber& fiber) {
      ReportReady(fiber, environment);
      status = RunUntilPromoted(
          fiber, environment,
          {make_options, open_target, plan.backup_schedules.key, plan.standby_purges_files});
      shard.loop().Stop();
    });
    shard.Run();
  });
  return status;
}

absl::Status CheckIsNoStandbyBlocking(const std::string& data_dir) {
  if (!ExistsBlocking(data_dir, kStandbyDirectory)) return absl::OkStatus();
  const auto identity = ReadIdentityBlocking(data_dir);
  const bool is_unfinished =
      identity.ok() ? !identity->has_value() : replica::IsUnfinishedRestore(identity.status());
  if (!is_unfinished) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("--data-dir ", data_dir,
                   " is that of a standby: add --standby-of and run `lockstep standby promote`, or "
                   "name an empty directory"));
}

}  // namespace lockstep::server
