// SettingsCheck: finds commands whose effect depends on a setting, which members may set
// differently.
#ifndef LOCKSTEP_SIM_SCENARIO_SETTINGS_CHECK_H_
#define LOCKSTEP_SIM_SCENARIO_SETTINGS_CHECK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "lockstep/setting.h"
#include "sim/scenario/replayed_machine.h"

namespace lockstep::sim {

// Applies each command to a second machine while the settings have other values.
class SettingsCheck final {
 public:
  // The variables of the settings must outlive it.
  SettingsCheck(std::vector<Setting> settings, std::unique_ptr<machine::StateMachine> machine,
                size_t stack_bytes);

  // `usual` is the outcome with the settings as they are, and has its changes. Returns the verdict.
  absl::Status Apply(std::string_view command, const machine::ApplyContext& entry,
                     const ReplayedMachine::Outcome& usual);
  // A difference shows at the next command that reads it.
  void Migrate(uint32_t version, const machine::ApplyContext& entry);

 private:
  void WithOtherValues(uint64_t choice, absl::FunctionRef<void()> work);

  const std::vector<Setting> settings_;
  // By setting. Each exchanges the variable with another value.
  std::vector<std::vector<std::function<void()>>> swaps_;
  // By command, so that its values stay the same when shrinking removes others.
  std::map<std::string, uint64_t> uses_;
  ReplayedMachine machine_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_SETTINGS_CHECK_H_
