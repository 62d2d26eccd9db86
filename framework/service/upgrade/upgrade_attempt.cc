#include "framework/service/upgrade/upgrade_attempt.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/fiber/parallel.h"
#include "framework/service/leader_types.h"
#include "framework/service/service_format.h"
#include "framework/service/upgrade/upgrade_recovery.h"

namespace lockstep::service {
namespace {

// The longest call between nodes.
constexpr Duration kRehearsalTimeout = Seconds(600);
constexpr int kRehearsalsPerTimeout = 3;
constexpr Duration kUpgradeRetryPause = Milliseconds(50);
constexpr Duration kMigrationLookPause = Milliseconds(500);
constexpr int kSettlingTries = 3;
// For a member that has stopped answering during a trial.
constexpr Duration kTrialReturnTimeout = Seconds(60);

}  // namespace

absl::Status UpgradeAttempt::Run(Fiber& fiber) {
  absl::Status raised = RaiseInSteps(fiber);
  // These say where the cluster stands.
  const bool is_complete = absl::StartsWith(raised.message(), kUpgradeIsRunning) ||
                           absl::StrContains(raised.message(), "luster stays at version");
  if (raised.ok() || version_ == 0 || is_complete) return raised;
  return {raised.code(), absl::StrCat(raised.message(), ". ", Standing(fiber))};
}

std::string UpgradeAttempt::Standing(Fiber& fiber) const {
  if (is_deciding_)
    return "The upgrade may have been decided, so keep this program, and run the command again";
  const bool has_decided = version_ > first_version_ || version_ >= target_;
  // A slow trial costs a member its leadership, and its attempt goes on beside the next leader's.
  if (!members_.CheckNoOtherAttempt(fiber).ok()) {
    return absl::StrCat(
        has_decided ? "The cluster has decided on version " : "The cluster is at version ",
        version_, ", ", kUpgradeMayGoOn);
  }
  // Such an attempt may also have succeeded since this one read the version.
  const absl::StatusOr<UpgradeState> main =
      AskUpgradeState(fiber, groups_.main(), fiber.now() + kShortestTimeout);
  const uint32_t version =
      main.ok() ? std::max({version_, main->version, main->pause.decided_version}) : version_;
  if (has_decided || version > version_) {
    return absl::StrCat("The cluster has decided on version ", version,
                        ", so keep this program, and run the command again after the repair");
  }
  if (!main.ok()) {
    return absl::StrCat("This member cannot tell whether the cluster is still at version ",
                        version_, ", so keep this program, and run the command again");
  }
  return absl::StrCat("The cluster stays at version ", version_,
                      has_raised_protocol_
                          ? ", but with the new protocol: to go back, build the previous program "
                            "against this release"
                          : "");
}

absl::Status UpgradeAttempt::RaiseInSteps(Fiber& fiber) {
  for (;;) {
    ASSIGN_OR_RETURN(const States states, Settle(fiber));
    if (version_ >= target_) return absl::OkStatus();
    ASSIGN_OR_RETURN(const replica::ReplicaStatus main,
                     groups_.main().client().Status(fiber, fiber.now() + timeout_));
    if (!has_begun_) RETURN_IF_ERROR(members_.CheckNoOtherAttempt(fiber));
    has_begun_ = true;
    // Only the pause is all or nothing, so a service gets it whatever the caller asks for. Without
    // slots, the operator may opt out by --max-protocol-version.
    const bool may_opt_out = groups_.slots() == 0 && members_.HasOlderProtocol(fiber);
    const uint32_t protocol =
        std::max({terms_.protocol, main.agreed_version, may_opt_out ? 0 : kUpgradePauseVersion});
    const bool may_pause = protocol >= kUpgradePauseVersion;
    const MonoTime patient_until =
        fiber.now() + (version_ > first_version_ ? timeout_ : Duration());
    members_protocol_ = may_pause ? kUpgradePauseVersion : wire::kStateReportsVersion;
    RETURN_IF_ERROR(AwaitMembers(fiber, patient_until));
    ASSIGN_OR_RETURN(const bool may_begin, AreMigrationsOver(states));
    if (!may_begin) {
      fiber.SleepFor(kMigrationLookPause);
      continue;
    }

    // The rehearsal finds most failures without a pause or a log entry, and measures the trials.
    progress_ = "it tries the migration while the service goes on";
    const MonoTime begun = fiber.now();
    ASSIGN_OR_RETURN(const uint32_t next, Rehearse(fiber, protocol));
    // The loop's clock stands still during a migration.
    fiber.SleepFor(Duration(1));
    timeout_ = kShortestTimeout + (fiber.now() - begun) * kRehearsalsPerTimeout;
    if (!may_pause) return RaiseWithoutPause(fiber);
    // Otherwise another coordinator has been faster, and its migrations are running.
    if (next <= version_) continue;
    RETURN_IF_ERROR(CheckReaches(next));
    RETURN_IF_ERROR(AwaitMembers(fiber, fiber.now() + timeout_));
    progress_ = absl::StrCat("commands pause for the migration to version ", next);
    RETURN_IF_ERROR(main.agreed_version < kUpgradePauseVersion ? RaiseProtocolAndCommit(fiber, next)
                                                               : Commit(fiber, next));
  }
}

// The entry that raises the version shuts out the previous program, even if its migration fails. So
// the members hold their writes, and the last trial sees what the migration will see.
absl::Status UpgradeAttempt::RaiseWithoutPause(Fiber& fiber) {
  const auto raise = [&]() -> absl::Status {
    RETURN_IF_ERROR(AwaitMembers(fiber, fiber.now() + timeout_));
    progress_ = absl::StrCat("commands pause for the migration to version ", target_);
    // That trial may take half of the time.
    timeout_ *= 2;
    ASSIGN_OR_RETURN(const MonoTime deadline, HoldWrites(fiber));
    replica::GroupClient& main = groups_.main().client();
    RETURN_IF_ERROR(main.CatchUp(fiber, deadline));
    absl::Status raised = main.Ask(fiber, deadline, [deadline](Fiber& own, replica::Replica& one) {
      return one.FinishUpgrade(own, deadline);
    });
    is_deciding_ = !absl::IsFailedPrecondition(raised);
    return raised;
  };
  absl::Status raised = raise();
  members_.HoldWrites(fiber, members_protocol_, Duration(0)).IgnoreError();
  return raised;
}

absl::StatusOr<UpgradeAttempt::States> UpgradeAttempt::Settle(Fiber& fiber) {
  States states(groups_.slots() + 1);
  for (int tries = 0;; fiber.SleepFor(kUpgradeRetryPause)) {
    const MonoTime deadline = fiber.now() + timeout_;
    ASSIGN_OR_RETURN(states[0], AskUpgradeState(fiber, groups_.main(), deadline));
    version_ = states[0].version;
    if (first_version_ == 0) first_version_ = version_;
    is_deciding_ = states[0].pause.is_on();
    if (is_deciding_) {
      // UpgradeRecovery ends it if its coordinator has gone.
      progress_ = "it waits for the end of an earlier attempt";
      continue;
    }
    RETURN_IF_ERROR(InGroups(fiber, 1, [&](Fiber& own, uint32_t slot) {
      const auto state = AskUpgradeState(own, groups_.link(slot), deadline);
      const bool is_unknown = absl::IsUnimplemented(state.status());
      states[slot] = state.value_or(UpgradeState{version_});
      return is_unknown ? absl::OkStatus() : state.status();
    }));
    const auto is_settled = [&](const UpgradeState& state) {
      return !state.pause.is_on() && state.version >= version_;
    };
    if (std::ranges::all_of(states, is_settled)) return states;
    progress_ = absl::StrCat("it waits for the slots to reach version ", version_);
    if (tries == 0 && version_ >= target_) RETURN_IF_ERROR(RaiseProtocolForLaggards(fiber));
    const bool is_last = ++tries > kSettlingTries;
    RETURN_IF_ERROR(InGroups(fiber, 1, [&](Fiber& own, uint32_t slot) {
      if (is_settled(states[slot])) return absl::OkStatus();
      if (is_last) return ExplainLag(own, slot, states[slot]);
      return ConcludeUpgrade(own, groups_, slot, own.now() + timeout_);
    }));
  }
}

// A slot's migration may need the new protocol, and the main group has no step left that raises it.
absl::Status UpgradeAttempt::RaiseProtocolForLaggards(Fiber& fiber) {
  replica::GroupClient& main = groups_.main().client();
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, main.Status(fiber, fiber.now() + timeout_));
  if (terms_.protocol < kUpgradePauseVersion || status.agreed_version >= terms_.protocol)
    return absl::OkStatus();
  RETURN_IF_ERROR(members_.Check(fiber, kUpgradePauseVersion));
  return main.EnsureAgreed(fiber, terms_.protocol, fiber.now() + timeout_);
}

