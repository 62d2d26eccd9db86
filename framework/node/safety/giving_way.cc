#include "framework/node/safety/giving_way.h"

#include <algorithm>

#include "framework/node/group_client.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/timeouts.h"
#include "framework/replica/mirror.h"

namespace lockstep::replica {
namespace {

// The text identifies the error, because NodeCalls carries only a code and a text between nodes.
constexpr char kGivingWayText[] =
    "this node gives way to a second cluster that claims the same members: use another member, "
    "and run lockstep doctor";

}  // namespace

absl::Status GivingWayError() { return absl::UnavailableError(kGivingWayText); }

absl::Status GivingWayError(const PublicId& id) {
  return id.is_standby() ? StandbyError() : GivingWayError();
}

bool IsGivingWay(const absl::Status& status) {
  return status.message() == kGivingWayText || (!status.ok() && status == StandbyError());
}

absl::Status CheckServesClients(Fiber& fiber, const PublicId& id, MonoTime deadline) {
  constexpr Duration kFenceCheckPause = Milliseconds(5);
  // A fence waits for the running writes, so they must end as soon as it is set.
  while (id.awaits_fence_check() && !id.gives_way()) {
    if (fiber.now() >= deadline) {
      return absl::DeadlineExceededError(
          "since its start, this member has not caught up with a leader, or its backup target has "
          "not answered");
    }
    fiber.SleepUntil(std::min(deadline, fiber.now() + kFenceCheckPause));
  }
  return id.gives_way() ? GivingWayError(id) : absl::OkStatus();
}

bool IsOnStandby(const GroupClient& group) {
  return GroupModules::DirectoryOf(group).public_id().is_standby();
}

bool GivesWay(Fiber& fiber, GroupClient& group) {
  if (!group.is_on_shard())
    return IsGivingWay(group.Status(fiber, fiber.now() + kLocalTimeout).status());
  if (IsOnStandby(group)) return true;
  const RivalWatch* const rivals = group.local().rivals;
  return rivals != nullptr && rivals->finding().yields;
}

absl::Status CatchUpWithOwnSide(Fiber& fiber, GroupClient& group, MonoTime deadline) {
  absl::Status status = group.CatchUp(fiber, deadline);
  if (!IsGivingWay(status)) return status;
  return group.Ask(fiber, deadline, [deadline](Fiber& serving, Replica& replica) {
    return replica.CatchUp(serving, deadline);
  });
}

}  // namespace lockstep::replica
