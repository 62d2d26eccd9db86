// DirectCrashes of runs.h. In each round one call crashes some members, which are restarted at
// once. No member may crash twice for it unless the operator asks for that, other groups must
// serve, and afterwards every member must have the model's balances, also after a replay.
#include <array>
#include <map>
#include <new>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/calls/routes.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/replica/crash_report.h"
#include "framework/replica/group_build.h"
#include "framework/replica/held_entry.h"
#include "workloads/services/api_cluster.h"
#include "workloads/services/crashing_bank.h"
#include "workloads/services/runs.h"

namespace lockstep::services {
namespace {

using replica::CrashCause;

constexpr std::array kBankAccounts = {"a", "b", "c", "d", kMainAccount};

struct BankMember final {
  BankMember(sim::Stage& stage, uint64_t id, uint32_t slots,
             const std::function<void(BankMember&, uint64_t)>& fuse)
      : bank(slots, [this, fuse](uint64_t amount) { fuse(*this, amount); }),
        node(stage, id, bank) {}

  const CrashingBank bank;
  ApiCluster::Member node;
  bool is_faulty = false;
  bool stays_down = false;
  bool has_run_it = false;
  int crashes_left = 0;
};

class CrashRun final : Judge {
 public:
  explicit CrashRun(sim::Stage& stage) : stage_(stage) {
    // The model forgets no key.
    stage.world().draws().FixLimit("idempotency.bytes", 1 << 20);
    for (uint64_t id = 1; id <= 3; ++id)
      members_.emplace_back(stage, id, slots_, std::bind_front(&CrashRun::Fuse, this));
    const bool cuts_logs = dice_.OneIn(2);
    // So that a follower gets an entry before its skip.
    const bool has_small_appends = dice_.OneIn(2);
    for (BankMember& member : members_) {
      replica::NodeOptions& options = member.node.options;
      for (const BankMember& peer : members_)
        options.members[peer.node.host.id()] = {peer.node.host.name() + ":2380"};
      options.initial_machine_version = 1;
      options.replay.build = 1;
      if (cuts_logs) options.log.kept_for_max = Seconds(2);
      if (has_small_appends) options.raft.append_bytes_max = 64;
    }
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Direct(fiber); });
    stage_.Await(Seconds(900), "a round hangs", [this] { return !desk_.running(); });
  }

 private:
  struct Call final {
    BankPayment payment;
    std::string key;
  };