// A slot lags if an earlier release has upgraded the cluster, or after some restores.
absl::Status UpgradeAttempt::ExplainLag(Fiber& fiber, uint32_t slot, const UpgradeState& state) {
  if (state.pause.is_on()) return absl::AbortedError("another member is upgrading it");
  if (!state.awaited.empty()) return AwaitedMigrationError(state);
  ASSIGN_OR_RETURN(const replica::ReplicaStatus main,
                   groups_.main().client().Status(fiber, fiber.now() + timeout_));
  const MigrationTrial trial{.version = version_,
                             .time_ns = groups_.environment().clock.Wall().ns,
                             .protocol = main.agreed_version};
  RETURN_IF_ERROR(TryGroup(fiber, slot, trial, fiber.now() + kRehearsalTimeout).status());
  return absl::FailedPreconditionError(absl::StrCat(
      "it stays at version ", state.version, "; its leader logs the cause as handler.failed"));
}

absl::StatusOr<bool> UpgradeAttempt::AreMigrationsOver(const States& states) {
  bool are_over = true;
  for (uint32_t slot = 0; slot < states.size(); ++slot) {
    const UpgradeState& state = states[slot];
    if (state.awaited.empty() || state.version > version_) continue;
    // In steps, a former leader's attempt may have begun the wait, and goes on after it.
    if (state.has_stopped || (version_ == first_version_ && !terms_.allows_steps))
      return OfGroup(slot, AwaitedMigrationError(state));
    marks::Reach({"service.upgrade_in_steps"});
    progress_ = absl::StrCat("the cluster is at version ", version_, ", and the next waits for ",
                             state.awaited, " in ", GroupName(slot));
    are_over = false;
  }
  return are_over;
}

