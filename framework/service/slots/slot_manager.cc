#include "framework/service/slots/slot_manager.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/safety/census.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_backup.h"
#include "framework/service/typed_machine.h"

namespace lockstep::service {
namespace {

constexpr Duration kMapLookPause = Milliseconds(50);
// Also without a change, because a replica that is reopened has forgotten its placement.
constexpr Duration kSteeringInterval = Seconds(1);
constexpr Duration kFollowMainPause = Milliseconds(500);
constexpr Duration kSlotTimeout = Seconds(3);
constexpr Duration kSlotUpgradeRetryPause = Seconds(5);
constexpr Duration kSlotLagReported = Seconds(30);

absl::StatusOr<replica::Placement> NewestPlacement(Fiber& fiber, replica::GroupClient main,
                                                   uint32_t slot, MonoTime deadline) {
  ASSIGN_OR_RETURN(const std::string bytes,
                   main.Query(fiber, internal::EncodeRequest(kSlotMapQuery, ""),
                              replica::Consistency::kLinearizable, deadline));
  const auto map = Decoded<SlotMap>(bytes);
  if (map.version == 0) return absl::UnavailableError("the main group has no map of the slots");
  return map.Of(slot).placement();
}

}  // namespace

SlotManager::SlotManager(ServiceGroups& groups, Relay& relay, SlotBalancer::Facts facts)
    : groups_(groups),
      relay_(relay),
      balancer_(groups, std::move(facts)),
      backup_{.locate = [this] { return Locate(); },
              .check =
                  [this](const std::map<GroupId, std::string>& descriptions, int64_t) {
                    relay_.ResumeAll();
                    return CheckPinnedSlots(descriptions, groups_.main().client().group(),
                                            groups_.slots());
                  }} {}

void SlotManager::Configure(replica::NodeOptions& options, Handlers handlers,
                            size_t scan_bytes_max) {
  const GroupId main = options.group;
  // No older program has slots.
  options.assumed_protocol_version =
      std::max(options.assumed_protocol_version, kCheckedValuesVersion);
  options.describe_hosted = [=](const replica::HostedGroup& group,
                                runtime::Environment&) -> absl::StatusOr<replica::HostedService> {
    const std::optional<SlotSpec> spec = SlotSpec::Of(group);
    if (!spec || spec->slot > handlers.slots().count) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the data has group ", group.group.value(), ", which is none of this program's ",
          handlers.slots().count, " slots: start the program that made it"));
    }
    const auto newest = [main, slot = spec->slot](Fiber& fiber, const replica::GroupClient& own,
                                                  MonoTime deadline) {
      return NewestPlacement(fiber, own.Of(main), slot, deadline);
    };
    return replica::HostedService{.machine = MakeTypedMachine(handlers, spec->slot, scan_bytes_max),
                                  .quiesces = true,
                                  .newest_placement = newest,
                                  .initial_machine_version = spec->first_machine_version};
  };
  options.backup.finish_restore = [=](Fiber& fiber, replica::RestoredGroups& groups) {
    return RestoreSlots(fiber, groups, main, handlers.slots().count);
  };
}

void SlotManager::SpawnHosting(fiber::Scope& work, replica::GroupHost& host) {
  work.Spawn("slots.map", [this, &host](Fiber& fiber) { FollowMap(fiber, host); });
  work.Spawn("slots.calls", [this](Fiber& fiber) { groups_.ServeOthers(fiber); });
  work.Spawn("slots.pins", [this](Fiber& fiber) {
    replica::ServePins(fiber, groups_.main().client(), DescribePinnedSlot);
  });
  work.Spawn("slots.upkeep", [this](Fiber& fiber) {
    for (;; fiber.SleepFor(kFollowMainPause)) {
      // The next round tries again.
      for (uint32_t slot = 1; slot <= groups_.slots(); ++slot)
        FollowMain(fiber, slot).IgnoreError();
    }
  });
  balancer_.Spawn(work);
}

void SlotManager::FollowMap(Fiber& fiber, replica::GroupHost& host) {
  uint64_t opened = 0;
  MonoTime changed_at;
  for (MonoTime steered_at;; fiber.SleepFor(kMapLookPause)) {
    groups_.ReadMap(fiber, /*is_linearizable=*/false, fiber.now() + kSlotTimeout).IgnoreError();
    if (groups_.map().version == 0) continue;
    if (std::exchange(opened, groups_.map().version) != opened) {
      std::vector<replica::HostedGroup> own;
      for (uint32_t slot = 1; slot <= groups_.slots(); ++slot) {
        if (groups_.IsHere(slot)) own.push_back(groups_.map().HostedGroupOf(slot));
      }
      host.Open(own);
      changed_at = fiber.now();
    }
    // A new replica takes a moment to open.
    if (fiber.now() - changed_at > kSteeringInterval &&
        fiber.now() - steered_at < kSteeringInterval)
      continue;
    steered_at = fiber.now();
    for (uint32_t slot = 1; slot <= groups_.slots(); ++slot) Steer(fiber, slot);
  }
}

