#include "framework/service/leader_duties.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/service/duty_failure.h"
#include "framework/service/leader_types.h"
#include "framework/service/service_format.h"
#include "framework/service/upgrade/patient_leader.h"

namespace lockstep::service {
namespace {

// Any client may be able to make a handler fail.
constexpr Duration kFailureLogPause = Milliseconds(100);
constexpr Duration kDutyTimeout = Seconds(10);
constexpr Duration kDutyRetryPause = Milliseconds(100);
constexpr Duration kFirstAgreementLookPause = Milliseconds(2);
constexpr Duration kAgreementLookPause = Seconds(1);
// Four slots for each node, with three replicas each.
constexpr int64_t kUsualSlotsPerMember = 12;
// Above this a member has no limit of its own, and none needs to be stored.
constexpr size_t kUnlimitedScanBytes = size_t{1} << 30;

[[noreturn]] void LogFailures(Fiber& fiber, machine::LeaderContext& leader, Notice& notice,
                              const char* event) {
  for (;; fiber.SleepFor(kFailureLogPause)) {
    const std::string failure = notice.Await(fiber);
    leader.environment().trace.Emit(runtime::TraceLevel::kError, event, {{"error", failure}});
  }
}

// Tries until the state can be read.
template <typename Read>
bool AskState(Fiber& fiber, machine::LeaderContext& leader, const Read& read) {
  for (;; fiber.SleepFor(kDutyRetryPause)) {
    const auto answer = CatchDutyFailure(fiber, leader, [&]() -> absl::StatusOr<bool> {
      ASSIGN_OR_RETURN(const auto view, leader.View());
      ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *view));
      return read(Rows(fiber, *view), version);
    });
    if (answer.ok()) return *answer;
  }
}

std::string ProposeOwn(Fiber& fiber, machine::LeaderContext& leader, std::string_view name,
                       std::string_view message) {
  for (;; fiber.SleepFor(kDutyRetryPause)) {
    auto result =
        leader.Propose(fiber, internal::EncodeRequest(name, message), fiber.now() + kDutyTimeout);
    if (result.ok()) return *std::move(result);
  }
}

[[noreturn]] void DriveBackfills(Fiber& fiber, machine::LeaderContext& leader,
                                 const RunContext& context, CommandRunner& commands) {
  const auto has_work = [&](const Rows& own, uint32_t version) {
    return !HasStarted(own, context, version) || HasRunningBackfill(own);
  };
  if (AskState(fiber, leader, has_work)) commands.backfills_due().Set();
  for (;;) {
    commands.backfills_due().Await(fiber);
    const MonoTime begun = fiber.now();
    const std::string result = ProposeOwn(fiber, leader, kBackfillCommand, "");
    if (result == kBackfillsDone) continue;
    commands.backfills_due().Set();
    // Leaves time to clients. A member's slots share a thread, and all migrate at once.
    const int64_t sharers =
        std::clamp<int64_t>(context.handlers.slots().count, 1, kUsualSlotsPerMember);
    fiber.SleepFor(std::min((fiber.now() - begun) * sharers, Seconds(sharers > 1 ? 2 : 1)));
  }
}

// Replicas must refuse the same scans, so the limit for commands is a row.
void StoreScanLimit(Fiber& fiber, machine::LeaderContext& leader, size_t bytes_max) {
  const uint64_t wanted = bytes_max >= kUnlimitedScanBytes ? 0 : bytes_max;
  const auto differs = [&](const Rows& own, uint32_t) {
    return own.GetNumber(kScanLimitKey) != wanted;
  };
  if (!AskState(fiber, leader, differs)) return;
  // That takes protocol version 8, before which older programs may be members.
  while (
      !AskState(fiber, leader, [](const Rows& own, uint32_t) { return own.History().has_begun(); }))
    fiber.SleepFor(kAgreementLookPause);
  if (AskState(fiber, leader, differs)) ProposeOwn(fiber, leader, kScanLimitCommand, Pack(wanted));
}

// UNAVAILABLE: the members may not know the command yet.
absl::StatusOr<LeaderTypesChange> ReadNextTypes(Fiber& fiber, machine::LeaderContext& leader,
                                                Handlers handlers) {
  ASSIGN_OR_RETURN(auto view, leader.View());
  replica::Agreement agreement;
  RETURN_IF_ERROR(agreement.Load(fiber, *view));
  if (agreement.version() < kLeaderTypesVersion)
    return absl::UnavailableError("the protocol version is too low");
  view.reset();
  // The previous leader's types may not have been applied here yet.
  RETURN_IF_ERROR(leader.CatchUp(fiber, fiber.now() + kDutyTimeout));
  ASSIGN_OR_RETURN(view, leader.View());
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *view));
  return NextLeaderTypes(Rows(fiber, *view, machine::Column::kSystem), handlers, version);
}

[[noreturn]] void RecordTypes(Fiber& fiber, machine::LeaderContext& leader, Handlers handlers,
                              CommandRunner& commands) {
  // A new group agrees on its protocol at once, and an upgraded one perhaps much later.
  for (Duration pause = kFirstAgreementLookPause;;) {
    const auto change =
        CatchDutyFailure(fiber, leader, [&] { return ReadNextTypes(fiber, leader, handlers); });
    if (!change.ok()) {
      fiber.SleepFor(std::exchange(pause, std::min(pause * 2, kAgreementLookPause)));
    } else if (change->types.empty()) {
      commands.version_raised().Await(fiber);
    } else {
      ProposeOwn(fiber, leader, kTypesCommand, Encoded(*change));
    }
  }
}

}  // namespace

bool HasStarted(const Rows& own, const RunContext& context, uint32_t version) {
  if (context.handlers.slots().count > 0 && !own.Get(kSlotCountKey)) return false;
  return context.handlers.FirstStart(version) == nullptr || own.Get(kStartedKey).has_value();
}

void RunLeaderDuties(Fiber& fiber, machine::LeaderContext& replica, const RunContext& context,
                     CommandRunner& commands) {
  PatientLeader leader(replica);
  commands.set_leading_term(leader.term());
  const Handlers handlers = context.handlers;
  const bool has_outbox = !handlers.all(Handlers::Kind::kOutbox).empty();
  fiber::Scope duties(fiber.scheduler());
  duties.Spawn("service.types", [&](Fiber& own) { RecordTypes(own, leader, handlers, commands); });
  if (has_outbox || !handlers.all(Handlers::Kind::kTimer).empty()) {
    duties.Spawn("service.timers", [&](Fiber& own) { RunTicker(own, leader); });
    duties.Spawn("service.failures", [&](Fiber& own) {
      LogFailures(own, leader, commands.timer_failure(), "timer.failed");
    });
  }
  if (has_outbox)
    duties.Spawn("service.outbox", [&](Fiber& own) {
      RunCourier(own, leader, handlers, context.slot, context.pools.get());
    });
  duties.Spawn("service.backfills",
               [&](Fiber& own) { DriveBackfills(own, leader, context, commands); });
  duties.Spawn("service.scan_limit",
               [&](Fiber& own) { StoreScanLimit(own, leader, context.scan_bytes_max); });
  LogFailures(fiber, leader, commands.handler_failure(), "handler.failed");
}

}  // namespace lockstep::service
