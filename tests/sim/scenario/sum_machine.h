// A state machine that adds numbers, with the mistakes that the simulation must find.
#ifndef LOCKSTEP_TESTS_SIM_SCENARIO_SUM_MACHINE_H_
#define LOCKSTEP_TESTS_SIM_SCENARIO_SUM_MACHINE_H_

#include <chrono>
#include <stdexcept>
#include <string>

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "lockstep/simulation.h"

namespace lockstep::sim::testing {

inline constexpr marks::Mark kMarkAdded{"sum.added"};
inline constexpr marks::Mark kMarkDoubled{"sum.doubled"};

enum class Mistake {
  kNone,
  kAddsOneMore,
  kStaleCache,
  kStoresHash,
  kStoresAddress,
  kReadsClock,
  kApplyThrows,
  kQueryThrows,
  kDeepRecursion,
  kIgnoresVersion,
};

// A command is a number. Version 2 stores the sum under another key, and has the command "double".
class SumMachine final : public machine::StateMachine {
 public:
  explicit SumMachine(Mistake mistake = Mistake::kNone, uint32_t version = 1)
      : mistake_(mistake), version_(version) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    const bool doubles = command == "double";
    if (doubles && version_ == 1) return "unknown command";
    const uint32_t version =
        mistake_ == Mistake::kIgnoresVersion ? version_ : context.machine_version();
    ASSIGN_OR_RETURN(cached_, Read(fiber, context.store(), version));
    cached_ += doubles ? cached_ : std::stoull(std::string(command));
    marks::Reach(doubles ? kMarkDoubled : kMarkAdded);
    if (command == "7") MakeMistake(context.store());
    context.store().Put(kColumn, KeyOf(version), absl::StrCat(cached_));
    return absl::StrCat(cached_, " at ", context.time().ns);
  }

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    if (mistake_ == Mistake::kQueryThrows) throw std::runtime_error("no sum");
    if (mistake_ == Mistake::kStaleCache) return absl::StrCat(cached_);
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    ASSIGN_OR_RETURN(const uint64_t sum, Read(fiber, view, version));
    return absl::StrCat(sum);
  }

  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }

  // Proposes a command that clients send, too.
  void LeaderDuty(Fiber& fiber, machine::Proposer& proposer) override {
    for (;;) {
      fiber.SleepFor(Seconds(1));
      proposer.Propose(fiber, "1", fiber.now() + Seconds(1)).IgnoreError();
    }
  }

  uint32_t HighestMachineVersion() const override { return version_; }
  uint32_t MachineVersionNeeded(std::string_view command) const override {
    return command == "double" ? version_ : 1;
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    ASSIGN_OR_RETURN(const uint64_t sum, Read(fiber, context.store(), version - 1));
    context.store().Put(kColumn, KeyOf(version), absl::StrCat(sum));
    return absl::OkStatus();
  }

 private:
  static constexpr machine::Column kColumn = machine::Column::kPrimary;

  static std::string KeyOf(uint32_t version) { return absl::StrCat("sum", version); }

  static absl::StatusOr<uint64_t> Read(Fiber& fiber, const machine::StoreView& view,
                                       uint32_t version) {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, kColumn, KeyOf(version)));
    return std::stoull(row.value_or("0"));
  }

  // Without the attribute, ASan would keep the frames on the heap.
  [[gnu::noinline, gnu::no_sanitize_address]] static int UseStack(int kibibytes) {
    volatile char frame[1024] = {};
    if (kibibytes > 0) frame[UseStack(kibibytes - 1)] = 0;
    return frame[0];
  }

  void MakeMistake(machine::StoreTransaction& store) {
    const auto put = [&](auto value) { store.Put(kColumn, "odd", absl::StrCat(value)); };
    if (mistake_ == Mistake::kAddsOneMore) ++cached_;
    if (mistake_ == Mistake::kStoresHash) put(absl::Hash<std::string>()("seven"));
    if (mistake_ == Mistake::kStoresAddress) put(reinterpret_cast<uintptr_t>(this));
    if (mistake_ == Mistake::kReadsClock)
      put(std::chrono::system_clock::now().time_since_epoch().count());
    if (mistake_ == Mistake::kDeepRecursion) put(UseStack(2000));
    if (mistake_ == Mistake::kApplyThrows) throw std::runtime_error("seven is unlucky");
  }

  const Mistake mistake_;
  const uint32_t version_;
  uint64_t cached_ = 0;
};

struct SumService final : NodeService {
  explicit SumService(Mistake its_mistake = Mistake::kNone, uint32_t its_version = 1)
      : mistake(its_mistake), version(its_version) {}

  std::string name() const override { return "sum"; }
  void Configure(replica::NodeOptions& options) const override {
    options.make_machine = [this] { return std::make_unique<SumMachine>(mistake, version); };
    if (stack_bytes > 0) options.fiber_stack_bytes = stack_bytes;
  }

  Mistake mistake;
  uint32_t version;
  size_t stack_bytes = 0;
};

}  // namespace lockstep::sim::testing

#endif  // LOCKSTEP_TESTS_SIM_SCENARIO_SUM_MACHINE_H_
