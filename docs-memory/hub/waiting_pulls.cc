#include "docs-memory/hub/waiting_pulls.h"

#include "docs-memory/hub/hub_machine.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Changes that follow each other closely are told together.
constexpr Duration kWakePause = Milliseconds(10);
constexpr Duration kWakeTimeout = Seconds(5);

}  // namespace

WaitingPulls::Waiter::Waiter(WaitingPulls& pulls, std::string scope)
    : pulls_(pulls), entry_(pulls.waiters_.emplace(std::move(scope), &changed_)) {
  if (pulls.worker_.size() == 0)
    pulls.worker_.Spawn("hub.wake", [&pulls](Fiber& fiber) { pulls.Run(fiber); });
  pulls.has_waiters_.WakeOne();
}

void WaitingPulls::Run(Fiber& fiber) {
  for (;;) {
    while (waiters_.empty()) has_waiters_.Wait(fiber);
    const auto applied = group_.AwaitApplied(fiber, told_ + 1, fiber.now() + kWakeTimeout);
    fiber.SleepFor(kWakePause);
    if (absl::IsDeadlineExceeded(applied.status()) || WakeChanged(fiber).ok()) continue;
    for (const auto& [scope, changed] : waiters_) changed->Set();
  }
}

absl::Status WaitingPulls::WakeChanged(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + kWakeTimeout;
  ASSIGN_OR_RETURN(const uint64_t applied, group_.AwaitApplied(fiber, 0, deadline));
  const HubCall call{
      .what = "changed",
      .token_hash = "",
      .body = Document{{"after", static_cast<int64_t>(std::exchange(told_, applied))},
                       {"until", static_cast<int64_t>(applied)}}};
  ASSIGN_OR_RETURN(const std::string result, group_.QueryLocally(fiber, Encode(call), deadline));
  ASSIGN_OR_RETURN(const HubReply reply, DecodeReply(result));
  Fields fields(reply.body.view());
  if (!fields.Has("scopes")) return absl::NotFoundError("the changes are not known");
  fields.ForEach("scopes", [&](ValueRef scope) {
    const auto [first, end] = waiters_.equal_range(std::string(scope.string()));
    for (auto waiter = first; waiter != end; ++waiter) waiter->second->Set();
    return absl::OkStatus();
  });
  return fields.status();
}

}  // namespace lockstep::docs
