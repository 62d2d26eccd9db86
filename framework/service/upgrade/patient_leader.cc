#include "framework/service/upgrade/patient_leader.h"

#include "absl/status/statusor.h"
#include "framework/base/status_macros.h"
#include "framework/service/upgrade/upgrade_pause.h"

namespace lockstep::service {

absl::StatusOr<std::string> PatientLeader::Propose(Fiber& fiber, std::string command,
                                                   MonoTime deadline) {
  constexpr Duration kPostponedAnswerPause = Seconds(1);
  for (;;) {
    ASSIGN_OR_RETURN(std::string result, leader_.Propose(fiber, command, deadline));
    if (result == kAnswerMustWait) {
      fiber.SleepFor(kPostponedAnswerPause);
      return absl::UnavailableError("an answer handler waits for an index");
    }
    if (!IsPausedResult(result)) return result;
    RETURN_IF_ERROR(
        CatchStoreFailure([&]() -> absl::Status { return AwaitEndOfPause(fiber, deadline); }));
  }
}

absl::Status PatientLeader::AwaitEndOfPause(Fiber& fiber, MonoTime deadline) {
  for (;;) {
    const uint64_t seen_index = leader_.applied_index();
    ASSIGN_OR_RETURN(auto view, leader_.View());
    if (!UpgradePause::Read(Rows(fiber, *view)).is_on()) return absl::OkStatus();
    view.reset();
    if (!leader_.AwaitApplied(fiber, seen_index + 1, deadline)) return PausedError();
  }
}

}  // namespace lockstep::service
