#include "framework/service/upgrade/upgrade_recovery.h"

#include <optional>
#include <string>

#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/node/timeouts.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kUpgradeLookPause = Milliseconds(500);
constexpr Duration kUpgradeRecoveryTimeout = Seconds(3);
// Each try of a migration that fails is a log entry.
constexpr Duration kLaggingSlotRetryPause = Seconds(5);
constexpr Duration kUnsettledReportAge = Seconds(30);

}  // namespace

absl::StatusOr<UpgradeState> AskUpgradeState(Fiber& fiber, GroupLink& group, MonoTime deadline) {
  ASSIGN_OR_RETURN(const std::string result, group.Query(fiber, kUpgradeQuery, "", deadline));
  return Request<UpgradeState>::Decode(result);
}

absl::StatusOr<UpgradePause> ProposeUpgradeStep(Fiber& fiber, GroupLink& group,
                                                const UpgradeStep& step, MonoTime deadline) {
  ASSIGN_OR_RETURN(const std::string result,
                   group.ProposeUpkeep(fiber, kUpgradeCommand, Encoded(step), deadline));
  return Request<UpgradePause>::Decode(result);
}

absl::Status ConcludeUpgrade(Fiber& fiber, ServiceGroups& groups, uint32_t slot,
                             MonoTime deadline) {
  GroupLink& group = groups.link(slot);
  ASSIGN_OR_RETURN(const UpgradeState own, AskUpgradeState(fiber, group, deadline));
  uint32_t version = own.pause.decided_version;
  bool is_over = version > 0;
  if (slot > 0) {
    // The main group was paused first, so this later read shows that attempt unless it has ended.
    ASSIGN_OR_RETURN(const UpgradeState main, AskUpgradeState(fiber, groups.main(), deadline));
    version = main.version;
    is_over = own.pause.is_on() && own.pause.attempt != main.pause.attempt;
  }
  if (own.version < version) {
    const GroupCall raise{.verb = GroupCall::Verb::kRaiseVersion, .index = version};
    absl::Status raised = group.Run(fiber, raise, deadline).status();
    // An operator has skipped it after a crash. The group then goes on at its old version.
    const bool is_skipped = is_over && absl::IsInternal(raised);
    if (!raised.ok() && !is_skipped) return raised;
  }
  // Also if a migration that is not deterministic has failed after its trial.
  if (!is_over) return absl::OkStatus();
  return ProposeUpgradeStep(fiber, group, {UpgradeStep::Verb::kEnd, own.pause.attempt}, deadline)
      .status();
}

void UpgradeRecovery::Run(Fiber& fiber) {
  for (;; fiber.SleepFor(kUpgradeLookPause)) {
    UpgradeState main;
    std::vector<uint32_t> due;
    for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
      if (Look(fiber, slot, main)) due.push_back(slot);
    }
    fiber::RunInParallel(fiber, "service.call", due.size(), [&](Fiber& own, size_t i) {
      // The next round tries again.
      Recover(own, due[i], main.pause).IgnoreError();
    });
  }
}

bool UpgradeRecovery::Look(Fiber& fiber, uint32_t slot, UpgradeState& main) {
  LocalGroup& group = groups_.local(slot);
  const bool leads = groups_.IsHere(slot) && group.LeaderStatus(fiber);
  // Every member times the main group's pause, so an election does not prolong it.
  const std::optional<UpgradeState> state =
      leads || slot == 0 ? group.StaleUpgradeState(fiber) : std::nullopt;
  if (slot == 0 && state) main = *state;
  if (!state || (!state->pause.is_on() && state->version >= main.version)) {
    unsettled_.erase(slot);
    return false;
  }
  const Unsettled fresh{state->pause.attempt, fiber.now(), fiber.now()};
  Unsettled& known = unsettled_.try_emplace(slot, fresh).first->second;
  if (known.attempt != fresh.attempt) known = fresh;
  if (!leads || fiber.now() < known.next_try) return false;
  if (!state->pause.is_on()) known.next_try = fiber.now() + kLaggingSlotRetryPause;
  return true;
}

absl::Status UpgradeRecovery::Recover(Fiber& fiber, uint32_t slot, const UpgradePause& main) {
  const MonoTime deadline = fiber.now() + kUpgradeRecoveryTimeout;
  if (slot > 0 || main.decided_version > 0) return ConcludeUpgrade(fiber, groups_, slot, deadline);
  CHECK(main.is_on()) << "only a pause makes the main group unsettled";
  if (fiber.now() - unsettled_.at(0).since < Duration(main.limit_ns)) return absl::OkStatus();
  marks::Reach({"service.upgrade_timed_out"});
  groups_.environment().trace.Emit(
      runtime::TraceLevel::kWarning, "upgrade.timed_out",
      {{"advice", "commands go on at the old version; run lockstep upgrade finish again"}});
  return ProposeUpgradeStep(fiber, groups_.main(), {UpgradeStep::Verb::kAbort, main.attempt},
                            deadline)
      .status();
}

void UpgradeRecovery::Examine(MonoTime now, std::vector<Condition>& found) const {
  for (const auto& [slot, one] : unsettled_) {
    if (now - one.since < kUnsettledReportAge) continue;
    if (one.attempt != 0) {
      found.push_back({Condition::Severity::kWarning,
                       "upgrade_pause",
                       "an upgrade holds up the commands of " + GroupName(slot),
                       {{"The pause ends with the migration. It needs a quorum of that group and "
                         "of the main group, so repair what else is reported."}}});
      continue;
    }
    found.push_back({Condition::Severity::kWarning,
                     "slot_version",
                     GroupName(slot) + " has not reached the version of the main group",
                     {{"It waits for an earlier migration, or its own fails. See which, and "
                       "correct the rows or the program. For a corrected program, stop all members "
                       "with SIGTERM before you start any: the slot keeps trying its migration, so "
                       "a member that is restarted alone exits with `replay refused`.",
                       "lockstep upgrade finish"}}});
  }
}

}  // namespace lockstep::service
