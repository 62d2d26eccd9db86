#include "framework/service/ignored_records.h"

#include <cstdint>

#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kIgnoredLookPause = Seconds(1);
constexpr Duration kIgnoredTimeout = Seconds(1);

// Returns whether the replica had nothing left to delete.
bool DeleteIgnoredIn(Fiber& fiber, LocalGroup& group) {
  const MonoTime deadline = fiber.now() + kIgnoredTimeout;
  const auto pending = group.QueryStale(fiber, kDeletionsQuery, "", deadline);
  if (!pending.ok() || pending->empty()) return pending.ok();
  // Before that version, a member may not know the command.
  const auto status = group.client().Status(fiber, deadline);
  if (status.ok() && status->agreed_version >= kCheckedValuesVersion)
    group.ProposeUpkeep(fiber, kStartCommand, "", deadline).IgnoreError();
  return false;
}

}  // namespace

void DeleteIgnoredRecords(Fiber& fiber, ServiceGroups& groups) {
  for (;;) {
    const uint64_t map_version = groups.map().version;
    bool is_done = groups.slots() == 0 || map_version > 0;
    for (uint32_t slot = 0; slot <= groups.slots(); ++slot) {
      if (groups.IsHere(slot) && !DeleteIgnoredIn(fiber, groups.local(slot))) is_done = false;
    }
    if (!is_done) {
      fiber.SleepFor(kIgnoredLookPause);
      continue;
    }
    groups.environment().trace.Emit(runtime::TraceLevel::kInfo, "service.types_forgotten", {});
    while (groups.map().version == map_version) groups.map_changed().Wait(fiber);
  }
}

}  // namespace lockstep::service
