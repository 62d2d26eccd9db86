#include "framework/node/machine_upgrade.h"

#include <utility>

#include "framework/node/group_client.h"

namespace lockstep::replica {
namespace {

constexpr Duration kMachineUpgradePollPause = Milliseconds(100);
constexpr Duration kMachineUpgradeRetryPause = Seconds(1);
constexpr Duration kMachineUpgradeTimeout = Seconds(5);

bool ExcludesOldPrograms(Fiber& fiber, GroupClient& first) {
  const auto ask = [](Fiber&, Replica& one) { return one.agreed_version(); };
  return first.Ask(fiber, fiber.now() + kMachineUpgradeTimeout, ask).value_or(0) >=
         wire::kStateReportsVersion;
}

// False until the version is raised, which needs every member.
bool TryMachineUpgrade(Fiber& fiber, GroupClient& group) {
  const MonoTime deadline = fiber.now() + kMachineUpgradeTimeout;
  const auto raise = [deadline](Fiber& serving, Replica& one) {
    const ReplicaStatus status = one.status();
    if (status.machine_version > machine::kFirstMachineVersion) return true;
    return status.role == raft::Role::kLeader && one.FinishUpgrade(serving, deadline).ok();
  };
  return group.Ask(fiber, deadline, raise).value_or(false);
}

}  // namespace

void AddFirstMachineUpgrade(NodeOptions& options) {
  options.initial_machine_version = machine::kFirstMachineVersion;
  options.upkeep = [first_id = options.group, other = std::move(options.upkeep)](
                       Fiber& fiber, GroupClient& group, runtime::Environment& environment) {
    const auto upgrade = [&](Fiber& one) {
      GroupClient first = group.Of(first_id);
      while (!ExcludesOldPrograms(one, first)) one.SleepFor(kMachineUpgradePollPause);
      while (!TryMachineUpgrade(one, group)) one.SleepFor(kMachineUpgradeRetryPause);
    };
    if (other) {
      fiber::Scope scope(fiber.scheduler());
      scope.Spawn("node.machine_upgrade", upgrade);
      other(fiber, group, environment);
    }
    upgrade(fiber);
  };
}

}  // namespace lockstep::replica
