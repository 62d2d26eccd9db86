#include "server/serve_force.h"

#include <string>

#include "framework/base/status_macros.h"
#include "framework/recovery/force_new_cluster.h"
#include "framework/recovery/offline_backup.h"
#include "server/bootstrap/force_check.h"
#include "server/bootstrap/peer_access.h"
#include "server/directory/forced_mark.h"
#include "server/directory/node_directory.h"

namespace lockstep::server {
namespace {

// Leaves `member` as it is if the directory has none, or a recovery is unfinished.
absl::Status ReadForcedMember(Fiber& fiber, runtime::Environment& environment,
                              const replica::NodeOptions& options, ForcedMember& member) {
  if (!replica::ReadIdentity(fiber, environment.disk, replica::ShardPath(ShardId(0))).ok())
    return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto stopped, replica::StoppedMember::Open(fiber, environment, options));
  member.cluster = {stopped->manifest().cluster, stopped->manifest().members};
  member.id = stopped->manifest().node;
  return absl::OkStatus();
}

absl::StatusOr<bool> MayForceBlocking(const ServePlan& plan, const ForcedMember& member) {
  CommandLoop loop(runtime::TraceLevel::kError, plan.config.self);
  absl::StatusOr<bool> verdict;
  RETURN_IF_ERROR(RunWithPeers(loop, plan.config, [&](Fiber& fiber, runtime::Network& peers) {
    verdict = MayForceNewCluster(fiber, peers, plan.config.node, member);
    return absl::OkStatus();
  }));
  return verdict;
}

void LogForce(runtime::Trace& trace, bool is_forced, const char* reason) {
  trace.Emit(runtime::TraceLevel::kWarning, is_forced ? "recovery.done" : "recovery.not_needed",
             {{"reason", reason},
              {"advice",
               "remove --force-new-cluster: while it stays on, this member cannot start before the "
               "others, and a snapshot of this volume starts no new history"}});
}

}  // namespace

absl::Status ForceNewClusterBlocking(const ServePlan& plan, const replica::NodeOptions& options,
                                     runtime::Trace& trace) {
  const auto on_directory = [&](const DirectoryWork& work) {
    return RunOnDirectoryBlocking(plan.data_dir, plan.config.self, work,
                                  {options.fiber_stack_bytes});
  };
  ForcedMember member;
  member.is_flag_left_on = HasForcedMarkBlocking(plan.data_dir);
  RETURN_IF_ERROR(on_directory([&](Fiber& fiber, runtime::Environment& environment) {
    return ReadForcedMember(fiber, environment, options, member);
  }));
  ASSIGN_OR_RETURN(const bool may_force, MayForceBlocking(plan, member));
  if (!may_force) {
    LogForce(trace, false, "the flag is left from an earlier start, and a majority runs");
    return absl::OkStatus();
  }
  const auto report = [&](const std::string& sentence) {
    trace.Emit(runtime::TraceLevel::kWarning, "recovery.report", {{"finding", sentence}});
  };
  const auto lone =
      member.is_flag_left_on ? replica::LoneMember::kKeep : replica::LoneMember::kRebuild;
  RETURN_IF_ERROR(on_directory([&](Fiber& fiber, runtime::Environment& environment) {
    const absl::StatusOr<bool> is_forced =
        replica::ForceNewCluster(fiber, environment, options, report, lone);
    if (!is_forced.ok()) return is_forced.status();
    const bool is_empty = !*is_forced && member.id == NodeId();
    LogForce(trace, *is_forced,
             is_empty ? "--data-dir has no data, so nothing is recovered: check its path"
                      : "this member is now the only one");
    return absl::OkStatus();
  }));
  // A crash before this repeats the recovery, whose result no client has seen.
  return member.is_flag_left_on ? absl::OkStatus() : WriteForcedMarkBlocking(plan.data_dir);
}

}  // namespace lockstep::server
