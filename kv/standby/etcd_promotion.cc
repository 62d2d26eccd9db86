#include "kv/standby/etcd_promotion.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"
#include "kv/standby/standby_group.h"

namespace lockstep::kv {
namespace {

constexpr Duration kPromotionLookPause = Milliseconds(20);
constexpr Duration kFirstClaimPause = Seconds(1);
constexpr Duration kLiftPatience = Seconds(15);
constexpr char kUndecided[] =
    ". etcd may be fenced. Run this again, or with --cancel. Only if the standby is stopped for "
    "good, lift the fence with `etcdctl alarm disarm`";

absl::StatusOr<StandbyState> CallStandby(Fiber& fiber, client::Connection& standby,
                                         const char* method, const std::string& request,
                                         client::Connection::Retry retry) {
  const client::Connection::Answer answer =
      standby.Call(fiber, method, request, retry, fiber.now() + kEtcdCallTimeout);
  if (answer.ok()) return DecodeStandbyState(answer.last.response);
  return client::IsOutage(answer.last) ? absl::UnavailableError(answer.failures)
                                       : client::StatusOf(answer.last);
}

absl::StatusOr<StandbyState> ReadStandby(Fiber& fiber, client::Connection& standby) {
  return CallStandby(fiber, standby, edge::kGroupQuery, EncodeStandbyStateQuery(),
                     client::Connection::Retry::kUntilAnswer);
}

// A second copy of a request could start another switch much later.
absl::StatusOr<StandbyState> SendStep(Fiber& fiber, client::Connection& standby,
                                      const StandbyStep& step) {
  return CallStandby(fiber, standby, edge::kGroupPropose, EncodeStandbyStep(step),
                     client::Connection::Retry::kIfUnseen);
}

// Returns the state once the switch has ended, and its fence is lifted if it was cancelled.
absl::StatusOr<StandbyState> AwaitEndOfSwitch(Fiber& fiber, client::Connection& standby,
                                              MonoTime deadline) {
  for (;; fiber.SleepFor(kPromotionLookPause)) {
    absl::StatusOr<StandbyState> state = ReadStandby(fiber, standby);
    if (state.ok() && state->phase() != StandbyState::SWITCHING) {
      if (state->phase() == StandbyState::PROMOTED || state->fenced_ms() == 0) return state;
      deadline = std::min(deadline, fiber.now() + kLiftPatience);
    }
    // The switch may have brought other passwords, so a refusal can last.
    if (!state.ok() && !absl::IsUnavailable(state.status()))
      return absl::UnavailableError(absl::StrCat(state.status().message(), kUndecided));
    if (fiber.now() < deadline) continue;
    if (!state.ok())
      return absl::UnavailableError(absl::StrCat(state.status().message(), kUndecided));
    if (state->phase() == StandbyState::SWITCHING)
      return absl::UnavailableError(absl::StrCat("the switch is still running", kUndecided));
    return absl::UnavailableError(
        absl::StrCat("the switch is cancelled (", state->failure(),
                     "), but the standby has not lifted the fence yet. It keeps trying, and "
                     "`etcdctl alarm disarm` is safe now"));
  }
}

}  // namespace

absl::StatusOr<StandbyState> PromoteEtcdStandby(Fiber& fiber, client::Connection& standby,
                                                const std::string& source, bool is_forced,
                                                MonoTime deadline) {
  ASSIGN_OR_RETURN(StandbyState before, ReadStandby(fiber, standby));
  if (before.phase() == StandbyState::PROMOTED) return before;
  // A leader that has only just been elected has not asked etcd yet.
  if (is_forced) fiber.SleepFor(kFirstClaimPause);
  StandbyStep step;
  is_forced ? step.set_force(source) : step.set_request_switch(source);
  absl::Status asked = SendStep(fiber, standby, step).status();
  if (absl::IsUnavailable(asked))
    return absl::UnavailableError(absl::StrCat(asked.message(), kUndecided));
  if (asked.message() == std::string(kNoSpace.text)) {
    return absl::FailedPreconditionError(
        "the standby is short of disk space or quota: see `lockstep doctor`");
  }
  if (!asked.ok()) {
    if (before.problem().empty()) return asked;
    return absl::Status(asked.code(),
                        absl::StrCat(asked.message(), ". It reports: ", before.problem()));
  }
  ASSIGN_OR_RETURN(StandbyState after, AwaitEndOfSwitch(fiber, standby, deadline));
  if (after.phase() == StandbyState::PROMOTED) return after;
  return absl::AbortedError(
      absl::StrCat("the switch is cancelled, and has left no fence in etcd: ", after.failure()));
}

absl::Status CancelEtcdSwitch(Fiber& fiber, client::Connection& standby, MonoTime deadline) {
  StandbyStep step;
  step.mutable_cancel_switch();
  RETURN_IF_ERROR(SendStep(fiber, standby, step).status());
  ASSIGN_OR_RETURN(const StandbyState after, AwaitEndOfSwitch(fiber, standby, deadline));
  if (after.phase() != StandbyState::PROMOTED) return absl::OkStatus();
  return absl::FailedPreconditionError("another switch has promoted the standby meanwhile");
}

}  // namespace lockstep::kv
