// DirectRedeploys of runs.h. Each run provokes one trouble of docs/operations/divergence.md or
// replay.md, and restarts members as the advice says. All are then killed and one is added, and
// each must have the model's balances.
#include <array>
#include <functional>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "framework/base/marks.h"
#include "framework/edge/group_protocol.h"
#include "framework/members/member_change.h"
#include "framework/node/admin_service.h"
#include "framework/replica/crash_report.h"
#include "framework/replica/entry_decision.h"
#include "workloads/services/bank_run.h"
#include "workloads/services/runs.h"

namespace lockstep::services {
namespace {

using replica::CrashCause;

constexpr uint64_t kPreviousBankBuild = 1;
constexpr uint64_t kNextBankBuild = 2;
constexpr NodeId kUnstartedLearner{50};

absl::StatusOr<std::string> ValueOfAdvisedFlag(const std::string& advice, const std::string& flag) {
  const size_t at = advice.find(flag + " ");
  RETURN_IF_ERROR(Require(at != std::string::npos, "no advice of " + flag + ": " + advice));
  const std::string rest = advice.substr(at + flag.size() + 1);
  return rest.substr(0, rest.find(' '));
}

class RedeployRun final : public BankRun {
 public:
  struct Case final {
    absl::Status (RedeployRun::*repair)(Fiber&);
    marks::Mark done;
  };

  RedeployRun(sim::Stage& stage, const Case& drawn)
      : BankRun(stage, /*needs_slots=*/drawn.repair == &RedeployRun::CorrectKeyFunction),
        case_(drawn) {
    if (drawn.repair != &RedeployRun::SkipByFlag) return;
    for (BankMember& member : members_)
      member.node.options.protocol_version_max = replica::kEntryDecisionVersion - 1;
  }

  static Case DrawCase(uint64_t seed) {
    const std::array<Case, 11> cases = {
        {{&RedeployRun::SkipByFlag, {"redeploys.entry_skipped"}},
         {&RedeployRun::RaiseStackSize, {"redeploys.stack_raised"}},
         {&RedeployRun::CorrectKeyFunction, {"redeploys.key_function_corrected"}},
         {&RedeployRun::DeleteCrashFile, {"redeploys.crashes_deleted"}},
         {&RedeployRun::CorrectRightAfterCrash, {"redeploys.corrected_after_crash"}},
         {&RedeployRun::CorrectTwice, {"redeploys.corrected_twice"}},
         {&RedeployRun::GoBackForLostMember, {"redeploys.lost_member_previous_build"}},
         {&RedeployRun::AcceptForLostMember, {"redeploys.lost_member_accepted"}},
         {&RedeployRun::StartAwaitedMember, {"redeploys.awaited_member_started"}},
         {&RedeployRun::GoBackAfterPowerLoss, {"redeploys.power_loss_previous_build"}},
         {&RedeployRun::AcceptAfterPowerLoss, {"redeploys.power_loss_accepted"}}}};
    return cases[base::KeyedDraw(seed, "redeploys.case", 0, 0) % cases.size()];
  }

 private:
  absl::Status Operate(Fiber& fiber) override {
    RETURN_IF_ERROR(CheckAll(fiber));
    RETURN_IF_ERROR((this->*case_.repair)(fiber));
    for (BankMember& member : members_) member.crashes_left = 0;
    RETURN_IF_ERROR(PayAndCheck(fiber));
    for (BankMember& member : members_) member.node.host.Kill();
    RETURN_IF_ERROR(CheckAll(fiber));
    for (const NodeId id : lost_) RETURN_IF_ERROR(RemoveLostMember(fiber, id));
    RETURN_IF_ERROR(AddMember(fiber, /*is_learner=*/false));
    RETURN_IF_ERROR(PayAndCheck(fiber));
    stage_.Count(case_.done);
    return absl::OkStatus();
  }

  absl::Status PayAndCheck(Fiber& fiber) {
    for (BankMember& member : members_) member.stays_down = false;
    for (const char* account : kBankAccounts) RETURN_IF_ERROR(Settle(fiber, NewCall(account)));
    return CheckAll(fiber);
  }

  // ---- The operator

  void Restart(Fiber& fiber, BankMember& member, absl::FunctionRef<void(BankMember&)> change) {
    Stop(fiber, member);
    change(member);
    member.stays_down = false;
  }