absl::Status UpgradeAttempt::CheckReaches(uint32_t version) const {
  if (version >= target_ || terms_.allows_steps) return absl::OkStatus();
  marks::Reach({"service.long_jump_refused"});
  return absl::FailedPreconditionError(absl::StrCat(
      "version ", version + 1, " has to wait for a long migration to version ", version,
      ", so the upgrade to version ", target_,
      " cannot be all or nothing. Deploy the program of version ", version,
      " first. Or add --in-steps: if a later step then fails, the previous program cannot start"));
}

// One group at a time, because a trial may hold many batches in memory. A migration that crashes
// then also ends only one member.
absl::StatusOr<uint32_t> UpgradeAttempt::Rehearse(Fiber& fiber, uint32_t protocol) {
  const MigrationTrial trial{.version = target_,
                             .time_ns = groups_.environment().clock.Wall().ns,
                             .assumes_pause = protocol >= kUpgradePauseVersion,
                             .protocol = protocol,
                             .is_rehearsal = true};
  uint32_t common = target_;
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
    const absl::StatusOr<uint32_t> reached =
        TryGroup(fiber, slot, trial, fiber.now() + kRehearsalTimeout);
    // Only below kUpgradePauseVersion may a member be too old for the query.
    if (absl::IsUnimplemented(reached.status())) continue;
    RETURN_IF_ERROR(OfGroup(slot, reached.status()));
    common = std::min(common, *reached);
  }
  return common;
}

absl::StatusOr<uint32_t> UpgradeAttempt::TryAll(Fiber& fiber, MigrationTrial trial,
                                                MonoTime deadline) {
  trial.time_ns = groups_.environment().clock.Wall().ns;
  trial.assumes_pause = true;
  trial.protocol = kUpgradePauseVersion;
  uint32_t common = trial.version;
  RETURN_IF_ERROR(InGroups(fiber, 0, [&](Fiber& own, uint32_t slot) {
    const absl::StatusOr<uint32_t> reached = TryGroup(own, slot, trial, deadline);
    common = std::min(common, reached.value_or(common));
    return reached.status();
  }));
  if (common > version_) RETURN_IF_ERROR(CheckReaches(common));
  return common;
}