void SlotManager::Steer(Fiber& fiber, uint32_t slot) {
  const SlotPlace& place = groups_.map().Of(slot);
  const NodeId self = groups_.environment().node;
  // A replica that is leaving would hand the leadership straight back.
  const bool is_preferred = place.leader == self && std::ranges::count(place.voters, self) > 0;
  const auto steer = [placement = place.placement(), is_preferred](Fiber&,
                                                                   replica::Replica& replica) {
    replica.SetPlacement(placement);
    replica.SetPreferred(is_preferred);
    return absl::OkStatus();
  };
  groups_.local(slot).client().Ask(fiber, fiber.now() + kSteeringInterval, steer).IgnoreError();
}

absl::Status SlotManager::FollowMain(Fiber& fiber, uint32_t slot) {
  LocalGroup& group = groups_.local(slot);
  const auto status = groups_.IsHere(slot) ? group.LeaderStatus(fiber) : std::nullopt;
  if (!status) {
    lagging_.erase(slot);
    return absl::OkStatus();
  }
  const MonoTime deadline = fiber.now() + kSlotTimeout;
  replica::GroupClient& main = groups_.main().client();
  RETURN_IF_ERROR(group.Start(fiber, deadline));
  ASSIGN_OR_RETURN(const machine::History history,
                   replica::HistoryOf(fiber, group.client(), deadline));
  if (history.holds_outbox) {
    ASSIGN_OR_RETURN(const machine::History of_main, replica::HistoryOf(fiber, main, deadline));
    if (of_main.is_restored() && !of_main.holds_outbox)
      RETURN_IF_ERROR(replica::ReleaseOutbox(fiber, group.client(), deadline));
  }

  ASSIGN_OR_RETURN(const replica::ReplicaStatus agreed, main.Status(fiber, deadline));
  if (status->machine_version >= agreed.machine_version) {
    lagging_.erase(slot);
    return absl::OkStatus();
  }
  Lag& lag = lagging_.try_emplace(slot, Lag{fiber.now(), fiber.now()}).first->second;
  if (fiber.now() < lag.next_attempt) return absl::OkStatus();
  lag.next_attempt = fiber.now() + kSlotUpgradeRetryPause;
  // The main group has found that every member has this version.
  return group.client().Ask(
      fiber, deadline,
      [version = agreed.machine_version, deadline](Fiber& own, replica::Replica& replica) {
        return replica.ProposeAgreement(own, replica::EncodeMachineVersion(version), deadline);
      });
}

absl::Status SlotManager::ListGroups(Fiber& fiber, MonoTime deadline,
                                     std::vector<replica::GroupPlan>& plans) {
  RETURN_IF_ERROR(groups_.ReadMap(fiber, /*is_linearizable=*/true, deadline));
  ASSIGN_OR_RETURN(const auto list, groups_.main().client().Members(fiber, deadline));
  const auto hosts =
      static_cast<size_t>(std::ranges::count_if(list->members, &replica::Member::has_started));
  const size_t copies = std::min<size_t>(groups_.handlers().slots().replicas, hosts);
  for (uint32_t slot = 1; slot <= groups_.map().slots.size(); ++slot) {
    const SlotPlace& place = groups_.map().Of(slot);
    plans.push_back({GroupOfSlot(slot), GroupName(slot), place.voters, place.serving, copies});
  }
  return absl::OkStatus();
}

absl::StatusOr<int64_t> SlotManager::PrepareBackup(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(groups_.ReadMap(fiber, /*is_linearizable=*/true, deadline));
  while (groups_.map().version == 0) {
    if (fiber.now() + kMapLookPause >= deadline)
      return absl::UnavailableError("the slots are being created");
    fiber.SleepFor(kMapLookPause);
    RETURN_IF_ERROR(groups_.ReadMap(fiber, /*is_linearizable=*/true, deadline));
  }
  relay_.PauseAll(fiber);
  return std::max<int64_t>(1, groups_.environment().clock.Wall().ns);
}

std::vector<replica::PlacedGroup> SlotManager::Locate() const {
  // The main group may have letters too.
  std::vector<replica::PlacedGroup> all = {{{groups_.main().client().group(), {}, ""}, {}}};
  for (uint32_t slot = 1; slot <= groups_.slots(); ++slot)
    all.push_back({groups_.map().HostedGroupOf(slot), groups_.map().Of(slot).Routes()});
  return all;
}

void SlotManager::Examine(MonoTime now, std::vector<Condition>& found) const {
  balancer_.Examine(found);
  for (const auto& [slot, lag] : lagging_) {
    if (now - lag.since < kSlotLagReported) continue;
    found.push_back(
        {Condition::Severity::kWarning,
         "slot_version",
         GroupName(slot) + " has not reached the version of the main group",
         {{"It waits for an earlier migration, or its own fails; this member logs that as "
           "handler.failed. Correct the rows or the program.",
           "lockstep service migrations"}}});
  }
}

}  // namespace lockstep::service