  void RestartAtOnce(Fiber& fiber, absl::FunctionRef<void(BankMember&)> change) {
    for (BankMember& member : members_) Stop(fiber, member);
    for (BankMember& member : members_) Restart(fiber, member, change);
  }

  // At once, or one by one.
  void RestartAll(Fiber& fiber, absl::FunctionRef<void(BankMember&)> change) {
    if (dice_.OneIn(2)) return RestartAtOnce(fiber, change);
    for (BankMember& member : members_) {
      Restart(fiber, member, change);
      fiber.SleepFor(Milliseconds(dice_.Between(0, 4000)));
    }
  }

  static void InstallPreviousBuild(BankMember& member) {
    member.node.options.replay.build = kPreviousBankBuild;
    member.doubled_amount = 0;
    member.may_refuse = false;
  }

  void InstallNextBuild(BankMember& member) const {
    member.node.options.replay.build = kNextBankBuild;
    member.doubled_amount = doubled_by_next_build_;
  }

  absl::Status AcceptBuild(Fiber& fiber, const std::string& advice) {
    ASSIGN_OR_RETURN(const std::string token, ValueOfAdvisedFlag(advice, "--accept-replay"));
    RestartAtOnce(fiber, [&](BankMember& member) {
      member.node.options.replay.accepted = {token};
      member.may_refuse = false;
    });
    return absl::OkStatus();
  }

