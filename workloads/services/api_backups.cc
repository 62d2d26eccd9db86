#include "workloads/services/api_backups.h"

#include "absl/strings/match.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/node/backup/backup_service.h"
#include "framework/service/slots/slot_map.h"
#include "workloads/replication/restore_attempt.h"

namespace lockstep::services {
namespace {

absl::StatusOr<std::string> DownloadBackup(Fiber& fiber, ApiCluster& cluster,
                                           const ApiCluster::Member& member) {
  cluster.Pace(fiber);
  edge::Metadata metadata;
  metadata.Add("authorization", "Bearer operator");
  edge::GrpcChannel channel(fiber.scheduler(), cluster.environment().network, member.address());
  ASSIGN_OR_RETURN(const auto stream, channel.OpenStream(fiber, replica::kBackupMethod,
                                                         {fiber.now() + Seconds(60), &metadata}));
  stream->Write(fiber, "");
  stream->EndWrites();
  std::string bytes;
  for (std::string piece; stream->Read(fiber, &piece);) bytes += piece;
  if (!stream->status().ok()) return absl::UnavailableError(stream->status().message);
  return bytes;
}

absl::Status ExpectRefusal(const absl::Status& status, const char* words) {
  return Require(absl::IsFailedPrecondition(status) && absl::StrContains(status.message(), words),
                 absl::StrCat("a restore does not say '", words, "': ", status.ToString()));
}

}  // namespace

absl::Status BackUpAndRestore(Fiber& fiber, ApiCluster& cluster) {
  Dice& dice = cluster.dice;
  ApiCluster::Member& member = dice.From(cluster.members);
  std::string backup;
  const replication::RestoreAttempt attempt{cluster.environment(), member.options, backup};
  for (int left = 3; left > 0; --left) {
    member.good_group_calls = dice.Between<int64_t>(0, 24);
    const absl::StatusOr<std::string> bytes = DownloadBackup(fiber, cluster, member);
    member.good_group_calls = INT64_MAX;
    if (!bytes.ok()) continue;
    backup = *bytes;
    RETURN_IF_ERROR(attempt.Run(fiber).status());
  }
  RETURN_IF_ERROR(ApiCluster::Await(fiber, [&]() -> absl::Status {
    ASSIGN_OR_RETURN(backup, DownloadBackup(fiber, cluster, member));
    return absl::OkStatus();
  }));
  RETURN_IF_ERROR(attempt.CheckFailures(fiber, dice.Bits()));
  const uint32_t slots = cluster.settings.slots.count;
  if (slots == 0) return absl::OkStatus();
  const GroupId lost = service::GroupOfSlot(dice.Between(1u, slots));
  RETURN_IF_ERROR(ExpectRefusal(attempt.Run(fiber, lost).status(), "these slots are missing"));
  Notebook::Options settings = cluster.settings;
  ++settings.slots.count;
  const Notebook larger(settings, cluster.deliver);
  replica::NodeOptions options;
  larger.Configure(options);
  const replication::RestoreAttempt mistaken{cluster.environment(), options, backup};
  return ExpectRefusal(mistaken.Run(fiber).status(), "slots");
}

}  // namespace lockstep::services
