// Names the limits that a run has shrunk (framework/base/tunable.h).
#ifndef LOCKSTEP_SIM_SMALL_LIMITS_H_
#define LOCKSTEP_SIM_SMALL_LIMITS_H_

#include <string>

#include "sim/tape.h"

namespace lockstep::sim {

// A line for a failure report, such as "limits: kv.delete_chunk_keys=2\n", after `indent`. Empty if
// all limits on the tape have their usual values.
std::string SmallLimitsLine(const Tape& tape, const std::string& indent = "");

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SMALL_LIMITS_H_