  absl::Status RemoveLostMember(Fiber& fiber, NodeId id) {
    replica::MemberStep step;
    step.kind = replica::MemberStep::Kind::kRemove;
    step.member.id = id;
    const std::string request = replica::EncodeMemberChange({{step}});
    return Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const std::string answer,
                       Send(fiber, AnyUp(), "/lockstep.Group/ChangeMembers", request));
      const auto is = [&](replica::MemberRefusal refusal) {
        return answer.starts_with(replica::EncodeRefusal(refusal));
      };
      return Require(is(replica::MemberRefusal::kNone) || is(replica::MemberRefusal::kNotFound),
                     "a lost member is not removed: " + absl::CHexEscape(answer));
    });
  }

  // ---- Crashes

  // The members stay faulty, so the flag alone protects them and the new one.
  absl::Status SkipByFlag(Fiber& fiber) {
    const Call fatal = NewCall(dice_.From(kBankAccounts));
    const Call other = NewCall(fatal.payment.account);
    Arm(fatal.payment.amount, CrashCause::kArithmeticError);
    RETURN_IF_ERROR(SendTogether(fiber, fatal, {other}));
    ASSIGN_OR_RETURN(const std::string entry, AwaitHold(fiber, HandlerOf(fatal.payment)));
    RETURN_IF_ERROR(Await(fiber, [&]() -> absl::Status {
      const std::string refusal(Resolve(fiber, "skip " + entry).message());
      ASSIGN_OR_RETURN(const std::string advised, ValueOfAdvisedFlag(refusal, "--skip-entry"));
      return Same("entry in the advice", advised, entry);
    }));
    RestartAll(fiber, [&](BankMember& member) { member.node.options.skip_entries = {entry}; });
    return Settle(fiber, other);
  }

  absl::Status RaiseStackSize(Fiber& fiber) {
    const std::string account = dice_.From(kBankAccounts);
    const uint32_t last_way =
        account == kMainAccount ? BankPayment::kByTimer : BankPayment::kByInbox;
    const Call fatal = NewCall(account, dice_.Between(0u, last_way));
    Arm(fatal.payment.amount, CrashCause::kStackOverflow);
    RETURN_IF_ERROR(SendTogether(fiber, fatal, {}));
    RETURN_IF_ERROR(AwaitHold(fiber, "--fiber-stack-bytes").status());
    // The build stays, so only the size tells a member that it may try again.
    RestartAll(fiber, [](BankMember& member) {
      member.node.options.fiber_stack_bytes *= 2;
      member.is_faulty = false;
    });
    return Settle(fiber, fatal);
  }

  // No process of the crashing build holds the entry, and none stops by itself.
  absl::Status CorrectRightAfterCrash(Fiber& fiber) {
    const Call fatal = NewCall(dice_.From(kBankAccounts));
    const Call other = NewCall(dice_.From(kBankAccounts));
    Arm(fatal.payment.amount, CrashCause::kNone);
    strike_ = [this](BankMember& member) {
      if (member.node.options.replay.build == kNextBankBuild) return;
      replica::RecordCrashOfRunningCall(CrashCause::kArithmeticError);
      InstallNextBuild(member);
      member.node.host.Kill();
    };
    RETURN_IF_ERROR(SendTogether(fiber, fatal, {other}));
    RETURN_IF_ERROR(Settle(fiber, fatal));
    RETURN_IF_ERROR(Settle(fiber, other));
    RETURN_IF_ERROR(CheckAll(fiber));
    strike_ = nullptr;
    Disarm();
    return absl::OkStatus();
  }

  // One member answers the held payment with its correction, and is killed. The others get another.
  absl::Status CorrectTwice(Fiber& fiber) {
    const Call fatal = NewCall(dice_.From(kBankAccounts));
    Arm(fatal.payment.amount, CrashCause::kArithmeticError);
    RETURN_IF_ERROR(SendTogether(fiber, fatal, {}));
    RETURN_IF_ERROR(AwaitHold(fiber, HandlerOf(fatal.payment)).status());
    Disarm();
    BankMember& first = members_.back();
    doubled_by_next_build_ = fatal.payment.amount;
    Restart(fiber, first, [this](BankMember& member) { InstallNextBuild(member); });
    for (const MonoTime end = fiber.now() + Seconds(40); !PayAt(fiber, first, fatal).ok();) {
      RETURN_IF_ERROR(Require(fiber.now() < end, "a corrected member does not apply the entry"));
      fiber.SleepFor(Milliseconds(20));
    }
    balances_[fatal.payment.account] += 2 * fatal.payment.amount;
    first.stays_down = true;
    first.node.host.Kill();
    for (BankMember* const member : {&members_[0], &members_[1]}) {
      Restart(fiber, *member,
              [](BankMember& held) { held.node.options.replay.build = kNextBankBuild + 1; });
    }
    fiber.SleepFor(Seconds(10));
    return CheckAll(fiber);
  }

  absl::Status CorrectKeyFunction(Fiber& fiber) {
    const Call fatal = NewCall("a", BankPayment::kByFusedKey);
    Arm(fatal.payment.amount, CrashCause::kSegmentationFault);
    // The client runs the key function too.
    const std::function<void(uint64_t)> fuse = [this](uint64_t amount) {
      for (BankMember& member : members_) {
        sim::SimNode& host = member.node.host;
        if (host.running() && host.environment(ShardId(0)).scheduler.current() != nullptr)
          Fuse(member, amount);
      }
    };
    SetBankKeyFuse(&fuse);
    const absl::Cleanup remove_fuse = [] { SetBankKeyFuse(nullptr); };
    RETURN_IF_ERROR(AwaitRefusedKey(fiber, fatal));
    // Unlike the refusal of a query, this one does not end after a minute.
    fiber.SleepFor(Seconds(dice_.Pick({0, 0, 61})));
    RETURN_IF_ERROR(AwaitRefusedKey(fiber, fatal));
    RETURN_IF_ERROR(PayAndCheck(fiber));
    RestartAll(fiber, [this](BankMember& member) {
      InstallNextBuild(member);
      member.is_faulty = false;
    });
    RETURN_IF_ERROR(Settle(fiber, fatal));
    for (const BankMember& member : members_)
      RETURN_IF_ERROR(Await(fiber, [&] { return PayAt(fiber, member, fatal); }));
    return absl::OkStatus();
  }

  absl::Status PayAt(Fiber& fiber, const BankMember& member, const Call& call) {
    return Send(fiber, member, edge::kGroupProposeOnce, PayRequest(call.payment).bytes, call.key)
        .status();
  }

  absl::Status AwaitRefusedKey(Fiber& fiber, const Call& fatal) {
    for (const BankMember& member : members_) {
      RETURN_IF_ERROR(Await(fiber, [&] {
        const absl::Status paid = PayAt(fiber, member, fatal);
        return Require(absl::StrContains(paid.message(), "the key function of") &&
                           absl::StrContains(paid.message(), "correct the program"),
                       "a crashing key function answers: " + paid.ToString());
      }));
    }
    return absl::OkStatus();
  }

  absl::Status DeleteCrashFile(Fiber& fiber) {
    const BankPayment fatal = NewCall(dice_.From(kBankAccounts)).payment;
    BankMember& member = dice_.From(members_);
    Arm(fatal.amount, CrashCause::kSegmentationFault);
    for (int crash = 0; crash < 2; ++crash) {
      member.crashes_left = 1;
      RETURN_IF_ERROR(AwaitRefusedQuery(fiber, member, fatal));
      RETURN_IF_ERROR(Same("crashes that a query has left out", member.crashes_left, 0));
      fiber.SleepFor(Seconds(61));
    }
    // The cause was outside the program. A plain restart does not end the refusal.
    Disarm();
    Restart(fiber, member, [](BankMember&) {});
    RETURN_IF_ERROR(AwaitRefusedQuery(fiber, member, fatal));
    Restart(fiber, member, [](BankMember& stopped) { stopped.loses_crashes = true; });
    return Await(fiber, [&] { return Balance(fiber, member, fatal).status(); });
  }

  // ---- Changed programs

  // A replica campaigns late while a change of members follows the entry that it holds.
  void AddUnstartedLearner(Fiber& fiber, const BankMember& at) {
    fiber.SleepFor(Microseconds(dice_.Between(0, 4000)));
    const replica::Member learner{kUnstartedLearner, "", {"unstarted:2380"}, {}, true, {}};
    Send(fiber, at, "/lockstep.Group/ChangeMembers",
         replica::EncodeMemberChange({{{replica::MemberStep::Kind::kAdd, learner}}}))
        .IgnoreError();
  }

  // The last member with the previous build dies as it applies the payment, so no other member
  // learns the outcome. Only the first member runs afterwards.
  absl::Status KillLastOfPreviousBuild(Fiber& fiber, const Call& unsure) {
    BankMember& late = members_[1];
    BankMember& last = members_.back();
    Stop(fiber, late);
    InstallNextBuild(late);
    Restart(fiber, members_.front(), [this](BankMember& member) { InstallNextBuild(member); });
    RETURN_IF_ERROR(Settle(fiber, NewCall(unsure.payment.account)));
    Arm(unsure.payment.amount, CrashCause::kNone);
    strike_ = [&last](BankMember& member) {
      if (&member != &last) return;
      last.stays_down = true;
      last.node.host.Kill();
    };
    fiber::Scope others(fiber.scheduler());
    if (dice_.OneIn(2)) {
      lost_.push_back(kUnstartedLearner);
      others.Spawn("operator", [&](Fiber& own) { AddUnstartedLearner(own, last); });
    }
    RETURN_IF_ERROR(Await(fiber, [&] {
      PayAt(fiber, last, unsure).IgnoreError();
      return Require(last.has_run_it, "the payment reaches no handler");
    }));
    strike_ = nullptr;
    Disarm();
    Stop(fiber, last);
    // A new process knows nothing of its peers' builds.
    if (dice_.OneIn(2)) Restart(fiber, members_.front(), [](BankMember&) {});
    // A long time without a leader must not make the first member decide the entry by itself.
    fiber.SleepFor(Milliseconds(dice_.Between(0, 12'000)));
    return absl::OkStatus();
  }

  absl::Status StartAwaitedMember(Fiber& fiber) {
    const Call unsure = NewCall(dice_.From(kBankAccounts));
    doubled_by_next_build_ = unsure.payment.amount;
    RETURN_IF_ERROR(KillLastOfPreviousBuild(fiber, unsure));
    members_[1].stays_down = dice_.OneIn(2);
    fiber.SleepFor(Milliseconds(dice_.Pick({0, 0, 4000})));
    BankMember& last = members_.back();
    if (dice_.OneIn(2)) {
      // Its replay takes longer than the others wait for a silent voter. After a mere kill, its
      // journal would show that it has not answered, and the others could decide.
      last.node.host.PowerLoss();
      Arm(unsure.payment.amount, CrashCause::kNone);
      strike_ = [&last](BankMember& member) {
        if (&member == &last)
          last.node.host.environment(ShardId(0)).scheduler.current()->SleepFor(Seconds(9));
      };
    }
    last.stays_down = false;
    RETURN_IF_ERROR(Settle(fiber, unsure));
    strike_ = nullptr;
    Disarm();
    return absl::OkStatus();
  }

  // Returns doctor's report.
  absl::StatusOr<std::string> LoseAwaitedMember(Fiber& fiber, const Call& unsure) {
    RETURN_IF_ERROR(KillLastOfPreviousBuild(fiber, unsure));
    lost_.insert(lost_.begin(), members_.back().node.host.id());
    members_.pop_back();
    members_[1].stays_down = false;
    std::string report;
    RETURN_IF_ERROR(Await(fiber, [&] {
      report = Send(fiber, AnyUp(), replica::kDiagnoseMethod, "").value_or("");
      return Require(absl::StrContains(report, "member_awaited") &&
                         absl::StrContains(report, "start the previous program"),
                     "the group does not wait for a lost member: " + report);
    }));
    return report;
  }

  absl::Status GoBackForLostMember(Fiber& fiber) {
    const Call unsure = NewCall(dice_.From(kBankAccounts));
    doubled_by_next_build_ = unsure.payment.amount;
    RETURN_IF_ERROR(LoseAwaitedMember(fiber, unsure).status());
    BankMember& member = dice_.From(members_);
    Stop(fiber, member);
    InstallPreviousBuild(member);
    fiber.SleepFor(Milliseconds(dice_.Between(0, 12'000)));
    member.stays_down = false;
    return Settle(fiber, unsure);
  }

  absl::Status AcceptForLostMember(Fiber& fiber) {
    const Call unsure = NewCall(dice_.From(kBankAccounts));
    ASSIGN_OR_RETURN(const std::string report, LoseAwaitedMember(fiber, unsure));
    RETURN_IF_ERROR(AcceptBuild(fiber, report));
    return Settle(fiber, unsure);
  }

  // The power fails as the first member applies the payment, so it is committed and has no outcome.
  // Returns the message with which a member refuses the next build.
  absl::StatusOr<std::string> DeployAfterPowerLoss(Fiber& fiber, const Call& unsure) {
    // A member that lacks the payments has nothing to refuse.
    if (dice_.OneIn(2)) Stop(fiber, members_[1]);
    // These are acknowledged, and may lose their outcomes too.
    for (const char* account : kBankAccounts) RETURN_IF_ERROR(Settle(fiber, NewCall(account)));
    Arm(unsure.payment.amount, CrashCause::kNone);
    strike_ = [this](BankMember&) {
      for (BankMember& member : members_) {
        member.stays_down = true;
        member.node.host.PowerLoss();
      }
    };
    const BankMember& first = members_.front();
    RETURN_IF_ERROR(Await(fiber, [&] {
      PayAt(fiber, first, unsure).IgnoreError();
      return Require(first.stays_down, "the payment reaches no handler");
    }));
    strike_ = nullptr;
    Disarm();
    // A member that lacks the payment must not decide it while the others refuse it.
    RestartAll(fiber, [this](BankMember& member) {
      InstallNextBuild(member);
      member.may_refuse = true;
    });
    std::string refusal;
    RETURN_IF_ERROR(Await(fiber, [&] {
      for (const BankMember& member : members_) {
        if (absl::StrContains(member.refusal, "the program has changed since an unclean stop"))
          refusal = member.refusal;
      }
      return Require(!refusal.empty(), "no member refuses a new build after a power loss");
    }));
    fiber.SleepFor(Milliseconds(dice_.Between(0, 8000)));
    return refusal;
  }

  absl::Status GoBackAfterPowerLoss(Fiber& fiber) {
    const Call unsure = NewCall(dice_.From(kBankAccounts));
    doubled_by_next_build_ = unsure.payment.amount;
    ASSIGN_OR_RETURN(const std::string refusal, DeployAfterPowerLoss(fiber, unsure));
    RETURN_IF_ERROR(Require(absl::StrContains(refusal, "until `lockstep member check` passes"),
                            "other advice: " + refusal));
    RestartAtOnce(fiber, [](BankMember& member) { InstallPreviousBuild(member); });
    RETURN_IF_ERROR(Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const std::string risks,
                       Send(fiber, AnyUp(), replica::kCheckMemberMethod, ""));
      return Same("answer of member check", risks, "");
    }));
    RestartAtOnce(fiber, [this](BankMember& member) { InstallNextBuild(member); });
    return Settle(fiber, unsure);
  }

  absl::Status AcceptAfterPowerLoss(Fiber& fiber) {
    const Call unsure = NewCall(dice_.From(kBankAccounts));
    ASSIGN_OR_RETURN(const std::string refusal, DeployAfterPowerLoss(fiber, unsure));
    RETURN_IF_ERROR(AcceptBuild(fiber, refusal));
    return Settle(fiber, unsure);
  }

  const Case case_;
  uint64_t doubled_by_next_build_ = 0;  // 0: both builds apply all payments alike
  std::vector<NodeId> lost_;
};

}  // namespace

void DirectRedeploys(sim::Stage& stage) {
  stage.scenario().Make<RedeployRun>(stage, RedeployRun::DrawCase(stage.seed())).Run();
}

}  // namespace lockstep::services
