#include "workloads/services/bank_run.h"

#include <algorithm>
#include <new>
#include <set>
#include <system_error>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/replica/crash_report.h"

namespace lockstep::services {

using replica::CrashCause;

BankRun::BankRun(sim::Stage& stage, bool needs_slots)
    : stage_(stage), slots_(needs_slots ? 2 : dice_.Pick({0u, 2u})) {
  // The model forgets no key.
  stage.world().draws().FixLimit("idempotency.bytes", 1 << 20);
  for (uint64_t id = 1; id <= 3; ++id)
    members_.emplace_back(stage, id, slots_, std::bind_front(&BankRun::Fuse, this));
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

void BankRun::Run() {
  stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Direct(fiber); });
  stage_.Await(Seconds(900), "a round hangs", [this] { return !desk_.running(); });
}

absl::Status BankRun::Direct(Fiber& fiber) {
  fiber::Scope supervisor(fiber.scheduler());
  supervisor.Spawn("supervisor", [this](Fiber& own) {
    for (;; own.SleepFor(Milliseconds(150))) {
      for (BankMember& member : members_) StartIfDown(member);
    }
  });
  for (const char* account : kBankAccounts) RETURN_IF_ERROR(Settle(fiber, NewCall(account)));
  return Operate(fiber);
}

void BankRun::StartIfDown(BankMember& member) {
  ApiCluster::Member& node = member.node;
  if (member.stays_down || node.host.state() != sim::SimNode::State::kOff) return;
  node.options.is_new_cluster &= node.shared == nullptr;
  node.shared = std::make_unique<replica::NodeShared>(1);
  const auto program = [this, &member](Fiber& fiber, runtime::Environment& own) {
    return RunMember(fiber, own, member);
  };
  stage_.After(node.host, Duration(0), [this, &node, program] { stage_.Boot(node.host, program); });
}

absl::Status BankRun::RunMember(Fiber& fiber, runtime::Environment& environment,
                                BankMember& member) {
  if (std::exchange(member.loses_crashes, false))
    RETURN_IF_ERROR(environment.disk.Remove(fiber, "shard-0/CRASHES"));
  fiber::Event stop;
  member.stop = &stop;
  const absl::Cleanup forget = [&member] { member.stop = nullptr; };
  absl::Status ended =
      replica::RunNode(fiber, environment, member.node.options, *member.node.shared, stop);
  if (absl::StartsWith(ended.message(), "Apply threw")) return absl::OkStatus();
  if (!member.may_refuse || !absl::StrContains(ended.message(), "replay refused")) return ended;
  member.refusal = std::string(ended.message());
  member.stays_down = true;
  return absl::OkStatus();
}

void BankRun::Stop(Fiber& fiber, BankMember& member) {
  member.stays_down = true;
  // The supervisor may be starting it at this instant.
  do {
    stage_.After(member.node.host, Duration(0), [&member] {
      if (member.stop != nullptr && member.node.host.running()) member.stop->Set();
    });
    fiber.SleepFor(Milliseconds(50));
  } while (member.node.host.state() != sim::SimNode::State::kOff);
}

absl::Status BankRun::AddMember(Fiber& fiber, bool is_learner) {
  const BankMember& founder = members_.front();
  BankMember& added =
      members_.emplace_back(stage_, 4, slots_, std::bind_front(&BankRun::Fuse, this));
  added.stays_down = true;
  added.is_faulty = std::ranges::count(members_, true, &BankMember::is_faulty) == 3;
  RETURN_IF_ERROR(
      Await(fiber, [&] { return added.node.Join(fiber, network(), founder.node, is_learner); }));
  added.node.Deploy(added.bank);
  added.doubled_amount = founder.doubled_amount;
  replica::NodeOptions& options = added.node.options;
  options.replay = founder.node.options.replay;
  options.protocol_version_max = founder.node.options.protocol_version_max;
  options.skip_entries = founder.node.options.skip_entries;
  options.fiber_stack_bytes = founder.node.options.fiber_stack_bytes;
  return CheckAll(fiber);
}

void BankRun::Fuse(BankMember& member, uint64_t amount) {
  if (amount != fatal_ || !member.node.host.running()) return;
  // The trial in a pause has the same index as the migration, but is a query.
  const Fiber* const caller = member.node.host.environment(ShardId(0)).scheduler.current();
  const bool is_of_upgrade = amount == kMigrateAmount || amount == kBackfillAmount;
  if (is_of_upgrade && caller->name() != "replica.apply") return;
  member.has_run_it = true;
  if (strike_) return strike_(member);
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
  if (cause_ != CrashCause::kEndlessLoop && cause_ != CrashCause::kSilentEnd)
    replica::RecordCrashOfRunningCall(cause_);
  member.node.host.Kill();
}

void BankRun::Arm(uint64_t amount, CrashCause cause) {
  fatal_ = amount;
  cause_ = cause;
  for (BankMember& member : members_) {
    member.is_faulty = true;
    member.has_run_it = false;
    member.crashes_left = cause == CrashCause::kOutOfMemory ? 2 : 1;
    // The first end is not watched.
    if (cause == CrashCause::kSilentEnd) member.crashes_left += replica::kSilentEndsMax;
  }
}

