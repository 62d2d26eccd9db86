#include "workloads/cluster/conformance/methods/partial_restores.h"

#include "absl/strings/match.h"
#include "framework/base/status_macros.h"
#include "kv/cluster/backup.h"
#include "workloads/cluster/conformance/steps.h"
#include "workloads/cluster/memory_restore.h"
#include "workloads/replication/restore_attempt.h"

namespace lockstep::mixed {

void CheckPartialRestores(ServedCluster& cluster, const std::string& backup,
                          const ServedCluster::Rows& rows) {
  ApiScript& api = cluster.api;
  const auto view = cluster.AwaitRest();
  replica::NodeOptions options;
  ServedCluster::Rows restored;
  const auto bump = api.OneOf<int64_t>({0, kv::kDefaultRevisionBump});
  const auto configure = [&](bool allows_missing_ranges) {
    system::ConfigureRestore(
        options, {.revision_bump = bump, .allows_missing_ranges = allows_missing_ranges});
    options.backup.finish_restore = [&, finish = options.backup.finish_restore](
                                        Fiber& own,
                                        replica::RestoredGroups& groups) -> absl::Status {
      RETURN_IF_ERROR(finish(own, groups));
      std::vector<checkers::StampedRow> found;
      RETURN_IF_ERROR(system::ReadRestoredPartitions(own, groups, found));
      restored.clear();
      for (const auto& [key, value, stamp] : found) restored[key] = value;
      return absl::OkStatus();
    };
  };
  configure(false);
  const replication::RestoreAttempt attempt{api.environment(), options, backup};
  api.NoteRequest("a restore", "");
  api.ExpectOk(attempt.CheckFailures(api.fiber(), api.Below(SIZE_MAX)));
  api.ExpectOk(attempt.Run(api.fiber()).status());
  api.Require(restored == rows, "a restore has the model's rows");

  const auto& lost = PickFrom(api, view.partitions());
  if (lost.is_spare()) return;
  const absl::Status refusal = attempt.Run(api.fiber(), GroupId(lost.id())).status();
  api.Require(
      absl::IsFailedPrecondition(refusal) &&
          absl::StrContains(refusal.message(), absl::StrCat("partition ", lost.id(), " on")),
      "a refusal that names the missing partition, not " + refusal.ToString());
  configure(true);
  const std::string told = api.ValueOf(attempt.Run(api.fiber(), GroupId(lost.id())));
  api.Require(absl::StrContains(told, "the range"), "a warning of the loss, not " + told);
  // After a split, another partition may still have an outdated copy.
  const bool is_empty = !absl::StrContains(told, "outdated copy");
  ServedCluster::Rows expected = rows;
  const auto is_lost = [&](const auto& row) {
    return ranges::Span{lost.begin(), lost.end()}.Contains(row.first);
  };
  std::erase_if(expected, is_lost);
  if (!is_empty) std::erase_if(restored, is_lost);
  api.Require(restored == expected, "a restore loses only the missing range, after: " + told);
}

}  // namespace lockstep::mixed
