// UpgradeMembers: what the coordinator of an upgrade asks of each member.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_MEMBERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_MEMBERS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "framework/fiber/sync.h"
#include "framework/service/service_groups.h"

namespace lockstep::service {

// Whether a member has refused because a trial has just crashed it.
bool IsCrashedTrial(const absl::Status& status);

// For the fibers of shard 0. Borrows the groups. All methods suspend.
class UpgradeMembers final {
 public:
  // `is_upgrading`: whether this member's own attempt has begun, and its outcome is not delivered.
  UpgradeMembers(ServiceGroups& groups, std::function<bool()> is_upgrading)
      : groups_(groups), is_upgrading_(std::move(is_upgrading)) {}

  // Answers the other members until it is unwound.
  void Serve(Fiber& fiber);
  // FAILED_PRECONDITION: a member is down, lacks the protocol, has another version than this
  // program, another build or conflicting types, or has just been crashed by a trial.
  absl::Status Check(Fiber& fiber, uint32_t protocol) { return AskAll(fiber, {protocol}); }
  // The same, and each member then proposes no command of a client or an inbox for that long. It
  // leaves no trace in the log, and a member that restarts forgets it. Zero ends it, and so does
  // the end of this member's attempt or process. FAILED_PRECONDITION also if an earlier command is
  // still open.
  absl::Status HoldWrites(Fiber& fiber, uint32_t protocol, Duration time) {
    return AskAll(fiber, {protocol, time});
  }
  // FAILED_PRECONDITION also if a member's hold has ended, so that it may have taken writes.
  absl::Status CheckHolds(Fiber& fiber) { return AskAll(fiber, {.confirms_hold = true}); }
  // UNAVAILABLE, with kUpgradeIsRunning: another member is upgrading the cluster.
  // FAILED_PRECONDITION: one does not answer. It may be down, or in a trial that does not suspend.
  absl::Status CheckNoOtherAttempt(Fiber& fiber) {
    return AskAll(fiber, {.asks_for_attempt = true});
  }
  // Whether this member or a connected one cannot speak kUpgradePauseVersion.
  bool HasOlderProtocol(Fiber& fiber);

 private:
  struct Question final {
    uint32_t protocol = 0;  // that the members must speak
    std::optional<Duration> hold{};
    bool asks_for_attempt = false;
    bool confirms_hold = false;
  };

  void SetHold(MonoTime until);
  [[noreturn]] void EndOrphanedHolds(Fiber& fiber);
  absl::Status CheckOwnTrials(Fiber& fiber, MonoTime deadline);
  absl::Status AskAll(Fiber& fiber, const Question& question);
  absl::Status Ask(Fiber& fiber, NodeId node, const Question& question, MonoTime deadline);

  ServiceGroups& groups_;
  const std::function<bool()> is_upgrading_;
  // Of this member's writes.
  MonoTime held_until_;
  NodeId holder_;
  fiber::WaitQueue hold_begun_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_MEMBERS_H_
