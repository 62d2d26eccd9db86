#include "workloads/cluster/keyspaces_sim_workload.h"

#include "framework/base/status_macros.h"
#include "framework/members/history_keeper.h"
#include "framework/node/config/urls.h"
#include "framework/recovery/restored_groups.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/system_rows.h"
#include "workloads/cluster/admin_calls.h"
#include "workloads/cluster/resumed_watches.h"

namespace lockstep::system {
namespace {

constexpr int kSecondPortOffset = 100;
constexpr uint64_t kCreationDelayMsMax = 3000;

}  // namespace

void KeyspacesSimWorkload::Configure(replica::NodeOptions& options) {
  ConfigureSimulatedNode(options, {});
  options.backup.finish_restore = [this, main = options.group,
                                   finish = options.backup.finish_restore](
                                      Fiber& fiber, replica::RestoredGroups& groups) {
    has_revision_gap_ = groups.AgreedVersion(main) >= replica::kHistoriesVersion;
    return finish(fiber, groups);
  };
}

void KeyspacesSimWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                     const sim::ClientPlan& plan) {
  if (plan.index % 4 == 0) return main_.RunClient(fiber, environment, plan);
  // Members may have changed by then.
  fiber.SleepFor(Milliseconds(static_cast<int64_t>(plan.seed % kCreationDelayMsMax)));
  admin::v1::CreateKeyspaceRequest request;
  request.set_name("events");
  request.set_port_offset(kSecondPortOffset);
  if (!InsistOnAdmin(fiber, environment, plan, "CreateKeyspace", request.SerializeAsString()))
    return;
  sim::ClientPlan own = plan;
  own.endpoints = replica::ShiftPorts(plan.endpoints, kSecondPortOffset);
  // A node opens the port a moment after its main one.
  own.nothing_fails = false;
  own.recorder = nullptr;
  second_.RunClient(fiber, environment, own);
}

void KeyspacesSimWorkload::OnAppliedIn(GroupId group, std::string_view command,
                                       std::string_view result) {
  if (group != kSystemGroup) second_.OnApplied(command, result);
}

std::optional<checkers::Violation> KeyspacesSimWorkload::Check() {
  if (auto violation = main_.Check()) return violation;
  std::optional<checkers::Violation> violation = second_.Check();
  if (violation) violation->where += " of the keyspace events";
  return violation;
}

absl::Status KeyspacesSimWorkload::CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                                                  const runtime::Address& endpoint) {
  if (!has_revision_gap_) return absl::OkStatus();
  RETURN_IF_ERROR(CheckResumedWatches(fiber, environment, endpoint));
  if (second_.completed() == 0) return absl::OkStatus();
  return CheckResumedWatches(fiber, environment,
                             replica::ShiftPorts({endpoint}, kSecondPortOffset).front());
}

}  // namespace lockstep::system
