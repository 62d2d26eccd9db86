// The service that RolloutsRun deploys. Its builds differ in a bonus for large amounts.
#ifndef LOCKSTEP_WORKLOADS_OPERATIONS_SAVINGS_H_
#define LOCKSTEP_WORKLOADS_OPERATIONS_SAVINGS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <tuple>

#include "lockstep/service.h"

namespace lockstep::operations {

inline constexpr int64_t kPlainSavingMax = 50;  // a larger amount gets the bonus

using Saving = std::tuple<std::string, int64_t>;  // account, amount
using Receipt = std::tuple<int64_t, int64_t>;     // the balance before and after

inline std::string SaverOf(const Saving& saving) { return std::get<0>(saving); }
inline std::string WholeName(const std::string& account) { return account; }

inline constexpr Command<Saving, Receipt> kSave{"save", SaverOf};
inline constexpr Query<std::string, int64_t> kSavings{"savings", WholeName};
inline constexpr Command<std::string, Empty> kRemind{"remind", WholeName};

// One with another bonus has forgotten to raise its version, or to ask for the agreed one.
// The id stays if only a setting changes.
struct SavingsBuild final {
  bool operator==(const SavingsBuild&) const = default;

  uint64_t id = 1;
  int64_t bonus = 0;  // for a large amount
  uint32_t version = 1;
  bool has_reminders = false;  // a timer, and the method that sets it
};

class SavingsService final : public Service {
 public:
  SavingsService(SavingsBuild build, uint32_t slots, const std::function<void()>& on_large_amount);
};

struct SavingsPace final {
  bool is_stuck = false;  // Apply does not return
  Duration load_time{};   // stands for a large state
};

// The same as a plain state machine, for the same client. Borrows `pace`.
std::unique_ptr<machine::StateMachine> MakeSavingsMachine(int64_t bonus,
                                                          std::function<void()> on_large_amount,
                                                          const SavingsPace& pace);

}  // namespace lockstep::operations

#endif  // LOCKSTEP_WORKLOADS_OPERATIONS_SAVINGS_H_
