#include "sim/cluster/companion.h"

#include <string_view>
#include <utility>

namespace lockstep::sim {
namespace {

class AccompaniedWorkload final : public Workload {
 public:
  AccompaniedWorkload(std::unique_ptr<Workload> workload, std::unique_ptr<Companion> companion)
      : workload_(std::move(workload)), companion_(std::move(companion)) {}

  void Configure(replica::NodeOptions& options) override {
    workload_->Configure(options);
    companion_->Configure(options);
  }
  void RunClient(Fiber& fiber, runtime::Environment& environment, const ClientPlan& plan) override {
    fiber::Scope scope(fiber.scheduler());
    companion_->BeforeClient(fiber, scope, environment, plan);
    workload_->RunClient(fiber, environment, plan);
    companion_->AfterClient(fiber, plan);
  }
  bool HasFailed() const override { return companion_->violation() || workload_->HasFailed(); }
  std::optional<checkers::Violation> Check() override {
    if (auto violation = companion_->violation()) return violation;
    return workload_->Check();
  }

  void OnApplied(std::string_view command, std::string_view result) override {
    workload_->OnApplied(command, result);
  }
  void OnAppliedIn(GroupId group, std::string_view command, std::string_view result) override {
    workload_->OnAppliedIn(group, command, result);
  }
  edge::Metadata LogInOperator(Fiber& fiber, edge::GrpcChannel& channel) override {
    return workload_->LogInOperator(fiber, channel);
  }
  absl::Status CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                              const runtime::Address& endpoint) override {
    return workload_->CheckRecovered(fiber, environment, endpoint);
  }
  bool HostsGroups() const override { return workload_->HostsGroups(); }
  bool PlacesGroups() const override { return workload_->PlacesGroups(); }
  bool ChecksRecovery() const override { return workload_->ChecksRecovery(); }
  bool RaisesProtocol() const override { return workload_->RaisesProtocol(); }
  uint64_t invoked() const override { return workload_->invoked(); }
  uint64_t completed() const override { return workload_->completed(); }
  RunHooks* hooks() override { return workload_->hooks(); }

 private:
  const std::unique_ptr<Workload> workload_;
  const std::unique_ptr<Companion> companion_;
};

}  // namespace

std::unique_ptr<Workload> Accompany(std::unique_ptr<Workload> workload,
                                    std::unique_ptr<Companion> companion) {
  return std::make_unique<AccompaniedWorkload>(std::move(workload), std::move(companion));
}

}  // namespace lockstep::sim
