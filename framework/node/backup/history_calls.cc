#include "framework/node/backup/history_calls.h"

#include <string>

#include "framework/base/status_macros.h"
#include "framework/members/history_keeper.h"

namespace lockstep::replica {

absl::StatusOr<machine::History> HistoryOf(Fiber& fiber, GroupClient& group, MonoTime deadline) {
  return group.Ask(fiber, deadline,
                   [](Fiber& own, Replica& replica) -> absl::StatusOr<machine::History> {
                     RETURN_IF_ERROR(replica.CheckReadable());
                     return machine::ReadHistory(own, *replica.Snapshot());
                   });
}

absl::Status ReleaseOutbox(Fiber& fiber, GroupClient& group, MonoTime deadline) {
  RETURN_IF_ERROR(group.CatchUp(fiber, deadline));
  ASSIGN_OR_RETURN(const machine::History history, HistoryOf(fiber, group, deadline));
  if (!history.holds_outbox) return absl::OkStatus();
  RETURN_IF_ERROR(group.EnsureAgreed(fiber, kHistoriesVersion, deadline));
  return group.Ask(fiber, deadline, [deadline](Fiber& own, Replica& replica) {
    return replica.ProposeAgreement(own, std::string(kReleaseOutboxCommand), deadline);
  });
}

void BeginRestoredHistory(Fiber& fiber, GroupClient& group) {
  constexpr Duration kAttempt = Seconds(5);
  for (;; fiber.SleepFor(Milliseconds(50))) {
    const auto history = HistoryOf(fiber, group, fiber.now() + kAttempt);
    if (!history.ok()) continue;
    if (!history->is_restored() ||
        group.EnsureAgreed(fiber, kHistoriesVersion, fiber.now() + kAttempt).ok())
      return;
  }
}

}  // namespace lockstep::replica
