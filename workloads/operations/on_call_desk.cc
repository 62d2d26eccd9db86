#include "workloads/operations/on_call_desk.h"

#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_service.h"
#include "framework/node/safety/member_safety.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/repair/repair_client.h"
#include "kv/proto/rpc.pb.h"
#include "workloads/operations/pod.h"

namespace lockstep::operations {
namespace {

constexpr Duration kDoctorTimeout = Seconds(3);
constexpr Duration kDeskTimeout = Seconds(10);

}  // namespace

edge::GrpcResult OnCallDesk::Diagnose(Fiber& fiber, const std::string& endpoint,
                                      const std::string& request, Duration extra_time) {
  size_t pod = 0;
  while (ClientAddress(pod) != health::WithoutScheme(endpoint)) ++pod;
  return cluster_.endpoint(pod).Call(fiber, replica::kDiagnoseMethod, request,
                                     fiber.now() + kDoctorTimeout + extra_time);
}

health::Assessment OnCallDesk::RunDoctor(Fiber& fiber, const std::vector<size_t>& pods) {
  std::vector<std::string> endpoints;
  endpoints.reserve(pods.size());
  for (const size_t pod : pods) endpoints.push_back(ClientAddress(pod));
  return health::Assess(health::TakeSurvey(fiber, *this, clock_, endpoints), {});
}

absl::StatusOr<std::string> OnCallDesk::Run(Fiber& fiber, const std::string& command) {
  const std::vector<std::string> words = absl::StrSplit(command, ' ');
  if (command == "lockstep admin partitions repair") return Repair(fiber);
  if (command.starts_with("lockstep member remove ")) {
    RETURN_IF_ERROR(RemoveMember(fiber, words.back(), words[3] == "--force"));
    return "";
  }
  if (!command.starts_with("lockstep admin config set ")) return absl::UnimplementedError(command);
  admin::v1::SetConfigRequest request;
  request.set_name(words.at(4));
  request.set_value(words.at(5));
  RETURN_IF_ERROR(CallAdmin(fiber, "SetConfig", request.SerializeAsString()));
  return "";
}

absl::Status OnCallDesk::CallAdmin(Fiber& fiber, const std::string& method,
                                   const std::string& request) {
  return client::StatusOf(cluster_
                              .Call(fiber, "/lockstep.admin.v1.Admin/" + method, request,
                                    client::Connection::Retry::kIfUnseen,
                                    fiber.now() + kDeskTimeout)
                              .last);
}

bool OnCallDesk::IsReshaping(Fiber& fiber) {
  const edge::GrpcResult result =
      cluster_
          .Call(fiber, "/lockstep.admin.v1.Admin/Explain", "", client::Connection::Retry::kIfUnseen,
                fiber.now() + kDeskTimeout)
          .last;
  admin::v1::ExplainResponse view;
  return result.ok() && view.ParseFromString(result.response) && !view.is_at_rest();
}

absl::Status OnCallDesk::RemoveMember(Fiber& fiber, const std::string& id, bool is_forced) {
  uint64_t number = 0;
  if (!absl::SimpleHexAtoi(id, &number)) return absl::InvalidArgumentError(id + " is no member id");
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(number);
  edge::Metadata metadata;
  if (is_forced) metadata.Add(replica::kRemovalMetadata, replica::kForcedRemoval);
  const MonoTime deadline = fiber.now() + kDeskTimeout;
  const auto remove = [&](Fiber& own, size_t pod) {
    return cluster_.endpoint(pod).Call(own, "/etcdserverpb.Cluster/MemberRemove",
                                       request.SerializeAsString(), deadline, metadata);
  };
  return client::StatusOf(
      cluster_.Try(fiber, client::Connection::Retry::kIfUnseen, deadline, remove).last);
}

absl::Status OnCallDesk::TakeBackup(Fiber& fiber) {
  std::unique_ptr<edge::GrpcClientStream> stream;
  RETURN_IF_ERROR(client::StatusOf(cluster_.endpoint(0).OpenStream(
      fiber, replica::kBackupMethod, fiber.now() + kDeskTimeout, stream)));
  stream->Write(fiber, "");
  stream->EndWrites();
  std::string bytes;
  for (std::string piece; stream->Read(fiber, &piece);) bytes += piece;
  if (const edge::GrpcStatus& ended = stream->status(); !ended.ok())
    return {static_cast<absl::StatusCode>(ended.code), ended.message};
  backup_ = std::move(bytes);
  return absl::OkStatus();
}

// The output counts even if the command fails for another partition.
std::string OnCallDesk::Repair(Fiber& fiber) {
  std::string output;
  system::RepairOptions options;
  options.report = [&](const std::string& text) { absl::StrAppend(&output, text, "\n"); };
  if (!backup_.empty()) {
    options.open_backup = [this](Fiber& own) {
      return replica::BackupReader::Open(
          own, [rest = backup_](Fiber&) mutable { return std::exchange(rest, ""); });
    };
  }
  absl::Status status = system::RepairPartitions(fiber, cluster_, options);
  options.allows_missing_ranges = absl::StrContains(status.message(), "--allow-missing-ranges");
  if (options.allows_missing_ranges) status = system::RepairPartitions(fiber, cluster_, options);
  return absl::StrCat(output, status.ok() ? "done" : "failed: ", status.message());
}

}  // namespace lockstep::operations
