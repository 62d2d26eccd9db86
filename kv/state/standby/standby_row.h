// The stored state of a standby of etcd, in kPrimary:
//
//   00 "standby"                internal::StandbyState
//   00 "standby-part" index:4   a part of a large step
#ifndef LOCKSTEP_KV_STATE_STANDBY_STANDBY_ROW_H_
#define LOCKSTEP_KV_STATE_STANDBY_STANDBY_ROW_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/proto/standby.pb.h"

namespace lockstep::kv {

using internal::StandbyLeases;
using internal::StandbyState;
using internal::StandbyStep;
using internal::StandbyVersion;

// Without the row, the phase is NONE. DATA_LOSS: it is malformed. Suspends.
absl::StatusOr<StandbyState> ReadStandbyState(Fiber& fiber, const machine::StoreView& view);
void WriteStandbyState(const StandbyState& state, machine::StoreTransaction& store);
std::string StandbyPartKey(uint32_t index);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_STANDBY_STANDBY_ROW_H_
