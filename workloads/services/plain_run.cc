// DirectPlainService of runs.h.
#include "lockstep/client.h"
#include "workloads/services/api_cluster.h"
#include "workloads/services/runs.h"

namespace lockstep::services {
namespace {

// A command is appended to the only row, and "clear" deletes it. A query returns its size.
class Tally final : public machine::StateMachine {
  static constexpr machine::Column kColumn = machine::Column::kPrimary;

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& entry) override {
    ASSIGN_OR_RETURN(const auto row, entry.store().Get(fiber, kColumn, "row"));
    entry.store().Put(kColumn, "row", command == "clear" ? "" : row.value_or("").append(command));
    return Query(fiber, "", entry.store());
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, kColumn, "row"));
    return absl::StrCat(row.value_or("").size());
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  // It needs no migration.
  uint32_t HighestMachineVersion() const override { return 2; }
};

// A token names the method that it allows.
class TallyService final : public Service {
 public:
  TallyService() : Service("tally", [] { return std::make_unique<Tally>(); }) {}

  absl::Status Authorize(const Caller& caller) const override {
    return caller.token == caller.method ? absl::OkStatus() : absl::PermissionDeniedError("no");
  }
  bool IsExemptFromQuota(std::string_view command) const override { return command == "clear"; }
};

constexpr size_t kTallyQuota = 5000;

absl::Status UseTally(sim::Stage& stage, Fiber& fiber, runtime::Environment& environment) {
  Dice dice(stage.seed());
  Judge judge;
  size_t stored = 0;
  for (int left = 30; left > 0; --left) {
    if (!stage.TakesTurn(0)) continue;
    const bool is_query = dice.OneIn(4);
    const bool is_allowed = !dice.OneIn(5);
    const bool clears = dice.OneIn(5);
    std::string command(clears ? 0 : 2000, ' ');
    for (char& byte : command) byte = static_cast<char>(dice.Bits());
    Client client(environment, {.endpoints = {"n1:2379"},
                                .token = is_query == is_allowed ? "Query" : "Propose",
                                .discovers_members = false});
    const auto answer =
        is_query ? client.Query(fiber, "") : client.Propose(fiber, clears ? "clear" : command);
    std::string expected = is_allowed ? "RESOURCE_EXHAUSTED" : "PERMISSION_DENIED";
    if (is_allowed && (is_query || clears || stored < kTallyQuota)) {
      if (!is_query) stored = clears ? 0 : stored + command.size();
      expected = absl::StrCat("OK ", stored);
    }
    RETURN_IF_ERROR(judge.Same("answer of a plain service", Shown(answer), expected));
    if (!answer.ok() || !dice.OneIn(10)) continue;
    edge::GrpcChannel channel(fiber.scheduler(), environment.network, "n1:2379");
    const auto agreed =
        channel.Call(fiber, "/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion));
    RETURN_IF_ERROR(
        judge.HasCode("end of an upgrade", ResponseOf(agreed).status(), absl::StatusCode::kOk));
  }
  return absl::OkStatus();
}

}  // namespace

void DirectPlainService(sim::Stage& stage) {
  auto& service = stage.scenario().Make<TallyService>();
  service.SetLimits({.quota_bytes = kTallyQuota, .audit_log = stage.seed() % 2 == 0});
  auto& member = stage.scenario().Make<ApiCluster::Member>(stage, uint64_t{1}, service);
  member.options.initial_machine_version = 1;
  member.Start(stage);
  sim::SimNode& desk = stage.AddHost({NodeId(101), "desk"});
  stage.Boot(desk, std::bind_front(UseTally, std::ref(stage)));
  stage.Await(Seconds(300), "a call hangs", [&] { return !desk.running(); });
}

}  // namespace lockstep::services
