// BankRun: three members of a CrashingBank, a supervisor that restarts them at once, and a model of
// the balances.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_BANK_RUN_H_
#define LOCKSTEP_WORKLOADS_SERVICES_BANK_RUN_H_

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "framework/replica/crash_file.h"
#include "workloads/services/api_cluster.h"
#include "workloads/services/crashing_bank.h"

namespace lockstep::services {

inline constexpr std::array kBankAccounts = {"a", "b", "c", "d", kMainAccount};

struct BankMember final {
  BankMember(sim::Stage& stage, uint64_t id, uint32_t slots,
             const std::function<void(BankMember&, uint64_t)>& fuse)
      : bank(
            slots, [this, fuse](uint64_t amount) { fuse(*this, amount); }, doubled_amount),
        node(stage, id, bank) {}

  uint64_t doubled_amount = 0;  // see CrashingBank
  const CrashingBank bank;
  ApiCluster::Member node;
  bool is_faulty = false;
  bool stays_down = false;
  bool has_run_it = false;
  int crashes_left = 0;
  bool loses_crashes = false;  // the file CRASHES, before its next start
  bool may_refuse = false;     // a replay, after which it stays down
  std::string refusal;
  fiber::Event* stop = nullptr;  // of its process
};

// Methods with a Fiber suspend, and are for the fibers of the operator's host.
class BankRun : public Judge {
 public:
  virtual ~BankRun() = default;

  void Run();

 protected:
  struct Call final {
    BankPayment payment;
    std::string key;
  };

  BankRun(sim::Stage& stage, bool needs_slots);

  // Begins when each account has a balance.
  virtual absl::Status Operate(Fiber& fiber) = 0;

  // As SIGTERM. The member then stays down.
  void Stop(Fiber& fiber, BankMember& member);
  // It gets the first member's program and flags. If all are faulty, it must skip what they have
  // skipped.
  absl::Status AddMember(Fiber& fiber, bool is_learner);
  // A handler of that member has met that amount.
  void Fuse(BankMember& member, uint64_t amount);
  // Makes all members faulty.
  void Arm(uint64_t amount, replica::CrashCause cause);
  void Disarm();

  BankMember& AnyUp();
  absl::StatusOr<std::string> Send(Fiber& fiber, const BankMember& to, const std::string& method,
                                   const std::string& request, const std::string& key = "");
  absl::Status Pay(Fiber& fiber, const Call& call);
  absl::StatusOr<uint64_t> Balance(Fiber& fiber, const BankMember& at, const BankPayment& of);
  absl::Status Resolve(Fiber& fiber, const std::string& request);
  absl::StatusOr<std::string> Page(Fiber& fiber, const BankMember& at, const std::string& path);
  // Returns the last error after 40 s.
  static absl::Status Await(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt);
  Call NewCall(const std::string& account, uint32_t way = BankPayment::kByCommand);
  // Repeats the call until it succeeds, and books it in the model.
  absl::Status Settle(Fiber& fiber, const Call& call);
  // Until the fatal payment has reached a handler.
  absl::Status SendTogether(Fiber& fiber, const Call& fatal, std::vector<Call> calls);

  absl::Status AwaitFinding(Fiber& fiber, const std::string& check);
  // Until all members that run are held, and returns the entry from doctor's advice.
  absl::StatusOr<std::string> AwaitHold(Fiber& fiber, const std::string& handler);
  static std::string HandlerOf(const BankPayment& payment);
  absl::Status AwaitRefusedQuery(Fiber& fiber, const BankMember& at, const BankPayment& of);
  // Starts all members. Each must have the model's balances, and report no hold or divergence.
  absl::Status CheckAll(Fiber& fiber);

  sim::Stage& stage_;
  Dice dice_{stage_.seed()};
  const uint32_t slots_;
  std::deque<BankMember> members_;
  replica::CrashCause cause_ = replica::CrashCause::kNone;
  std::function<void(BankMember&)> strike_;  // if set, it happens instead of the crash
  std::map<std::string, uint64_t> balances_;

 private:
  absl::Status Direct(Fiber& fiber);
  void StartIfDown(BankMember& member);
  absl::Status RunMember(Fiber& fiber, runtime::Environment& environment, BankMember& member);
  runtime::Network& network() { return desk_.environment(ShardId(0)).network; }

  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "desk"});
  uint64_t fatal_ = UINT64_MAX;  // the amount for which faulty members crash
  uint64_t calls_ = 0;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_BANK_RUN_H_
