// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_MUTANTS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A part is taken although its transaction was settled as aborted.
inline constexpr Id kM446PartTakenAfterSettle{446};
// Settling a transaction removes the refusals of others at that key.
inline constexpr Id kM447RefusalReplacesAnother{447};
// A vote is dropped when its own part is resolved, although other parts may be open.
inline constexpr Id kM448VoteGoesWhenResolved{448};
// A part that is sent again is not looked for among those that are done.
inline constexpr Id kM450ResentPartRunsAgain{450};
// Writers do not look for read locks.
inline constexpr Id kM452ReadLocksIgnored{452};
// Read locks are not loaded at a restart.
inline constexpr Id kM453ReadLocksNotLoaded{453};
// Readers do not look for locks.
inline constexpr Id kM456ReaderIgnoresLocks{456};
// A resolution writes its first keys only.
inline constexpr Id kM457ResolutionEndsEarly{457};
// The deletion of a range overlooks keys that open transactions are about to insert.
inline constexpr Id kM460RangeDeletionIgnoresLocks{460};
// Reads are checked although the versions that would refute them are swept.
inline constexpr Id kM461ValidatedBehindHorizon{461};
// A range is released while a transaction has locks in it.
inline constexpr Id kM530ReleasedWithVotes{530};
// A partition says "never" about a key that it has given away.
inline constexpr Id kM531SettledOutsideRange{531};
// A transaction that is sent again after a split is taken for a new one.
inline constexpr Id kM532RepeatedAcrossSplit{532};
// The source of a split drops the rows that it keeps, too.
inline constexpr Id kM533DropsBothHalves{533};
// A split copies the rows of the other half, too.
inline constexpr Id kM534ExportsBothHalves{534};
// A range is released before its last writes are copied.
inline constexpr Id kM535ReleasedBeforeCopied{535};
// The change feed trusts a journal that lacks the rows of a split or merge.
inline constexpr Id kM540FeedTrustsJournal{540};
// The change feed has only the last change of a key in each page.
inline constexpr Id kM541FeedSkipsOverwritten{541};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_MUTANTS_H_
