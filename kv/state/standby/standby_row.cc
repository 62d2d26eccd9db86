#include "kv/state/standby/standby_row.h"

#include <string_view>

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"

namespace lockstep::kv {
namespace {

constexpr std::string_view kStandbyKey{"\0standby", 8};

}  // namespace

absl::StatusOr<StandbyState> ReadStandbyState(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, kStandbyKey));
  StandbyState state;
  if (row && !(state.ParseFromString(*row) && StandbyState::Phase_IsValid(state.phase())))
    return absl::DataLossError("malformed state of a standby");
  return state;
}

void WriteStandbyState(const StandbyState& state, machine::StoreTransaction& store) {
  store.Put(machine::Column::kPrimary, kStandbyKey, state.SerializeAsString());
}

std::string StandbyPartKey(uint32_t index) {
  std::string key = std::string(kStandbyKey) + "-part";
  base::AppendBigEndian(index, sizeof(index), key);
  return key;
}

}  // namespace lockstep::kv
