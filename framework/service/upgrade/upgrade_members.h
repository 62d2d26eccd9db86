// UpgradeMembers: what the coordinator of an upgrade asks of each member.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_MEMBERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_MEMBERS_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// Whether a member has refused because a trial has just crashed it.
bool IsCrashedTrial(const absl::Status& status);

// For the fibers of shard 0. Borrows the groups. All methods suspend.
class UpgradeMembers final {
 public:
  explicit UpgradeMembers(ServiceGroups& groups) : groups_(groups) {}

  // Answers the other members until it is unwound.
  void Serve(Fiber& fiber);
  // FAILED_PRECONDITION: a member is down, lacks the protocol, has another version than this
  // program, another build or conflicting types, or has just been crashed by a trial.
  absl::Status Check(Fiber& fiber) { return AskAll(fiber, std::nullopt); }
  // The same, and each member then proposes no command of a client or an inbox for that long. It
  // leaves no trace in the log, and a member that restarts forgets it. Zero ends it.
  // FAILED_PRECONDITION also if an earlier command is still open.
  absl::Status HoldWrites(Fiber& fiber, Duration time) { return AskAll(fiber, time); }

 private:
  absl::Status CheckOwnTrials(Fiber& fiber, MonoTime deadline);
  absl::Status AskAll(Fiber& fiber, std::optional<Duration> hold);
  absl::Status Ask(Fiber& fiber, NodeId node, std::optional<Duration> hold, MonoTime deadline);

  ServiceGroups& groups_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_MEMBERS_H_
