// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_MUTANTS_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// Requests that are refused for a user's rate count towards it.
inline constexpr Id kM363RefusedRequestCounts{363};
// The audit log is written and not synced.
inline constexpr Id kM364AuditLogNotSynced{364};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_MUTANTS_H_