// A migration that does not suspend can cost its member the connection, and so the answer. The
// member remembers it for the next try. A crash looks the same, and the next try would end the next
// replica. So that waits for the member, which then tells.
absl::StatusOr<uint32_t> UpgradeAttempt::TryGroup(Fiber& fiber, uint32_t slot,
                                                  const MigrationTrial& trial, MonoTime deadline) {
  // A rehearsal's long deadline is no time to wait for a quorum.
  const GroupCall call{
      .bytes = internal::EncodeRequest(kTrialQuery, Encoded(trial)),
      .staleness_ns = trial.is_rehearsal ? std::nullopt : std::optional<int64_t>(0)};
  for (uint32_t tries = 1;; ++tries, fiber.SleepFor(kUpgradeRetryPause)) {
    const absl::StatusOr<std::string> result = groups_.link(slot).Run(fiber, call, deadline);
    if (result.ok()) return Request<uint32_t>::Decode(*result);
    if (!absl::IsDeadlineExceeded(result.status()) || fiber.now() >= deadline ||
        tries > groups_.handlers().slots().replicas)
      return result.status();
    RETURN_IF_ERROR(AwaitMembers(fiber, std::min(deadline, fiber.now() + kTrialReturnTimeout)));
  }
}

// A command that waits for an election stays open for longer than one poll.
absl::StatusOr<MonoTime> UpgradeAttempt::HoldWrites(Fiber& fiber) {
  for (const MonoTime deadline = fiber.now() + timeout_;; fiber.SleepFor(kUpgradeRetryPause)) {
    const MonoTime held_until = fiber.now() + timeout_;
    absl::Status held = members_.HoldWrites(fiber, members_protocol_, timeout_);
    if (held.ok()) return held_until;
    if (fiber.now() >= deadline) return held;
  }
}

// A pause needs the new protocol, which shuts out the previous release for good. So the members
// first hold their writes in memory, and one more trial sees what the pause will see.
absl::Status UpgradeAttempt::RaiseProtocolAndCommit(Fiber& fiber, uint32_t version) {
  const auto raise = [&]() -> absl::Status {
    ASSIGN_OR_RETURN(const MonoTime deadline, HoldWrites(fiber));
    RETURN_IF_ERROR(TryAll(fiber, {version}, deadline).status());
    RETURN_IF_ERROR(AwaitMembers(fiber, deadline));
    RETURN_IF_ERROR(members_.CheckHolds(fiber));
    const absl::Status agreed =
        groups_.main().client().EnsureAgreed(fiber, kUpgradePauseVersion, deadline);
    has_raised_protocol_ = !absl::IsFailedPrecondition(agreed);
    RETURN_IF_ERROR(agreed);
    return Commit(fiber, version);
  };
  absl::Status raised = raise();
  // A member that misses this waits for the timeout.
  members_.HoldWrites(fiber, members_protocol_, Duration(0)).IgnoreError();
  return raised;
}

absl::Status UpgradeAttempt::Commit(Fiber& fiber, uint32_t version) {
  const uint64_t attempt = groups_.environment().random.Draw("service.upgrade_attempt") | 1;
  absl::Status decided = PauseAndDecide(fiber, attempt, version);
  marks::Sometimes(absl::IsFailedPrecondition(decided), {"service.paused_upgrade_refused"});
  // UpgradeRecovery makes up for each of these steps that fails.
  if (!decided.ok()) {
    ProposeUpgradeStep(fiber, groups_.main(), {UpgradeStep::Verb::kAbort, attempt},
                       fiber.now() + timeout_)
        .IgnoreError();
  }
  const auto conclude = [&](Fiber& own, uint32_t slot) {
    return ConcludeUpgrade(own, groups_, slot, own.now() + timeout_);
  };
  conclude(fiber, 0).IgnoreError();
  InGroups(fiber, 1, conclude).IgnoreError();
  if (!is_deciding_) return decided;

  ASSIGN_OR_RETURN(const UpgradeState main,
                   AskUpgradeState(fiber, groups_.main(), fiber.now() + timeout_));
  if (main.version > version_ || main.pause.decided_version > 0) return absl::OkStatus();
  is_deciding_ = main.pause.is_on();
  RETURN_IF_ERROR(decided);
  return absl::FailedPreconditionError(
      "the migration of the main group failed although its trial had passed, so it is not "
      "deterministic; the leader logs the cause as handler.failed");
}

