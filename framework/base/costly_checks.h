// Checks of invariants that cost too much for production, such as a walk over a whole table.
//
//   if (base::AreCostlyChecksOn()) CheckIndexMatchesRows();
//
// Such a check must not change anything, suspend or draw a random number. Otherwise the simulator
// would run other code than production does.
#ifndef LOCKSTEP_FRAMEWORK_BASE_COSTLY_CHECKS_H_
#define LOCKSTEP_FRAMEWORK_BASE_COSTLY_CHECKS_H_

#include "framework/base/tunable.h"

namespace lockstep::base {

// True while this thread runs a simulation.
inline bool AreCostlyChecksOn() { return limits::current_tuner != nullptr; }

}  // namespace lockstep::base

#endif  // LOCKSTEP_FRAMEWORK_BASE_COSTLY_CHECKS_H_
