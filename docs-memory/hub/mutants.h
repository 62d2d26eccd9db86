// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_MUTANTS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A pull tells the winner and no conflicts.
inline constexpr Id kM64ConflictsNotPulled{64};
// A page's checkpoint is beyond what is in it.
inline constexpr Id kM66CheckpointAfterFilter{66};
// The hub forgets that a document was deleted.
inline constexpr Id kM104TombstoneForgotten{104};
// The hub does not remember what it has processed.
inline constexpr Id kM105PushAppliedTwice{105};
// A token reaches every tenant.
inline constexpr Id kM106TenantIgnored{106};
// A purged deletion is never told to who was away.
inline constexpr Id kM190PullFromBelowTheFloor{190};
// An old change brings a purged document back.
inline constexpr Id kM191PurgedDocumentRisesAgain{191};
// A document goes when its last version had to.
inline constexpr Id kM192ExpiryOfAnOldVersion{192};
// Old versions go although they are still in use.
inline constexpr Id kM193VersionsOfHeadsTrimmed{193};
// A restored hub believes checkpoints of before.
inline constexpr Id kM194OldEpochAccepted{194};
// A second life takes changes of the first.
inline constexpr Id kM200NewLifeTakesOldChanges{200};
// Who lags tells what was purged elsewhere.
inline constexpr Id kM203FloorOfAnotherReplica{203};
// What may have been deleted begins anew.
inline constexpr Id kM205AgainTakenForNew{205};
// Each event of a page resumes behind it.
inline constexpr Id kM206EventsResumeTooFar{206};
// The hub takes what was made of an erased document.
inline constexpr Id kM252ErasedDocumentRisesAgain{252};
// That a document was erased is forgotten some time.
inline constexpr Id kM253ErasureForgotten{253};
// Who listens while there is no leader is told so by a status that ends it for good.
inline constexpr Id kM300ListenersSentAway{300};
// An update overwrites what was written since its plan.
inline constexpr Id kM410LostUpdate{410};
// A retry with the same request id is applied again.
inline constexpr Id kM411RetryAppliedAgain{411};
// A refused write leaves its first documents changed.
inline constexpr Id kM412CommitNotAtomic{412};
// A find skips one document between two pages.
inline constexpr Id kM413PageSkipsADocument{413};
// A node that lags answers a find from what it has.
inline constexpr Id kM414StaleRead{414};
// A write ignores expect_rev.
inline constexpr Id kM415ExpectedRevisionIgnored{415};
// The hub makes a revision that is smaller than the one it replaces.
inline constexpr Id kM416RevisionFromClockAlone{416};
// Commits are proposed while members are too old to apply them.
inline constexpr Id kM417CommitBesideOlderMembers{417};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_MUTANTS_H_
