#include "framework/node/directory/outdated.h"

namespace lockstep::replica {
namespace {

constexpr char kCondemned[] = "outdated";

}  // namespace

absl::Status Outdated() {
  return absl::FailedPreconditionError(
      "the cluster has heard more of this member than its --data-dir holds, and what it had "
      "promised since is lost: an older copy of the directory was put in its place, another "
      "process runs on a copy, or the disk lost what it had written. Start it with the newest "
      "--data-dir, once; if there is none, remove it (lockstep member remove), add it again "
      "(lockstep member add) and start it with an empty --data-dir and --initial-cluster-state "
      "existing");
}

absl::Status Condemn(Fiber& fiber, TwinFile& starts) { return starts.Write(fiber, kCondemned); }

bool IsCondemned(std::string_view body) { return body == kCondemned; }

}  // namespace lockstep::replica