absl::Status UpgradeAttempt::PauseAndDecide(Fiber& fiber, uint64_t attempt, uint32_t version) {
  using enum UpgradeStep::Verb;
  const MonoTime deadline = fiber.now() + timeout_;
  // Never repeated: a second pause of this attempt could meet the decision on the first.
  ASSIGN_OR_RETURN(
      UpgradePause pause,
      ProposeUpgradeStep(fiber, groups_.main(), {kPause, attempt, timeout_.count()}, deadline));
  if (pause.attempt != attempt)
    return absl::UnavailableError("another member has begun an upgrade; try again");
  RETURN_IF_ERROR(InGroups(fiber, 0, [&](Fiber& own, uint32_t slot) {
    const absl::Status paused =
        slot > 0 ? PauseSlot(own, slot, attempt, deadline) : absl::OkStatus();
    return paused.ok() ? ProposeTypes(own, slot, deadline) : paused;
  }));
  ASSIGN_OR_RETURN(version, TryAll(fiber, {version, attempt}, deadline));
  if (version <= version_) return absl::UnavailableError("another member has upgraded the cluster");
  // A member may have been added or replaced meanwhile.
  RETURN_IF_ERROR(AwaitMembers(fiber, deadline));
  CHECK_LE(version, target_) << "this program could not apply its own decision";
  CHECK(version == target_ || terms_.allows_steps) << "the upgrade is not all or nothing";
  is_deciding_ = true;
  ASSIGN_OR_RETURN(pause, ProposeUpgradeStep(fiber, groups_.main(), {kDecide, attempt, 0, version},
                                             fiber.now() + timeout_));
  if (pause.attempt != attempt) return absl::AbortedError("the pause ran out of time; try again");
  if (base::AreCostlyChecksOn())
    CHECK_GT(pause.decided_version, 0U) << "the main group has not recorded the decision";
  return absl::OkStatus();
}

// After a slow trial the members have to reconnect.
absl::Status UpgradeAttempt::AwaitMembers(Fiber& fiber, MonoTime deadline) {
  for (;; fiber.SleepFor(kUpgradeRetryPause)) {
    absl::Status checked = members_.Check(fiber, members_protocol_);
    if (checked.ok() || IsCrashedTrial(checked) || fiber.now() >= deadline) return checked;
  }
}

absl::Status UpgradeAttempt::PauseSlot(Fiber& fiber, uint32_t slot, uint64_t attempt,
                                       MonoTime deadline) {
  for (;; fiber.SleepFor(kUpgradeRetryPause)) {
    ASSIGN_OR_RETURN(const UpgradePause pause,
                     ProposeUpgradeStep(fiber, groups_.link(slot),
                                        {UpgradeStep::Verb::kPause, attempt}, deadline));
    if (pause.attempt == attempt) return absl::OkStatus();
    // It has the late pause of an earlier attempt, or has yet to adopt the protocol.
    RETURN_IF_ERROR(ConcludeUpgrade(fiber, groups_, slot, deadline));
  }
}

// Without them, a member with other types would record its own at the migration, and then refuse
// the right program. A new leader may not have proposed them yet, and none can before the protocol
// has risen.
absl::Status UpgradeAttempt::ProposeTypes(Fiber& fiber, uint32_t slot, MonoTime deadline) {
  static_assert(kLeaderTypesVersion <= kUpgradePauseVersion, "a paused group knows the command");
  for (const LeaderTypesChange& change : TypesBeforeUpgrade(groups_.handlers(), version_)) {
    RETURN_IF_ERROR(
        groups_.link(slot).ProposeUpkeep(fiber, kTypesCommand, Encoded(change), deadline).status());
  }
  return absl::OkStatus();
}

absl::Status UpgradeAttempt::InGroups(Fiber& fiber, uint32_t first,
                                      absl::FunctionRef<absl::Status(Fiber&, uint32_t)> work) {
  std::vector<absl::Status> outcomes(groups_.slots() + 1);
  fiber::RunInParallel(fiber, "service.call", outcomes.size() - first, [&](Fiber& own, size_t i) {
    outcomes[first + i] = work(own, static_cast<uint32_t>(first + i));
  });
  for (uint32_t slot = first; slot < outcomes.size(); ++slot)
    RETURN_IF_ERROR(OfGroup(slot, outcomes[slot]));
  return absl::OkStatus();
}

absl::Status UpgradeAttempt::OfGroup(uint32_t slot, const absl::Status& status) const {
  if (status.ok() || groups_.slots() == 0) return status;
  // The client would take these codes for a failure of this member, and try the next.
  if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)) {
    return absl::FailedPreconditionError(absl::StrCat(
        GroupName(slot), " does not answer (", status.message(), "); see `lockstep doctor`"));
  }
  return {status.code(), absl::StrCat("in ", GroupName(slot), ", ", status.message())};
}

}  // namespace lockstep::service
