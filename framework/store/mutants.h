// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_FRAMEWORK_STORE_MUTANTS_H_
#define LOCKSTEP_FRAMEWORK_STORE_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// Only sorted tables are sealed.
inline constexpr Id kM122SmallFilesInClear{122};
// A row of a file that is not open reads as empty.
inline constexpr Id kM188ClosedFileHoldsNothing{188};
// A snapshot's chunks are of different instants.
inline constexpr Id kM210SnapshotNotPinned{210};
// One job without space fails all later ones.
inline constexpr Id kM290SpaceErrorStays{290};
// A flush that found no space is not tried again.
inline constexpr Id kM292FlushNotRetried{292};
// A file system without direct reads counts as a device that fails, and that in time as damage.
inline constexpr Id kM270DirectReadsDemanded{270};
// What a failed data sync has made of the manifest is read when the database is opened again.
inline constexpr Id kM272TornManifestStays{272};
// A point read of a pinned view finds what was written after it.
inline constexpr Id kM420ViewReadsNewestVersion{420};
// A new key is linked behind the one before it, without a look at what follows there.
inline constexpr Id kM421KeyInsertedOutOfOrder{421};
// A memtable leaves out a new key when it sorts them, so that only point reads find it.
inline constexpr Id kM470NewKeyNotSorted{470};
// A walk over a batch does not see the batch's latest changes.
inline constexpr Id kM471WalkSkipsLatestChanges{471};
// A seek forgets that the walk before it failed.
inline constexpr Id kM473SeekClearsError{473};
// A flush leaves the deferred rows in memory, so files have rows without their applied index.
inline constexpr Id kM477FlushOmitsDeferredRows{477};
// A pinned view sees later commits among the deferred rows.
inline constexpr Id kM478DeferredRowsNotPinned{478};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_FRAMEWORK_STORE_MUTANTS_H_
