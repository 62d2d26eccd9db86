#include "framework/service/record_upkeep.h"

#include <cstdint>

#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kUpkeepLookPause = Seconds(1);
constexpr Duration kUpkeepTimeout = Seconds(1);

// Returns whether the replica had nothing left to change.
using UpkeepStep = bool (*)(Fiber& fiber, LocalGroup& group, MonoTime deadline);

bool HasAgreedOn(Fiber& fiber, LocalGroup& group, uint32_t protocol, MonoTime deadline) {
  const auto status = group.client().Status(fiber, deadline);
  return status.ok() && status->agreed_version >= protocol;
}

bool DeleteIgnoredIn(Fiber& fiber, LocalGroup& group, MonoTime deadline) {
  const auto pending = group.QueryStale(fiber, kDeletionsQuery, "", deadline);
  if (!pending.ok() || pending->empty()) return pending.ok();
  // Before that version, a member may not know the command.
  if (HasAgreedOn(fiber, group, kCheckedValuesVersion, deadline))
    group.ProposeUpkeep(fiber, kStartCommand, "", deadline).IgnoreError();
  return false;
}

bool RecordDeclaredIn(Fiber& fiber, LocalGroup& group, MonoTime deadline) {
  // Until then, a command may still write a short entry.
  if (!HasAgreedOn(fiber, group, kFullEntriesVersion, deadline)) return false;
  const auto pending = group.QueryStale(fiber, kMissingEntriesQuery, "", deadline);
  if (!pending.ok() || pending->empty()) return pending.ok();
  group.ProposeUpkeep(fiber, kStartCommand, "", deadline).IgnoreError();
  return false;
}

// Returns the version of the slot map under which all local groups were done.
uint64_t RepeatUntilDone(Fiber& fiber, ServiceGroups& groups, UpkeepStep step) {
  for (;; fiber.SleepFor(kUpkeepLookPause)) {
    const uint64_t map_version = groups.map().version;
    bool is_done = groups.slots() == 0 || map_version > 0;
    for (uint32_t slot = 0; slot <= groups.slots(); ++slot) {
      if (groups.IsHere(slot) && !step(fiber, groups.local(slot), fiber.now() + kUpkeepTimeout))
        is_done = false;
    }
    if (is_done) return map_version;
  }
}

void AwaitMapAfter(Fiber& fiber, ServiceGroups& groups, uint64_t map_version) {
  while (groups.map().version == map_version) groups.map_changed().Wait(fiber);
}

}  // namespace

void DeleteIgnoredRecords(Fiber& fiber, ServiceGroups& groups) {
  for (;;) {
    const uint64_t map_version = RepeatUntilDone(fiber, groups, DeleteIgnoredIn);
    groups.environment().trace.Emit(runtime::TraceLevel::kInfo, "service.types_forgotten", {});
    AwaitMapAfter(fiber, groups, map_version);
  }
}

void RecordDeclaredTypes(Fiber& fiber, ServiceGroups& groups) {
  for (;;) {
    const uint64_t map_version = RepeatUntilDone(fiber, groups, RecordDeclaredIn);
    groups.environment().trace.Emit(runtime::TraceLevel::kInfo, "service.types_recorded", {});
    AwaitMapAfter(fiber, groups, map_version);
  }
}

}  // namespace lockstep::service
