// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_KV_STATE_MUTANTS_H_
#define LOCKSTEP_KV_STATE_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A read at an old revision sees the newest value.
inline constexpr Id kM72RangeIgnoresRevision{72};
// A key created again continues its old version.
inline constexpr Id kM73DeleteKeepsVersion{73};
// A read in a transaction misses its earlier writes.
inline constexpr Id kM74TxnReadsBeforeOwnWrites{74};
// A full list of older versions is not stored.
inline constexpr Id kM76OlderVersionsForgotten{76};
// A deleted key stays in the cache of recent ones.
inline constexpr Id kM77DeletedKeyRemembered{77};
// Transactions put although there is no space.
inline constexpr Id kM78QuotaIgnoredByTxn{78};
// A tick is applied whatever the lease time was when it was proposed.
inline constexpr Id kM307StaleTickApplied{307};
// Whoever comes to lead counts the time since the last tick twice.
inline constexpr Id kM301LeaderCountsTwice{301};
// A key that is put with another lease, or without one, stays with its old one, too.
inline constexpr Id kM302KeyKeepsOldLease{302};
// Each key of a lease is deleted in a revision of its own.
inline constexpr Id kM303LeaseEndsInPieces{303};
// A renewal changes what a replica has in memory and not what it stores.
inline constexpr Id kM304RenewalForgottenByRestart{304};
// What a tick took too long is not taken off the time of the leases that count from it.
inline constexpr Id kM305SlowTickShortens{305};
// Whoever comes to lead renews all leases.
inline constexpr Id kM306LeaderRenewsAll{306};
// What a user may do stays as it was when it was first asked for.
inline constexpr Id kM320RightsMadeOnce{320};
// Nobody looks into transactions within transactions for what a user may not do.
inline constexpr Id kM321NestedTxnUnchecked{321};
// Tokens outlive the password that they were given for.
inline constexpr Id kM322TokenOutlivesPassword{322};
// Whoever may read a key may read all behind it.
inline constexpr Id kM324OpenEndedRangeIsItsFirstKey{324};
// After a restart, or a snapshot, roles permit nothing.
inline constexpr Id kM325PermissionsNotLoaded{325};
// Members that compare their keys hash what they have now, not what they had at the revision.
inline constexpr Id kM360HashesThePresent{360};
// Members that compare their keys do not look at the values.
inline constexpr Id kM361ValuesNotHashed{361};
// Of a user's keys the versions that were replaced count, too.
inline constexpr Id kM370ReplacedVersionsCount{370};
// What transactions within transactions put takes no space of a user's.
inline constexpr Id kM372NestedPutsWeighNothing{372};
// Watches are not told of deletions at the compacted revision.
inline constexpr Id kM313TombstoneLostToWatches{313};
// A page of changes ends within a revision.
inline constexpr Id kM314RevisionSplitForWatches{314};
// A restart takes back a compaction of the newest revision.
inline constexpr Id kM424LoadForgetsLastCompaction{424};
// The cache of recent keys keeps a version beside the one that replaces it.
inline constexpr Id kM481ReplacedVersionRemembered{481};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_KV_STATE_MUTANTS_H_
