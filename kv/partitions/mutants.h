// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_KV_PARTITIONS_MUTANTS_H_
#define LOCKSTEP_KV_PARTITIONS_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A transaction commits at the stamp of its first part's vote.
inline constexpr Id kM445CommittedAtFirstVote{445};
// A reader passes a lock if its own replicas do not show the other parts' votes yet.
inline constexpr Id kM449FollowerJudgesLock{449};
// A part that does not answer counts as refused.
inline constexpr Id kM451SilenceTakenForAbort{451};
// The gateway repeats a transaction that has a conflict, with its old reads.
inline constexpr Id kM454ConflictRepeatedBlindly{454};
// Each page of a scan is read at a stamp of its own.
inline constexpr Id kM455PagesOfDifferentStamps{455};
// Who waits for a lock resolves it by the votes that there are so far.
inline constexpr Id kM475ResolvedWithoutAllVotes{475};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_KV_PARTITIONS_MUTANTS_H_
