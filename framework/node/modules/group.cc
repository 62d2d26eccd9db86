#include "lockstep/group.h"

#include <string_view>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/machine/changing_program.h"
#include "framework/node/group_client.h"
#include "framework/node/modules/group_modules.h"
#include "framework/replica/time_jumps.h"

namespace lockstep {
namespace {

static_assert(Group::kTimeStepMax == replica::kTimeStepMax);

constexpr Duration kMachineUpgradePollPause = Milliseconds(100);
constexpr Duration kMachineUpgradeRetryPause = Seconds(1);
constexpr Duration kMachineUpgradeTimeout = Seconds(5);

// The same bytes as service::kPausedPrefix, which is in a higher layer.
constexpr std::string_view kPausedCommandPrefix = "\xffwait\xff\xff";

bool RunsTypedService(Fiber& fiber, replica::GroupClient& group) {
  const auto ask = [](Fiber&, replica::Replica& one) {
    return dynamic_cast<machine::ChangingProgram*>(&one.machine()) != nullptr;
  };
  return group.Ask(fiber, fiber.now() + kMachineUpgradeTimeout, ask).value_or(true);
}

bool ExcludesOldPrograms(Fiber& fiber, replica::GroupClient& first) {
  const auto ask = [](Fiber&, replica::Replica& one) { return one.agreed_version(); };
  return first.Ask(fiber, fiber.now() + kMachineUpgradeTimeout, ask).value_or(0) >=
         wire::kStateReportsVersion;
}

bool TryMachineUpgrade(Fiber& fiber, replica::GroupClient& group) {
  const MonoTime deadline = fiber.now() + kMachineUpgradeTimeout;
  const auto raise = [deadline](Fiber& serving, replica::Replica& one) {
    const replica::ReplicaStatus status = one.status();
    if (status.machine_version > machine::kFirstMachineVersion) return true;
    return status.role == raft::Role::kLeader && one.FinishUpgrade(serving, deadline).ok();
  };
  return group.Ask(fiber, deadline, raise).value_or(false);
}

}  // namespace

Group Group::Of(GroupId other) const {
  Group group = *this;
  group.client_ = std::make_shared<replica::GroupClient>(client_->Of(other));
  return group;
}

absl::StatusOr<std::string> Group::Propose(Fiber& fiber, std::string command,
                                           MonoTime deadline) const {
  ASSIGN_OR_RETURN(std::string result, client_->Propose(fiber, std::move(command), deadline));
  // A plain state machine may return any bytes.
  if (!result.starts_with(kPausedCommandPrefix) || !RunsTypedService(fiber, *client_))
    return result;
  return absl::UnavailableError(
      "commands pause while the service is upgraded; nothing was written, so try again");
}

absl::StatusOr<std::string> Group::Query(Fiber& fiber, std::string request,
                                         MonoTime deadline) const {
  return client_->Query(fiber, std::move(request), replica::Consistency::kLinearizable, deadline);
}

absl::StatusOr<std::string> Group::QueryLocally(Fiber& fiber, std::string request,
                                                MonoTime deadline) const {
  return client_->Query(fiber, std::move(request), replica::Consistency::kSerializable, deadline);
}

absl::Status Group::CatchUp(Fiber& fiber, MonoTime deadline) const {
  return client_->CatchUp(fiber, deadline);
}

absl::StatusOr<uint64_t> Group::AwaitApplied(Fiber& fiber, uint64_t at_least,
                                             MonoTime deadline) const {
  ASSIGN_OR_RETURN(const raft::Index index,
                   client_->AwaitApplied(fiber, raft::Index(at_least), deadline));
  return index.value();
}

bool Group::AwaitLeader(Fiber& fiber, MonoTime deadline) const {
  return client_->AwaitLeader(fiber, deadline);
}

absl::StatusOr<Group::State> Group::GetState(Fiber& fiber, MonoTime deadline) const {
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, client_->Status(fiber, deadline));
  return State{.leader = status.leader,
               .applied_index = status.applied.value(),
               .protocol_version = status.agreed_version,
               .is_disk_full = status.no_space,
               .awaits_state = status.awaits_state,
               .has_diverged = status.divergence && !status.divergence->is_serving};
}

absl::StatusOr<Group::Time> Group::GetTime(Fiber& fiber, MonoTime deadline) const {
  return client_->Ask(fiber, deadline, [](Fiber&, replica::Replica& one) {
    const replica::GroupTime read = one.ReadTime();
    return Time{read.clock, read.settled};
  });
}

absl::StatusOr<uint64_t> Group::StoreBytes(Fiber& fiber, MonoTime deadline) const {
  return client_->StoreBytes(fiber, deadline);
}

absl::Status Group::AgreeOnProtocol(Fiber& fiber, uint32_t version, MonoTime deadline) const {
  return client_->EnsureAgreed(fiber, version, deadline);
}

void Group::RaiseFirstVersion(Fiber& fiber) const {
  replica::GroupClient& first = replica::GroupModules::OfNode(*client_).client();
  while (!ExcludesOldPrograms(fiber, first)) fiber.SleepFor(kMachineUpgradePollPause);
  while (!TryMachineUpgrade(fiber, *client_)) fiber.SleepFor(kMachineUpgradeRetryPause);
}

}  // namespace lockstep
