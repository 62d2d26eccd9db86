#include "framework/service/upgrade/upgrade_coordinator.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/members/agreement.h"
#include "framework/node/modules/group_modules.h"

namespace lockstep::service {
namespace {

constexpr Duration kUpgradeCallTimeout = Seconds(7);
// For a command that is between two of its calls. A later command may follow a repair.
constexpr Duration kUpgradeRefusalLifetime = Seconds(10);

// A lower request raises no state machine version, and the node refuses a higher one.
bool FinishesUpgrade(uint32_t protocol) {
  return protocol >= wire::kStateReportsVersion && protocol <= wire::kProtocolVersion;
}

}  // namespace

void UpgradeCoordinator::AddMethods(edge::GrpcRegistry& registry) {
  if (groups_.handlers().version() == machine::kFirstMachineVersion) return;
  // The node's own handler then finds the service's version raised, and does the rest.
  const auto serve = [this](Fiber& fiber, const edge::GrpcRequest& request, std::string* response,
                            const edge::UnaryHandler& next) {
    const uint32_t protocol =
        replica::DecodeVersion({request.message.data(), request.message.size()}).value_or(0);
    if (FinishesUpgrade(protocol)) {
      const bool allows_steps = request.metadata.Find(kUpgradeInStepsHeader).has_value();
      const absl::Status finished =
          Finish(fiber, {protocol, allows_steps},
                 edge::AnswerDeadline(fiber.now(), request, kUpgradeCallTimeout));
      if (!finished.ok()) return edge::GrpcStatus::Of(finished);
    }
    return next(fiber, request, response);
  };
  registry.Intercept("/lockstep.Group/Agree", serve, nullptr);
}

void UpgradeCoordinator::InterceptAgreeOn() {
  if (groups_.handlers().version() == machine::kFirstMachineVersion) return;
  replica::GroupModules::OfNode(groups_.main().client()).upgrade_slots =
      [this](Fiber& fiber, uint32_t protocol, MonoTime deadline) {
        // The method of AddMethods arrives here too, after its own attempt.
        const bool is_over = StaleMainVersion(fiber) == groups_.handlers().version() && !job_;
        if (is_over || !FinishesUpgrade(protocol)) return absl::OkStatus();
        return Finish(fiber, {protocol}, deadline);
      };
}

// Until the caller has this member's refusal, it must not get the upgrade from another.
bool UpgradeCoordinator::IsUpgrading() const {
  if (job_ == nullptr || !job_->attempt.has_begun()) return false;
  return !job_->done.is_set() ||
         (absl::IsFailedPrecondition(job_->outcome) &&
          groups_.environment().scheduler.now() - job_->ended <= kUpgradeRefusalLifetime);
}

uint32_t UpgradeCoordinator::StaleMainVersion(Fiber& fiber) {
  return groups_.main().StaleUpgradeState(fiber).value_or(UpgradeState()).version;
}

void UpgradeCoordinator::Spawn(fiber::Scope& work) {
  // A program of version 1 needs these too, because a cluster may go back to it.
  work.Spawn("service.upgrade_polls", [this](Fiber& fiber) { members_.Serve(fiber); });
  work.Spawn("service.upgrade_recovery", [this](Fiber& fiber) { recovery_.Run(fiber); });
  work.Spawn("service.upgrade", [this](Fiber& fiber) { RunJobs(fiber); });
}

absl::Status UpgradeCoordinator::Finish(Fiber& fiber, UpgradeAttempt::Terms terms,
                                        MonoTime deadline) {
  const bool leads = groups_.main().LeaderStatus(fiber).has_value();
  const uint32_t version = StaleMainVersion(fiber);
  // Only a refusal is worth keeping: a new attempt confirms a success. It is outdated once another
  // member has raised the version.
  if (job_ != nullptr && job_->done.is_set() &&
      (!absl::IsFailedPrecondition(job_->outcome) || version > job_->attempt.version() ||
       fiber.now() - job_->ended > kUpgradeRefusalLifetime))
    job_ = nullptr;
  if (job_ == nullptr) {
    if (!leads) return absl::FailedPreconditionError("this node does not lead");
    job_ = std::make_shared<Job>(groups_, members_, terms);
    job_wanted_.WakeAll();
  }
  const std::shared_ptr<Job> job = job_;
  if (!job->done.Wait(fiber, deadline))
    return absl::UnavailableError(absl::StrCat(kUpgradeIsRunning, job->attempt.progress()));
  if (job_ == job) job_ = nullptr;
  // An attempt on other terms may have raised nothing.
  return job->attempt.terms() == terms ? job->outcome : Finish(fiber, terms, deadline);
}

void UpgradeCoordinator::RunJobs(Fiber& fiber) {
  for (;;) {
    while (job_ == nullptr || job_->done.is_set()) job_wanted_.Wait(fiber);
    const std::shared_ptr<Job> job = job_;
    job->outcome = job->attempt.Run(fiber);
    // The loop's clock stands still during a migration.
    fiber.SleepFor(Duration(1));
    CHECK(job_ == job) << "a member has accepted a second attempt while the first runs";
    job->ended = fiber.now();
    job->done.Set();
    if (job->outcome.ok()) continue;
    groups_.environment().trace.Emit(runtime::TraceLevel::kWarning, "upgrade.failed",
                                     {{"error", job->outcome.message()}});
  }
}

}  // namespace lockstep::service
