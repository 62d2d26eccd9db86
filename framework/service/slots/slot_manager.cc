#include "framework/service/slots/slot_manager.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/history_calls.h"
#include "framework/service/service_format.h"
#include "framework/service/shard_pools.h"
#include "framework/service/slots/slot_backup.h"
#include "framework/service/slots/slot_causes.h"
#include "framework/service/typed_machine.h"

namespace lockstep::service {
namespace {

constexpr Duration kMapLookPause = Milliseconds(50);
constexpr Duration kCreationPause = Milliseconds(200);
constexpr Duration kSlotPlannerPause = Milliseconds(500);
constexpr Duration kSlotGrace = Milliseconds(200);
constexpr Duration kFollowMainPause = Milliseconds(500);
constexpr Duration kSlotTimeout = Seconds(3);

absl::StatusOr<replica::Placement> NewestPlacement(Fiber& fiber, replica::GroupClient main,
                                                   uint32_t slot, MonoTime deadline) {
  ASSIGN_OR_RETURN(const std::string bytes,
                   main.Query(fiber, internal::EncodeRequest(kSlotMapQuery, ""),
                              replica::Consistency::kLinearizable, deadline));
  const auto map = Codec<SlotMap>::Decode(bytes);
  if (!map) return absl::DataLossError(kMalformedOwnData);
  if (map->version == 0) return absl::UnavailableError("the main group has no map of the slots");
  return map->Of(slot).ToPlace().placement;
}

}  // namespace

SlotManager::SlotManager(ServiceGroups& groups, Relay& relay, const Facts& facts)
    : groups_(groups),
      relay_(relay),
      set_(groups, facts.zone),
      backup_{.locate = [this] { return Locate(); },
              .check = [this](const std::map<GroupId, std::string>& descriptions,
                              int64_t) -> absl::Status {
                relay_.ResumeAll();
                const GroupId main = groups_.main().client().group();
                RETURN_IF_ERROR(CheckPinnedSlots(descriptions, main, groups_.slots()));
                return CheckPinnedVersions(descriptions, version_before_pins_);
              }},
      controller_(groups.environment(), set_,
                  {.zone = facts.zone,
                   .disk_reserve_bytes = facts.disk_reserve_bytes,
                   .pause = kSlotPlannerPause,
                   .grace = kSlotGrace,
                   .labels_version = kSlotLabelsVersion,
                   .spawn_hosting = std::bind_front(&SlotManager::SpawnHosting, this),
                   .backup = &backup_}) {}

void SlotManager::Configure(replica::NodeOptions& options, Handlers handlers,
                            size_t scan_bytes_max) {
  const GroupId main = options.group;
  // No older program has slots.
  options.assumed_protocol_version =
      std::max(options.assumed_protocol_version, kCheckedValuesVersion);
  const auto pools = std::make_shared<ShardPools>();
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
    return replica::HostedService{
        .machine = MakeTypedMachine(handlers, spec->slot, scan_bytes_max, pools),
        .quiesces = true,
        .newest_placement = newest,
        .initial_machine_version = spec->first_machine_version};
  };
  options.backup.finish_restore = [=](Fiber& fiber, replica::RestoredGroups& groups) {
    return RestoreSlots(fiber, groups, main, handlers.slots().count);
  };
  options.backup.has_causes = [main](Fiber& fiber, replica::RestoredGroups& groups, GroupId group,
                                     const replica::Envelope& envelope) {
    return HasCausesInSlots(fiber, groups, main, group, envelope);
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
  controller_.SpawnUpkeep(work);
  work.Spawn("slots.create", [this](Fiber& fiber) {
    while (set_.version() == 0) {
      set_.Create(fiber).IgnoreError();
      if (set_.version() == 0) set_.changed().Wait(fiber, fiber.now() + kCreationPause);
    }
    // A restored cluster has a map before its members have agreed on anything.
    while (!groups_.main().Start(fiber, fiber.now() + kSlotTimeout).ok())
      fiber.SleepFor(kCreationPause);
    fiber::Scope planning(fiber.scheduler());
    controller_.SpawnPlanning(planning);
    fiber::Event().Wait(fiber);
  });
}

void SlotManager::FollowMap(Fiber& fiber, replica::GroupHost& host) {
  for (uint64_t opened = 0;; fiber.SleepFor(kMapLookPause)) {
    groups_.ReadMap(fiber, /*is_linearizable=*/false, fiber.now() + kSlotTimeout).IgnoreError();
    if (opened == groups_.map().version) continue;
    opened = groups_.map().version;
    std::vector<replica::HostedGroup> own;
    for (uint32_t slot = 1; slot <= groups_.slots(); ++slot) {
      if (groups_.IsHere(slot)) own.push_back(groups_.map().HostedGroupOf(slot));
    }
    host.Open(own);
  }
}

absl::Status SlotManager::FollowMain(Fiber& fiber, uint32_t slot) {
  LocalGroup& group = groups_.local(slot);
  if (!groups_.IsHere(slot) || !group.LeaderStatus(fiber)) return absl::OkStatus();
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
  return absl::OkStatus();
}

void SlotManager::AddMethods(edge::GrpcRegistry& registry) {
  registry.AddUnary(replica::kPlaceMethod,
                    [this](Fiber& fiber, const edge::GrpcRequest& call, std::string* response) {
                      return replica::Respond(Operate(fiber, call), response);
                    });
}

absl::StatusOr<std::string> SlotManager::Operate(Fiber& fiber, const edge::GrpcRequest& call) {
  const auto request =
      Codec<placement::OperatorRequest>::Decode({call.message.data(), call.message.size()});
  if (!request || (request->move && request->label))
    return absl::InvalidArgumentError("the request is malformed");
  const MonoTime deadline = replica::QuorumDeadline(fiber, call);
  RETURN_IF_ERROR(AwaitCreated(fiber, deadline));
  if (!request->move && !request->label) return controller_.Explain(fiber, deadline);
  RETURN_IF_ERROR(request->move ? controller_.Move(fiber, *request->move, deadline)
                                : controller_.Label(fiber, *request->label, deadline));
  return "";
}

absl::Status SlotManager::AwaitCreated(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(groups_.ReadMap(fiber, /*is_linearizable=*/true, deadline));
  while (groups_.map().version == 0) {
    if (fiber.now() + kMapLookPause >= deadline)
      return absl::UnavailableError("the slots are being created");
    fiber.SleepFor(kMapLookPause);
    RETURN_IF_ERROR(groups_.ReadMap(fiber, /*is_linearizable=*/true, deadline));
  }
  return absl::OkStatus();
}

absl::StatusOr<int64_t> SlotManager::PrepareBackup(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(AwaitCreated(fiber, deadline));
  ASSIGN_OR_RETURN(const replica::ReplicaStatus main,
                   groups_.main().client().Status(fiber, deadline));
  version_before_pins_ = main.machine_version;
  relay_.PauseAll(fiber);
  return std::max<int64_t>(1, groups_.environment().clock.Wall().ns);
}

std::vector<replica::PlacedGroup> SlotManager::Locate() const {
  // The main group may have letters too.
  std::vector<replica::PlacedGroup> all = {{{groups_.main().client().group(), {}, ""}, {}}};
  for (uint32_t slot = 1; slot <= groups_.slots(); ++slot)
    all.push_back({groups_.map().HostedGroupOf(slot), groups_.map().Of(slot).ToPlace().Routes()});
  return all;
}

}  // namespace lockstep::service
