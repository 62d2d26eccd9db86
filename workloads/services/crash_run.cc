// DirectCrashes of runs.h. In each round one call crashes some members, which are restarted at
// once. No member may crash twice for it unless the operator asks for that, other groups must
// serve, and afterwards every member must have the model's balances, also after a replay.
#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/calls/routes.h"
#include "framework/node/admin_service.h"
#include "framework/replica/group_build.h"
#include "framework/replica/held_entry.h"
#include "workloads/services/bank_run.h"
#include "workloads/services/runs.h"

namespace lockstep::services {
namespace {

using replica::CrashCause;

class CrashRun final : public BankRun {
 public:
  explicit CrashRun(sim::Stage& stage) : BankRun(stage, /*needs_slots=*/false) {}

 private:
  absl::Status Operate(Fiber& fiber) override {
    for (int left = 3; left > 0; --left) {
      dice_ = Dice(sim::KeyOf(stage_.seed(), stage_.turns()));
      if (!stage_.TakesTurn(0)) continue;
      RETURN_IF_ERROR(dice_.OneIn(8) ? CrashInQuery(fiber) : CrashInPayment(fiber));
      RETURN_IF_ERROR(CheckAll(fiber));
    }
    if (slots_ == 0 && stage_.TakesTurn(0)) RETURN_IF_ERROR(CrashInUpgrade(fiber));
    for (BankMember& member : members_) member.node.host.Kill();
    RETURN_IF_ERROR(CheckAll(fiber));
    if (!stage_.TakesTurn(0)) return absl::OkStatus();
    const bool is_learner = dice_.OneIn(3);
    RETURN_IF_ERROR(AddMember(fiber, is_learner));
    if (is_learner) RETURN_IF_ERROR(CrashBesideLearner(fiber));
    return CheckAll(fiber);
  }

  absl::Status CheckWhileHeld(Fiber& fiber, const std::string& account, const std::string& entry) {
    const MonoTime begun = fiber.now();
    for (const absl::Status& refused :
         {Pay(fiber, NewCall(account)), Balance(fiber, AnyUp(), {account}).status()}) {
      RETURN_IF_ERROR(
          Require(replica::IsHeldError(refused) && absl::StrContains(refused.message(), entry),
                  "a held group answers: " + refused.ToString()));
    }
    RETURN_IF_ERROR(Require(fiber.now() - begun < Seconds(2), "a held group refuses slowly"));
    RETURN_IF_ERROR(Page(fiber, AnyUp(), "/livez").status());
    RETURN_IF_ERROR(Await(fiber, [&] { return Page(fiber, AnyUp(), "/readyz").status(); }));
    ASSIGN_OR_RETURN(const std::string metrics, Page(fiber, AnyUp(), "/metrics"));
    RETURN_IF_ERROR(Require(absl::StrContains(metrics, entry), "the metrics lack the entry"));
    const auto risks = Send(fiber, AnyUp(), replica::kCheckMemberMethod, "");
    RETURN_IF_ERROR(Require(!risks.ok() || !risks->empty(), "member check counts a held copy"));
    for (const char* other : kBankAccounts) {
      if (GroupOf(other) != GroupOf(account)) RETURN_IF_ERROR(Settle(fiber, NewCall(other)));
    }
    return absl::OkStatus();
  }

  uint32_t GroupOf(const std::string& account) const {
    const std::optional<std::string> key = PayRequest({account}).key;
    return key && slots_ > 0 ? service::SlotOf(*key, slots_) : 0;
  }

  absl::Status CrashInPayment(Fiber& fiber) {
    const std::string account = dice_.From(kBankAccounts);
    auto way = static_cast<uint32_t>(dice_.Pick({0, 0, 1, 2}));
    if (account == kMainAccount && way == BankPayment::kByInbox) way = BankPayment::kByCommand;
    const Call fatal = NewCall(account, way);
    Arm(fatal.payment.amount,
        dice_.Pick({CrashCause::kArithmeticError, CrashCause::kSegmentationFault,
                    CrashCause::kBusError, CrashCause::kIllegalInstruction, CrashCause::kAbort,
                    CrashCause::kStackOverflow, CrashCause::kException, CrashCause::kOutOfMemory,
                    CrashCause::kEndlessLoop, CrashCause::kSilentEnd}));
    const auto round = dice_.Pick({&CrashRun::CrashAndSkip, &CrashRun::CrashAndSkip,
                                   &CrashRun::CrashAndSkip, &CrashRun::CrashAndRepair,
                                   &CrashRun::CrashSome, &CrashRun::CrashBehindAbsentMember});
    const std::vector<Call> others = {NewCall(account), NewCall(account), NewCall(account)};
    RETURN_IF_ERROR((this->*round)(fiber, fatal, others));
    for (const Call& other : others) RETURN_IF_ERROR(Settle(fiber, other));
    return absl::OkStatus();
  }

