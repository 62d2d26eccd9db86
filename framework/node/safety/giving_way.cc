#include "framework/node/safety/giving_way.h"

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

bool GivesWay(Fiber& fiber, GroupClient& group) {
  if (!group.is_on_shard())
    return IsGivingWay(group.Status(fiber, fiber.now() + kLocalTimeout).status());
  if (GroupModules::DirectoryOf(group).public_id().is_standby()) return true;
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
