// UpgradeCoordinator: a typed service's part of `lockstep upgrade finish`.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_COORDINATOR_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_COORDINATOR_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "framework/fiber/sync.h"
#include "framework/service/upgrade/upgrade_attempt.h"
#include "framework/service/upgrade/upgrade_recovery.h"

namespace lockstep::service {

// For the fibers of shard 0. Borrows the groups. An attempt runs in the background, so it outlasts
// the call that began it. Later calls wait for the same attempt.
class UpgradeCoordinator final {
 public:
  explicit UpgradeCoordinator(ServiceGroups& groups) : groups_(groups) {}

  // Makes GroupClient::AgreeOn run an attempt. REQUIRES: the main group is the node's first.
  void InterceptAgreeOn();
  // As in Module.
  void AddMethods(edge::GrpcRegistry& registry);
  void Spawn(fiber::Scope& work);
  void Examine(MonoTime now, std::vector<Condition>& found) const { recovery_.Examine(now, found); }

 private:
  struct Job final {
    Job(ServiceGroups& groups, UpgradeMembers& members, UpgradeAttempt::Terms terms)
        : attempt(groups, members, terms) {}

    UpgradeAttempt attempt;
    absl::Status outcome;
    fiber::Event done;
    MonoTime ended;
  };

  absl::Status Finish(Fiber& fiber, UpgradeAttempt::Terms terms, MonoTime deadline);
  bool IsUpgrading() const;
  // 0: this member cannot read it.
  uint32_t StaleMainVersion(Fiber& fiber);
  [[noreturn]] void RunJobs(Fiber& fiber);

  ServiceGroups& groups_;
  UpgradeMembers members_{groups_, [this] { return IsUpgrading(); }};
  UpgradeRecovery recovery_{groups_};
  std::shared_ptr<Job> job_;  // until a caller has got its outcome
  fiber::WaitQueue job_wanted_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_COORDINATOR_H_