  absl::Status CrashAndSkip(Fiber& fiber, const Call& fatal, const std::vector<Call>& others) {
    BankMember* const absent = dice_.OneIn(3) ? &dice_.From(members_) : nullptr;
    if (absent != nullptr) {
      // The decision must reach it together with the entry.
      absent->crashes_left = 0;
      absent->stays_down = true;
      absent->node.host.Kill();
    }
    std::vector<Call> calls = others;
    const bool is_command = fatal.payment.way == BankPayment::kByCommand;
    if (is_command)
      calls.insert(calls.end(),
                   {{fatal.payment, fatal.key + "b"}, {fatal.payment, fatal.key + "c"}});
    RETURN_IF_ERROR(SendTogether(fiber, fatal, calls));
    ASSIGN_OR_RETURN(const std::string entry, AwaitHold(fiber, HandlerOf(fatal.payment)));
    RETURN_IF_ERROR(CheckWhileHeld(fiber, fatal.payment.account, entry));
    const bool refuses_all = dice_.OneIn(3) && !is_command;
    std::string request = "skip " + entry + (refuses_all ? " all" : "");
    if (absent != nullptr) {
      RETURN_IF_ERROR(HasCode("skip while a member is down", Resolve(fiber, request),
                              absl::StatusCode::kFailedPrecondition));
      request += " force";
    }
    fiber::Scope faults(fiber.scheduler());
    if (absent == nullptr && dice_.OneIn(2)) {
      faults.Spawn("fault", [this](Fiber& own) {
        own.SleepFor(Milliseconds(dice_.Between(0, 60)));
        dice_.From(members_).node.host.Kill();
      });
    }
    RETURN_IF_ERROR(Await(fiber, [&] { return Resolve(fiber, request); }));
    if (absent != nullptr) absent->stays_down = false;
    return CheckSkipped(fiber, fatal, entry, /*must_lift=*/refuses_all);
  }

  absl::Status CheckSkipped(Fiber& fiber, const Call& fatal, const std::string& entry,
                            bool must_lift) {
    const BankPayment& payment = fatal.payment;
    const auto is_refused = [&](const Call& call) {
      return Await(fiber, [&] {
        const absl::Status status = Pay(fiber, call);
        return Require(absl::IsInternal(status) && absl::StrContains(status.message(), entry),
                       "a skipped command answers: " + status.ToString());
      });
    };
    if (payment.way == BankPayment::kByCommand) {
      RETURN_IF_ERROR(is_refused(fatal));
      RETURN_IF_ERROR(is_refused({payment, fatal.key + "d"}));
    } else {
      const bool is_timer = payment.way == BankPayment::kByTimer;
      RETURN_IF_ERROR(AwaitFinding(fiber, is_timer ? "timer_failing" : "dead_letters"));
      must_lift |= is_timer;
    }
    if (!must_lift && dice_.OneIn(2)) return absl::OkStatus();
    Disarm();
    RETURN_IF_ERROR(Await(fiber, [&] { return Resolve(fiber, "retry " + entry); }));
    if (payment.way == BankPayment::kByTimer) balances_[payment.account] += payment.amount;
    if (payment.way != BankPayment::kByCommand) return absl::OkStatus();
    RETURN_IF_ERROR(is_refused(fatal));
    return Settle(fiber, {payment, fatal.key + "e"});
  }