  absl::Status Direct(Fiber& fiber) {
    fiber::Scope supervisor(fiber.scheduler());
    supervisor.Spawn("supervisor", [this](Fiber& own) {
      for (;; own.SleepFor(Milliseconds(150))) {
        for (BankMember& member : members_) StartIfDown(member);
      }
    });
    for (const char* account : kBankAccounts) RETURN_IF_ERROR(Settle(fiber, NewCall(account)));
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

  // ---- The members

  void StartIfDown(BankMember& member) {
    ApiCluster::Member& node = member.node;
    if (member.stays_down || node.host.state() != sim::SimNode::State::kOff) return;
    node.options.is_new_cluster &= node.shared == nullptr;
    node.shared = std::make_unique<replica::NodeShared>(1);
    const auto program = [&node](Fiber& fiber, runtime::Environment& own) {
      fiber::Event never;
      const absl::Status ended = replica::RunNode(fiber, own, node.options, *node.shared, never);
      return absl::StartsWith(ended.message(), "Apply threw") ? absl::OkStatus() : ended;
    };
    stage_.After(node.host, Duration(0),
                 [this, &node, program] { stage_.Boot(node.host, program); });
  }

  // It has the faulty program, so it must skip what the others have skipped.
  absl::Status AddMember(Fiber& fiber, bool is_learner) {
    const BankMember& founder = members_.front();
    BankMember& added =
        members_.emplace_back(stage_, 4, slots_, std::bind_front(&CrashRun::Fuse, this));
    added.stays_down = true;
    added.is_faulty = std::ranges::count(members_, true, &BankMember::is_faulty) == 3;
    RETURN_IF_ERROR(
        Await(fiber, [&] { return added.node.Join(fiber, network(), founder.node, is_learner); }));
    added.node.Deploy(added.bank);
    added.node.options.replay = founder.node.options.replay;
    return CheckAll(fiber);
  }

  void Fuse(BankMember& member, uint64_t amount) {
    if (amount != fatal_ || !member.node.host.running()) return;
    // The trial in a pause has the same index as the migration, but is a query.
    const Fiber* const caller = member.node.host.environment(ShardId(0)).scheduler.current();
    const bool is_of_upgrade = amount == kMigrateAmount || amount == kBackfillAmount;
    if (is_of_upgrade && caller->name() != "replica.apply") return;
    member.has_run_it = true;
    // A sound member computes as long, and then returns.
    for (int left = 9; left > 0 && cause_ == CrashCause::kEndlessLoop; --left)
      replica::NoteBusySecond();
    if (!member.is_faulty) return;
    if (member.crashes_left-- == 0) stage_.Fail(member.node.host.name() + " crashes too often");
    // A handler's exceptions with a local cause stop the member.
    const std::error_code io_error = make_error_code(std::errc::io_error);
    if (cause_ == CrashCause::kOutOfMemory) throw std::bad_alloc();  // lint: allow(throw) as above
    if (cause_ == CrashCause::kException)
      throw std::system_error(io_error);  // lint: allow(throw) as above
    if (cause_ != CrashCause::kEndlessLoop) replica::RecordCrashOfRunningCall(cause_);
    member.node.host.Kill();
  }

  void Arm(uint64_t amount, CrashCause cause) {
    fatal_ = amount;
    cause_ = cause;
    for (BankMember& member : members_) {
      member.is_faulty = true;
      member.has_run_it = false;
      member.crashes_left = cause == CrashCause::kOutOfMemory ? 2 : 1;
    }
  }

  void Disarm() {
    for (BankMember& member : members_) member.is_faulty = false;
  }

  // ---- Calls

  BankMember& AnyUp() {
    for (;;) {
      if (BankMember& member = dice_.From(members_); !member.stays_down) return member;
    }
  }

  absl::StatusOr<std::string> Send(Fiber& fiber, const BankMember& to, const std::string& method,
                                   const std::string& request, const std::string& key = "") {
    edge::Metadata metadata;
    if (!key.empty()) metadata.Add(edge::kIdempotencyKeyHeader, key);
    edge::GrpcChannel channel(fiber.scheduler(), network(), to.node.address());
    return ResponseOf(channel.Call(fiber, method, request, {fiber.now() + Seconds(5), &metadata}));
  }

  absl::Status Pay(Fiber& fiber, const Call& call) {
    ASSIGN_OR_RETURN(const std::string result, Send(fiber, AnyUp(), edge::kGroupProposeOnce,
                                                    PayRequest(call.payment).bytes, call.key));
    return Request<uint64_t>::Decode(result).status();
  }

  absl::StatusOr<uint64_t> Balance(Fiber& fiber, const BankMember& at, const BankPayment& of) {
    ASSIGN_OR_RETURN(const std::string result,
                     Send(fiber, at, edge::kGroupQuery, BalanceRequest(of).bytes));
    return Request<uint64_t>::Decode(result);
  }

  absl::Status Resolve(Fiber& fiber, const std::string& request) {
    return Send(fiber, AnyUp(), replica::kResolveEntryMethod, request).status();
  }

  absl::StatusOr<std::string> Page(Fiber& fiber, const BankMember& at, const std::string& path) {
    ASSIGN_OR_RETURN(edge::HttpResponse response,
                     edge::HttpClient(network(), at.node.address())
                         .Send(fiber, {"GET", path, {}, ""}, fiber.now() + Seconds(10)));
    RETURN_IF_ERROR(Require(response.status == 200, path + " fails: " + response.body));
    return std::move(response.body);
  }

  runtime::Network& network() { return desk_.environment(ShardId(0)).network; }

  // Returns the last error after 40 s.
  static absl::Status Await(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt) {
    for (const MonoTime end = fiber.now() + Seconds(40);; fiber.SleepFor(Milliseconds(300))) {
      absl::Status status = attempt();
      if (status.ok() || fiber.now() >= end) return status;
    }
  }

  Call NewCall(const std::string& account, uint32_t way = BankPayment::kByCommand) {
    ++calls_;
    return {{account, calls_ << 32 | dice_.Below(1 << 30), way}, absl::StrCat("call", calls_)};
  }

  // Repeats the call until it succeeds, and books it in the model.
  absl::Status Settle(Fiber& fiber, const Call& call) {
    balances_[call.payment.account] += call.payment.amount;
    return Await(fiber, [&] { return Pay(fiber, call); });
  }

  // ---- Oracles

  absl::Status AwaitFinding(Fiber& fiber, const std::string& check) {
    return Await(fiber, [&] {
      const std::string report = Send(fiber, AnyUp(), replica::kDiagnoseMethod, "").value_or("");
      return Require(absl::StrContains(report, check), "doctor does not report " + check);
    });
  }

  // Until all members that run are held, and returns the entry from doctor's advice.
  absl::StatusOr<std::string> AwaitHold(Fiber& fiber, const std::string& handler) {
    std::set<std::string> entries;
    const auto look = [&]() -> absl::Status {
      entries.clear();
      for (const BankMember& member : members_) {
        if (member.stays_down) continue;
        ASSIGN_OR_RETURN(const std::string report,
                         Send(fiber, member, replica::kDiagnoseMethod, ""));
        const std::string command = "lockstep entry skip ";
        const size_t at = report.find(command);
        RETURN_IF_ERROR(Require(at != std::string::npos && absl::StrContains(report, handler),
                                absl::StrCat("doctor names no crash in ", handler, ": ", report)));
        const std::string rest = report.substr(at + command.size());
        entries.insert(rest.substr(0, rest.find('"')));
      }
      return Same("number of held entries", entries.size(), 1);
    };
    RETURN_IF_ERROR(Await(fiber, look));
    return *entries.begin();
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

  absl::Status CheckAll(Fiber& fiber) {
    for (BankMember& member : members_) member.stays_down = false;
    for (const BankMember& member : members_) {
      const auto check = [&]() -> absl::Status {
        for (const auto& [account, expected] : balances_) {
          ASSIGN_OR_RETURN(const uint64_t balance, Balance(fiber, member, {account}));
          RETURN_IF_ERROR(Same("balance of " + account, balance, expected));
        }
        // Long enough for the members to compare their hashes.
        fiber.SleepFor(Milliseconds(600));
        ASSIGN_OR_RETURN(const std::string report,
                         Send(fiber, member, replica::kDiagnoseMethod, ""));
        return Require(absl::StrContains(report, R"("divergences":[])") &&
                           !absl::StrContains(report, "entry_held"),
                       "doctor still reports: " + report);
      };
      RETURN_IF_ERROR(Await(fiber, check));
    }
    return absl::OkStatus();
  }

  // ---- Rounds

  absl::Status CrashInPayment(Fiber& fiber) {
    const std::string account = dice_.From(kBankAccounts);
    auto way = static_cast<uint32_t>(dice_.Pick({0, 0, 1, 2}));
    if (account == kMainAccount && way == BankPayment::kByInbox) way = BankPayment::kByCommand;
    const Call fatal = NewCall(account, way);
    Arm(fatal.payment.amount,
        dice_.Pick({CrashCause::kArithmeticError, CrashCause::kSegmentationFault,
                    CrashCause::kBusError, CrashCause::kIllegalInstruction, CrashCause::kAbort,
                    CrashCause::kStackOverflow, CrashCause::kException, CrashCause::kOutOfMemory,
                    CrashCause::kEndlessLoop}));
    const auto round = dice_.Pick({&CrashRun::CrashAndSkip, &CrashRun::CrashAndSkip,
                                   &CrashRun::CrashAndSkip, &CrashRun::CrashAndRepair,
                                   &CrashRun::CrashSome, &CrashRun::CrashBehindAbsentMember});
    const std::vector<Call> others = {NewCall(account), NewCall(account), NewCall(account)};
    RETURN_IF_ERROR((this->*round)(fiber, fatal, others));
    for (const Call& other : others) RETURN_IF_ERROR(Settle(fiber, other));
    return absl::OkStatus();
  }

  // Until the fatal payment has reached a handler.
  absl::Status SendTogether(Fiber& fiber, const Call& fatal, std::vector<Call> calls) {
    calls.insert(calls.begin() + std::ssize(calls) / 2, fatal);
    const auto has_run = [&] { return std::ranges::any_of(members_, &BankMember::has_run_it); };
    fiber::Scope clients(fiber.scheduler());
    for (const Call& call : calls) {
      clients.Spawn("client", [&, call](Fiber& own) {
        while (!Pay(own, call).ok()) own.SleepFor(Milliseconds(200));
      });
    }
    for (const MonoTime end = fiber.now() + Seconds(40); !has_run() && fiber.now() < end;)
      fiber.SleepFor(Milliseconds(10));
    return Require(has_run(), "the payment reaches no handler");
  }

  static std::string HandlerOf(const BankPayment& payment) {
    if (payment.way == BankPayment::kByTimer) return "the timer later";
    return payment.way == BankPayment::kByInbox ? "the inbox incoming" : "the command Pay";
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
    if (dice_.OneIn(2) && cause_ != CrashCause::kOutOfMemory) {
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
    const auto await_refusal = [&](const BankMember& member) {
      return Await(fiber, [&] {
        return HasCode("crashing query", Balance(fiber, member, fatal).status(),
                       absl::StatusCode::kInternal);
      });
    };
    BankMember& member = dice_.From(members_);
    RETURN_IF_ERROR(await_refusal(member));
    if (!dice_.OneIn(3)) return absl::OkStatus();
    fiber.SleepFor(Seconds(60));
    if (dice_.OneIn(2)) {
      Disarm();
      return Await(fiber, [&] { return Balance(fiber, member, fatal).status(); });
    }
    member.crashes_left = 1;
    RETURN_IF_ERROR(await_refusal(member));
    fiber.SleepFor(Seconds(60));
    return await_refusal(member);
  }

  absl::Status CrashInUpgrade(Fiber& fiber) {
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

  sim::Stage& stage_;
  Dice dice_{stage_.seed()};
  const uint32_t slots_ = dice_.Pick({0u, 2u});
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "desk"});
  std::deque<BankMember> members_;
  uint64_t fatal_ = UINT64_MAX;  // the amount for which faulty members crash
  CrashCause cause_ = CrashCause::kNone;
  std::map<std::string, uint64_t> balances_;
  uint64_t calls_ = 0;
};

}  // namespace

void DirectCrashes(sim::Stage& stage) { stage.scenario().Make<CrashRun>(stage).Run(); }

}  // namespace lockstep::services
