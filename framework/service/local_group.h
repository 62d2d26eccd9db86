// LocalGroup: this node's replica of one group of a typed service.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_LOCAL_GROUP_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_LOCAL_GROUP_H_

#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/service/group_link.h"
#include "framework/service/group_quota.h"
#include "framework/service/upgrade/upgrade_pause.h"

namespace lockstep::service {

class LocalGroup final : public GroupLink {
 public:
  // Borrows the quota.
  LocalGroup(Group group, GroupQuota& quota, Handlers handlers)
      : group_(std::move(group)),
        quota_(quota),
        handlers_(handlers),
        is_started_(handlers.slots().count == 0 && handlers.FirstStart() == nullptr) {}

  absl::StatusOr<std::string> Run(Fiber& fiber, GroupCall call, MonoTime deadline) override;
  // Has the group apply its first command, unless it has. Suspends.
  absl::Status Start(Fiber& fiber, MonoTime deadline);
  // Nothing unless the replica is up and leads. Suspends.
  std::optional<replica::ReplicaStatus> LeaderStatus(Fiber& fiber);
  // Nothing unless the replica can be read. Suspends.
  std::optional<UpgradeState> StaleUpgradeState(Fiber& fiber);
  // Until then, Run proposes only the steps of an upgrade. Other commands wait.
  void HoldWrites(MonoTime until) { held_until_ = until; }
  // Suspends until the commands from before HoldWrites have ended. Returns whether they have.
  bool AwaitHeld(Fiber& fiber, MonoTime deadline) const;

  replica::GroupClient& client() { return group_.client(); }
  GroupQuota& quota() { return quota_; }

 private:
  absl::StatusOr<std::string> Read(Fiber& fiber, GroupCall call, MonoTime deadline);
  // Waits out the pause of an upgrade.
  absl::StatusOr<std::string> Write(Fiber& fiber, const GroupCall& call, MonoTime deadline);
  absl::StatusOr<std::string> WriteOnce(Fiber& fiber, const GroupCall& call, MonoTime deadline);
  absl::Status RaiseVersion(Fiber& fiber, uint32_t version, MonoTime deadline);
  absl::Status SetFirstVersion(Fiber& fiber, MonoTime deadline);

  const Group group_;
  GroupQuota& quota_;
  const Handlers handlers_;
  bool is_started_;
  bool is_version_set_ = false;
  MonoTime held_until_;
  size_t open_writes_ = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_LOCAL_GROUP_H_