  absl::Status CrashAndRepair(Fiber& fiber, const Call& fatal, const std::vector<Call>& others) {
    RETURN_IF_ERROR(SendTogether(fiber, fatal, others));
    ASSIGN_OR_RETURN(const std::string entry, AwaitHold(fiber, HandlerOf(fatal.payment)));
    if (dice_.OneIn(2) && cause_ != CrashCause::kOutOfMemory && cause_ != CrashCause::kSilentEnd) {
      const auto crashes_left = [&] {
        return members_[0].crashes_left + members_[1].crashes_left + members_[2].crashes_left;
      };
      for (BankMember& member : members_) member.crashes_left = 1;
      RETURN_IF_ERROR(
          HasCode("retry in vain", Resolve(fiber, "retry " + entry), absl::StatusCode::kAborted));
      RETURN_IF_ERROR(AwaitHold(fiber, HandlerOf(fatal.payment)).status());
      RETURN_IF_ERROR(Same("members that a vain retry spares", crashes_left(), 2));
    }
    Disarm();
    if (dice_.OneIn(2)) {
      // It may meet an election.
      Resolve(fiber, "retry " + entry).IgnoreError();
    } else {
      // The others follow the first member with a corrected program.
      ApiCluster::Member& node = dice_.From(members_).node;
      ++node.options.replay.build;
      node.options.replay.accepted = {replica::BuildToken(node.options.replay.build)};
      node.host.Kill();
    }
    return Settle(fiber, fatal);
  }

  // One or two members crash, and the rest applies the entry.
  absl::Status CrashSome(Fiber& fiber, const Call& fatal, const std::vector<Call>& others) {
    BankMember& sound = dice_.From(members_);
    sound.is_faulty = false;
    dice_.From(members_).is_faulty = false;
    RETURN_IF_ERROR(SendTogether(fiber, fatal, others));
    // A skip that races with the sound member must be refused, or else hold for all.
    for (const MonoTime end = fiber.now() + Seconds(4); fiber.now() < end;) {
      fiber.SleepFor(Milliseconds(100));
      const std::string metrics = Page(fiber, AnyUp(), "/metrics").value_or("");
      const size_t at = metrics.find("entry=\"");
      if (at == std::string::npos) continue;
      const std::string rest = metrics.substr(at + 7);
      const std::string entry = rest.substr(0, rest.find('"'));
      const bool was_applied = sound.has_run_it;
      const absl::Status skipped = Resolve(fiber, "skip " + entry);
      RETURN_IF_ERROR(Require(!skipped.ok() || !was_applied, "an applied entry is skipped"));
      if (skipped.ok()) return CheckSkipped(fiber, fatal, entry, /*must_lift=*/false);
    }
    return Settle(fiber, fatal);
  }

  // The only member that has applied the entry is down, and the operator forces a skip.
  absl::Status CrashBehindAbsentMember(Fiber& fiber, const Call& fatal,
                                       const std::vector<Call>& others) {
    BankMember& sound = dice_.From(members_);
    sound.is_faulty = false;
    RETURN_IF_ERROR(SendTogether(fiber, fatal, others));
    for (const MonoTime end = fiber.now() + Seconds(40); !sound.has_run_it && fiber.now() < end;)
      fiber.SleepFor(Milliseconds(10));
    if (dice_.OneIn(2)) {
      // Long enough to flush its state, if it cuts its log.
      for (BankMember& member : members_) {
        member.stays_down = &member != &sound;
        if (member.stays_down) member.node.host.Kill();
      }
      fiber.SleepFor(Seconds(6));
    }
    for (BankMember& member : members_) member.stays_down = &member == &sound;
    sound.node.host.Kill();
    ASSIGN_OR_RETURN(const std::string entry, AwaitHold(fiber, HandlerOf(fatal.payment)));
    RETURN_IF_ERROR(Await(fiber, [&] { return Resolve(fiber, "skip " + entry + " force"); }));
    sound.stays_down = false;
    RETURN_IF_ERROR(
        Await(fiber, [&] { return Balance(fiber, sound, {fatal.payment.account}).status(); }));
    return CheckSkipped(fiber, fatal, entry, /*must_lift=*/false);
  }

