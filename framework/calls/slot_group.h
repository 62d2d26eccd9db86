// The Raft group of a slot.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_SLOT_GROUP_H_
#define LOCKSTEP_FRAMEWORK_CALLS_SLOT_GROUP_H_

#include <cstdint>

#include "framework/base/ids.h"

namespace lockstep::service {

// Logs and metrics show slot 3 as group 1003. REQUIRES: slot > 0.
inline GroupId GroupOfSlot(uint32_t slot) { return GroupId(1000 + slot); }

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_SLOT_GROUP_H_
