#include "docs-memory/store/lost_log.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "docs-memory/store/store_log.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/log/sync_mark.h"

namespace lockstep::docs {
namespace {

std::string AcceptancePath(const StoreOptions& options) {
  return options.directory + "/ACCEPT_LOG_LOSS";
}

}  // namespace

bool IsLogLost(const replica::RecoveredGroup& recovered, uint64_t applied) {
  return applied > 0 && recovered.entries.empty() && recovered.snapshot.index.value() == 0;
}

bool HasLostAllSegments(Fiber& fiber, runtime::Environment& environment,
                        const StoreOptions& options) {
  const std::string directory = options.directory + "/log";
  const auto names = environment.disk.List(fiber, directory);
  const auto is_segment = [](const std::string& name) {
    return replica::SequenceOf(name).has_value();
  };
  if (!names.ok() || std::ranges::any_of(*names, is_segment)) return false;
  const replica::LogIdentity identity{kStoreLogOwner, environment.node, environment.shard};
  return replica::ReadSyncMark(fiber, environment.disk, directory, identity).batch > 0;
}

absl::Status CheckLogLossIsAccepted(Fiber& fiber, runtime::Disk& disk,
                                    const StoreOptions& options) {
  ASSIGN_OR_RETURN(const bool is_accepted, disk.Exists(fiber, AcceptancePath(options)));
  if (is_accepted) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("documents: the write-ahead log ", options.directory,
                                          "/log is missing or empty, so the newest writes may be "
                                          "lost. Put it back into the store's directory, "
                                          "or create the empty file ",
                                          AcceptancePath(options), " there to go on without them"));
}

absl::Status CheckMayReplaceLog(Fiber& fiber, runtime::Disk& disk, const StoreOptions& options) {
  absl::Status status = CheckLogLossIsAccepted(fiber, disk, options);
  if (status.ok()) return status;
  replica::RemoveSyncMark(fiber, disk, options.directory + "/log").IgnoreError();
  disk.Remove(fiber, replica::PathIn(options.directory + "/log", replica::SegmentName(1)))
      .IgnoreError();
  return status;
}

absl::Status EndLogLoss(Fiber& fiber, runtime::Environment& environment,
                        const StoreOptions& options) {
  environment.trace.Emit(runtime::TraceLevel::kWarning, "docs.log_loss_accepted",
                         {{"directory", options.directory}});
  RETURN_IF_ERROR(environment.disk.Remove(fiber, AcceptancePath(options)));
  return environment.disk.SyncDirectory(fiber, options.directory);
}

}  // namespace lockstep::docs
