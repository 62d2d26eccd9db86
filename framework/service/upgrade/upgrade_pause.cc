#include "framework/service/upgrade/upgrade_pause.h"

#include <optional>

#include "framework/base/check.h"
#include "framework/calls/call_format.h"
#include "framework/service/service_format.h"

namespace lockstep::service {

static_assert(kPausedPrefix.starts_with(kWaitingPrefix) && kEventBucketCount < UINT16_MAX);

UpgradePause UpgradePause::Read(const Rows& own) {
  return own.GetAs<UpgradePause>(kUpgradePauseKey);
}

UpgradePause ApplyUpgradeStep(Rows& own, const UpgradeStep& step,
                              const machine::ApplyContext& entry) {
  using enum UpgradeStep::Verb;
  UpgradePause pause = UpgradePause::Read(own);
  const bool was_decided = pause.is_on() && pause.decided_version > 0;
  const bool is_own = pause.is_on() && pause.attempt == step.attempt;
  const bool is_open = is_own && pause.decided_version == 0;
  if (step.verb == kPause && !pause.is_on() && entry.protocol_version() >= kUpgradePauseVersion) {
    pause = {step.attempt, entry.index(), entry.time().ns, step.limit_ns};
  } else if (step.verb == kDecide && is_open) {
    pause.decided_version = step.version;
  } else if ((step.verb == kAbort && is_open) || (step.verb == kEnd && is_own)) {
    pause = {};
  } else {
    return pause;
  }
  CHECK(!was_decided || step.verb == kEnd) << "the decision on an upgrade is changed";
  own.Set(kUpgradePauseKey, pause.is_on() ? std::optional(Encoded(pause)) : std::nullopt);
  return pause;
}

std::string PausedResult() {
  return EncodeWait({.bucket = UINT16_MAX}) + EncodeResult(PausedError());
}

absl::Status PausedError() {
  return absl::UnavailableError(
      "commands pause while the service is upgraded; nothing was written, so try again");
}

}  // namespace lockstep::service
