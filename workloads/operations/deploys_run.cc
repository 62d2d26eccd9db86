// DeploysRun of runs.h.
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "lockstep/client.h"
#include "lockstep/service.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/simulated_store.h"
#include "sim/scenario/stage.h"
#include "workloads/operations/runs.h"

namespace lockstep::operations {
namespace {

constexpr char kLedgerAddress[] = "ledger:2379";
constexpr int kDeploys = 20;
constexpr int64_t kStrictDepositMax = 50;
constexpr Command<int64_t, int64_t> kDeposit{"Deposit"};
constexpr Query<std::string, int64_t> kBalance{"Balance"};

// Also the build id.
enum class Program : uint8_t { kOriginal = 1, kRebuilt, kStricter, kRetyped, kRenamed };

class LedgerService final : public Service {
 public:
  explicit LedgerService(Program program) : Service("ledger") {
    if (program == Program::kRetyped) {
      Keep(Table<std::string, uint64_t>{"balances"}, program);
    } else if (program == Program::kRenamed) {
      Keep(Table<std::string, int64_t>{"accounts"}, program);
    } else {
      Keep(Table<std::string, int64_t>{"balances"}, program);
    }
  }

 private:
  template <typename Number>
  void Keep(Table<std::string, Number> table, Program program) {
    Declare(table);
    Handle(kDeposit, [=](Transaction& tx, int64_t amount) -> absl::StatusOr<int64_t> {
      if (program == Program::kStricter && amount > kStrictDepositMax)
        return absl::OutOfRangeError("too much");
      table.Put(tx, "ann", table.Get(tx, "ann").value_or(0) + static_cast<Number>(amount));
      return amount;
    });
    Handle(kBalance, [=](View& view, const std::string& name) {
      return static_cast<int64_t>(table.Get(view, name).value_or(0));
    });
  }
};

class Deployer final {
 public:
  explicit Deployer(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment& environment) {
      Client client(environment, {.endpoints = {kLedgerAddress}});
      return Operate(fiber, client);
    });
    stage_.Await(Seconds(600), "the operator hangs", [this] { return !desk_.running(); });
  }

 private:
  absl::Status Operate(Fiber& fiber, Client& client) {
    for (int deploy = 0;; ++deploy) {
      Start(Program::kOriginal);
      RETURN_IF_ERROR(CheckBalance(client.Call(fiber, kBalance("ann"))));
      if (deploy == kDeploys) return absl::OkStatus();
      for (uint64_t left = 1 + Below(4); left > 0; --left) {
        ASSIGN_OR_RETURN(const int64_t amount,
                         client.Call(fiber, kDeposit(static_cast<int64_t>(1 + Below(100)))));
        balance_ += amount;
        has_large_deposit_ |= amount > kStrictDepositMax;
      }
      const bool is_clean = !stage_.Happens("nemesis.unclean_stop", Below(3) != 0);
      Stop(fiber, is_clean);
      const Program next =
          !is_clean && Below(2) == 0 ? Program::kStricter : static_cast<Program>(2 + Below(4));
      RETURN_IF_ERROR(TryProgram(fiber, client, next, is_clean));
    }
  }

  absl::Status TryProgram(Fiber& fiber, Client& client, Program program, bool was_stop_clean) {
    Start(program);
    const absl::StatusOr<int64_t> balance = client.Call(fiber, kBalance("ann"));
    const bool misreads = program >= Program::kRetyped;
    const bool differs = misreads || (program == Program::kStricter && has_large_deposit_);
    if (misreads && absl::StrContains(exit_.message(), "does not match the stored schema")) {
      stage_.Count({"deploys.schema_refused"});
    } else if (!was_stop_clean && absl::StrContains(exit_.message(), "replay refused") &&
               (differs || sim::Exempts(has_lost_power_, {"exemption.replay_after_power_loss"}))) {
      stage_.Count({"deploys.replay_refused"});
    } else {
      if (misreads) return absl::DataLossError("a program with other types was not refused");
      RETURN_IF_ERROR(CheckBalance(balance));
      stage_.Count({"deploys.accepted"});
      Stop(fiber, /*is_clean=*/true);
      return exit_;
    }
    return balance.ok() ? absl::DataLossError("a refused program has answered") : absl::OkStatus();
  }

  absl::Status CheckBalance(const absl::StatusOr<int64_t>& balance) const {
    RETURN_IF_ERROR(exit_);
    RETURN_IF_ERROR(balance.status());
    if (*balance == balance_) return absl::OkStatus();
    return absl::DataLossError(
        absl::StrCat("a deploy changed the balance: ", *balance, ", not ", balance_));
  }

  void Start(Program program) {
    exit_ = absl::OkStatus();
    is_stopping_ = false;
    host_.Boot([this, program](Fiber& fiber, runtime::Environment& environment) {
      replica::NodeOptions options;
      options.cluster = ClusterId(1);
      options.members[host_.id()] = {"ledger:2380"};
      options.client_listen = {kLedgerAddress};
      options.is_new_cluster = balance_ == 0;
      options.log.segment_bytes = 256 << 10;
      options.open_store = sim::OpenSimulatedRocks(host_);
      options.store_name = "db";
      options.replay.build = static_cast<uint64_t>(program);
      const LedgerService service(program);
      service.Configure(options);
      replica::NodeShared shared(1);
      fiber::Event stop;
      fiber::Scope signals(environment.scheduler);
      signals.Spawn("signal", [&](Fiber& own) {
        while (!is_stopping_) own.SleepFor(Milliseconds(10));
        stop.Set();
      });
      exit_ = replica::RunNode(fiber, environment, options, shared, stop);
    });
  }

  void Stop(Fiber& fiber, bool is_clean) {
    is_stopping_ = is_clean;
    if (is_clean) {
      has_large_deposit_ = has_lost_power_ = false;
    } else if (Below(2) == 0) {
      host_.Kill();
    } else {
      host_.PowerLoss();
      has_lost_power_ = true;
    }
    while (host_.state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(10));
  }

  uint64_t Below(uint64_t bound) { return stage_.Choose("operator.choice", random_, bound); }

  sim::Stage& stage_;
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "operator"});
  sim::SimNode& host_ = stage_.AddHost({NodeId(1), "ledger"});
  base::SequentialRandom random_{stage_.seed()};
  int64_t balance_ = 0;
  absl::Status exit_;
  bool is_stopping_ = false;
  // Since the last clean stop.
  bool has_large_deposit_ = false;
  bool has_lost_power_ = false;
};

}  // namespace

sim::RunOptions DeploysRun() {
  sim::FaultProfile profile = OperatorProfile();
  // Only a power loss that takes the recorded outcomes leaves entries unverified.
  profile.unsynced_lost_percent = {.on_ppm = sim::kMillion, .low = 50, .high = 100};
  return sim::DirectedBy<Deployer>("deploys", profile);
}

}  // namespace lockstep::operations