void BankRun::Disarm() {
  for (BankMember& member : members_) member.is_faulty = false;
}

BankMember& BankRun::AnyUp() {
  for (;;) {
    if (BankMember& member = dice_.From(members_); !member.stays_down) return member;
  }
}

absl::StatusOr<std::string> BankRun::Send(Fiber& fiber, const BankMember& to,
                                          const std::string& method, const std::string& request,
                                          const std::string& key) {
  edge::Metadata metadata;
  if (!key.empty()) metadata.Add(edge::kIdempotencyKeyHeader, key);
  edge::GrpcChannel channel(fiber.scheduler(), network(), to.node.address());
  return ResponseOf(channel.Call(fiber, method, request, {fiber.now() + Seconds(5), &metadata}));
}

absl::Status BankRun::Pay(Fiber& fiber, const Call& call) {
  ASSIGN_OR_RETURN(const std::string result, Send(fiber, AnyUp(), edge::kGroupProposeOnce,
                                                  PayRequest(call.payment).bytes, call.key));
  return Request<uint64_t>::Decode(result).status();
}

absl::StatusOr<uint64_t> BankRun::Balance(Fiber& fiber, const BankMember& at,
                                          const BankPayment& of) {
  ASSIGN_OR_RETURN(const std::string result,
                   Send(fiber, at, edge::kGroupQuery, BalanceRequest(of).bytes));
  return Request<uint64_t>::Decode(result);
}

absl::Status BankRun::Resolve(Fiber& fiber, const std::string& request) {
  return Send(fiber, AnyUp(), replica::kResolveEntryMethod, request).status();
}

absl::StatusOr<std::string> BankRun::Page(Fiber& fiber, const BankMember& at,
                                          const std::string& path) {
  ASSIGN_OR_RETURN(edge::HttpResponse response,
                   edge::HttpClient(network(), at.node.address())
                       .Send(fiber, {"GET", path, {}, ""}, fiber.now() + Seconds(10)));
  RETURN_IF_ERROR(Require(response.status == 200, path + " fails: " + response.body));
  return std::move(response.body);
}

absl::Status BankRun::Await(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt) {
  for (const MonoTime end = fiber.now() + Seconds(40);; fiber.SleepFor(Milliseconds(300))) {
    absl::Status status = attempt();
    if (status.ok() || fiber.now() >= end) return status;
  }
}

BankRun::Call BankRun::NewCall(const std::string& account, uint32_t way) {
  ++calls_;
  return {{account, calls_ << 32 | dice_.Below(1 << 30), way}, absl::StrCat("call", calls_)};
}

absl::Status BankRun::Settle(Fiber& fiber, const Call& call) {
  balances_[call.payment.account] += call.payment.amount;
  return Await(fiber, [&] { return Pay(fiber, call); });
}

absl::Status BankRun::AwaitFinding(Fiber& fiber, const std::string& check) {
  return Await(fiber, [&] {
    const std::string report = Send(fiber, AnyUp(), replica::kDiagnoseMethod, "").value_or("");
    return Require(absl::StrContains(report, check), "doctor does not report " + check);
  });
}

absl::StatusOr<std::string> BankRun::AwaitHold(Fiber& fiber, const std::string& handler) {
  std::set<std::string> entries;
  const auto look = [&]() -> absl::Status {
    entries.clear();
    for (const BankMember& member : members_) {
      if (member.stays_down) continue;
      ASSIGN_OR_RETURN(const std::string report, Send(fiber, member, replica::kDiagnoseMethod, ""));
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

absl::Status BankRun::AwaitRefusedQuery(Fiber& fiber, const BankMember& at, const BankPayment& of) {
  return Await(fiber, [&] {
    return HasCode("crashing query", Balance(fiber, at, of).status(), absl::StatusCode::kInternal);
  });
}

absl::Status BankRun::CheckAll(Fiber& fiber) {
  for (BankMember& member : members_) member.stays_down = false;
  for (const BankMember& member : members_) {
    const auto check = [&]() -> absl::Status {
      for (const auto& [account, expected] : balances_) {
        ASSIGN_OR_RETURN(const uint64_t balance, Balance(fiber, member, {account}));
        RETURN_IF_ERROR(Same("balance of " + account, balance, expected));
      }
      // Long enough for the members to compare their hashes.
      fiber.SleepFor(Milliseconds(600));
      ASSIGN_OR_RETURN(const std::string report, Send(fiber, member, replica::kDiagnoseMethod, ""));
      return Require(absl::StrContains(report, R"("divergences":[])") &&
                         !absl::StrContains(report, "entry_held"),
                     "doctor still reports: " + report);
    };
    RETURN_IF_ERROR(Await(fiber, check));
  }
  return absl::OkStatus();
}

absl::Status BankRun::SendTogether(Fiber& fiber, const Call& fatal, std::vector<Call> calls) {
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

std::string BankRun::HandlerOf(const BankPayment& payment) {
  if (payment.way == BankPayment::kByTimer) return "the timer later";
  return payment.way == BankPayment::kByInbox ? "the inbox incoming" : "the command Pay";
}

}  // namespace lockstep::services
