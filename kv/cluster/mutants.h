// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_KV_CLUSTER_MUTANTS_H_
#define LOCKSTEP_KV_CLUSTER_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A clock that leads again goes on from its own memory, and not from the stored bound.
inline constexpr Id kM444ClockResumesFromMemory{444};
// A removed member stops although other groups than the main one still have it.
inline constexpr Id kM462RemovedMemberLeavesEarly{462};
// The system group drops a removed member that has yet to learn of a new group of which it is a
// voter.
inline constexpr Id kM479SystemGroupDropsMemberEarly{479};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_KV_CLUSTER_MUTANTS_H_
