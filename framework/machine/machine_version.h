// The state machine version that a group has agreed on, as a row of its state.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_MACHINE_VERSION_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_MACHINE_VERSION_H_

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

// The version of a machine that declares none, and of a state without the row.
inline constexpr uint32_t kFirstMachineVersion = 1;
// For StateMachine::MachineVersionNeeded: this program does not know the command.
inline constexpr uint32_t kUnknownMachineVersion = UINT32_MAX;
// In Column::kSystem. The value is decimal.
inline constexpr std::string_view kMachineVersionKey = "version";

// Tells Query, Load and a leader's duty whether the view is from before or after a migration.
inline absl::StatusOr<uint32_t> ReadMachineVersion(Fiber& fiber, const StoreView& view) {
  const auto row = view.Get(fiber, Column::kSystem, kMachineVersionKey);
  if (!row.ok()) return row.status();
  uint32_t version = kFirstMachineVersion;
  if (row->has_value() && !absl::SimpleAtoi(**row, &version)) {
    return absl::DataLossError("the row of the state machine version is malformed");
  }
  return version;
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_MACHINE_VERSION_H_
