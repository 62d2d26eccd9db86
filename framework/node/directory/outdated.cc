#include "framework/node/directory/outdated.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/start_records.h"

namespace lockstep::replica {
namespace {

constexpr char kCondemned[] = "outdated";

}  // namespace

absl::Status Outdated() {
  return absl::FailedPreconditionError(
      "the cluster has heard more of this member than its --data-dir holds, and what it had "
      "promised since is lost: an older copy of the directory was put in its place, another "
      "process runs on a copy, or the disk lost what it had written. Start it with the newest "
      "--data-dir, once; if there is none, remove it (lockstep member remove), and start it with a "
      "new --data-dir and --join. Keep this directory until the new member is ready");
}

absl::Status Condemn(Fiber& fiber, TwinFile& starts) { return starts.Write(fiber, kCondemned); }

bool IsCondemned(std::string_view body) { return body == kCondemned; }

absl::Status CheckLogIsPresent(Fiber& fiber, runtime::Disk& disk, const std::string& directory) {
  // A shard writes this file only after the name of its first segment is durable.
  ASSIGN_OR_RETURN(const bool has_run, disk.Exists(fiber, PathIn(directory, kStartsName)));
  if (!has_run) return absl::OkStatus();
  const std::string log = PathIn(directory, "log");
  const absl::StatusOr<std::vector<std::string>> names = disk.List(fiber, log);
  if (!names.ok() && !absl::IsNotFound(names.status())) return names.status();
  for (const std::string& name : names.value_or(std::vector<std::string>())) {
    if (SequenceOf(name)) return absl::OkStatus();
  }
  // An unfinished restore has its own advice.
  RETURN_IF_ERROR(ReadIdentity(fiber, disk, directory).status());
  return absl::FailedPreconditionError(absl::StrCat(
      "the write-ahead log is missing: ", log,
      " in --data-dir has no segment, although this member has run before. Mount the log's disk or "
      "put its files back; if they are lost, replace this member or restore a backup"));
}

}  // namespace lockstep::replica