  // Only the learner applies the entry, and the operator does what the refusal of the skip says.
  absl::Status CrashBesideLearner(Fiber& fiber) {
    const Call fatal = NewCall(kMainAccount);
    Arm(fatal.payment.amount, CrashCause::kAbort);
    BankMember& learner = members_.back();
    learner.is_faulty = false;
    RETURN_IF_ERROR(SendTogether(fiber, fatal, {}));
    RETURN_IF_ERROR(Await(fiber, [&] { return Require(learner.has_run_it, "a learner lags"); }));
    // The learner runs on, but is not asked.
    learner.stays_down = true;
    ASSIGN_OR_RETURN(const std::string entry, AwaitHold(fiber, HandlerOf(fatal.payment)));
    RETURN_IF_ERROR(Await(fiber, [&] {
      const absl::Status skipped = Resolve(fiber, "skip " + entry);
      return Require(absl::StrContains(skipped.message(), "or stop it and add --force"),
                     "wrong answer to a skip beside a learner: " + skipped.ToString());
    }));
    learner.node.host.Kill();
    RETURN_IF_ERROR(Await(fiber, [&] { return Resolve(fiber, "skip " + entry + " force"); }));
    return CheckSkipped(fiber, fatal, entry, /*must_lift=*/false);
  }

  absl::Status CrashInQuery(Fiber& fiber) {
    const BankPayment fatal = NewCall(dice_.From(kBankAccounts)).payment;
    Arm(fatal.amount, dice_.Pick({CrashCause::kSegmentationFault, CrashCause::kEndlessLoop}));
    BankMember& member = dice_.From(members_);
    RETURN_IF_ERROR(AwaitRefusedQuery(fiber, member, fatal));
    if (!dice_.OneIn(3)) return absl::OkStatus();
    fiber.SleepFor(Seconds(60));
    if (dice_.OneIn(2)) {
      Disarm();
      return Await(fiber, [&] { return Balance(fiber, member, fatal).status(); });
    }
    member.crashes_left = 1;
    RETURN_IF_ERROR(AwaitRefusedQuery(fiber, member, fatal));
    fiber.SleepFor(Seconds(60));
    return AwaitRefusedQuery(fiber, member, fatal);
  }

  // An upgrade needs one build, and a repair may have left a corrected one on some members.
  absl::Status FinishRollout(Fiber& fiber) {
    uint64_t newest = 0;
    for (const BankMember& member : members_)
      newest = std::max(newest, member.node.options.replay.build);
    for (BankMember& member : members_) {
      if (std::exchange(member.node.options.replay.build, newest) == newest) continue;
      member.node.options.replay.accepted = {replica::BuildToken(newest)};
      member.node.host.Kill();
      RETURN_IF_ERROR(Settle(fiber, NewCall(kMainAccount)));
    }
    return absl::OkStatus();
  }

  absl::Status CrashInUpgrade(Fiber& fiber) {
    RETURN_IF_ERROR(FinishRollout(fiber));
    const bool is_in_backfill = dice_.OneIn(2);
    Arm(is_in_backfill ? kBackfillAmount : kMigrateAmount, CrashCause::kAbort);
    const auto finish = [&] {
      return Send(fiber, AnyUp(), "/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion))
          .status();
    };
    RETURN_IF_ERROR(Await(fiber, [&] {
      if (std::ranges::any_of(members_, &BankMember::has_run_it)) return absl::OkStatus();
      finish().IgnoreError();
      return absl::InternalError("the migration does not begin");
    }));
    ASSIGN_OR_RETURN(const std::string entry,
                     AwaitHold(fiber, is_in_backfill ? "in a migration" : "in Migrate"));
    RETURN_IF_ERROR(Await(fiber, [&] { return Resolve(fiber, "skip " + entry); }));
    RETURN_IF_ERROR(Settle(fiber, NewCall(kMainAccount)));
    if (is_in_backfill) return AwaitFinding(fiber, "migration_failing");
    RETURN_IF_ERROR(Require(!finish().ok(), "a refused migration succeeds"));
    Disarm();
    RETURN_IF_ERROR(Await(fiber, [&] { return Resolve(fiber, "retry " + entry); }));
    return Await(fiber, finish);
  }
};

}  // namespace

void DirectCrashes(sim::Stage& stage) { stage.scenario().Make<CrashRun>(stage).Run(); }

}  // namespace lockstep::services
