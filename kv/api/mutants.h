// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_KV_API_MUTANTS_H_
#define LOCKSTEP_KV_API_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// Linearizable ranges are served without ReadIndex.
inline constexpr Id kM75StaleSerializableRead{75};
// A token is good on the member that gave it, and on no other.
inline constexpr Id kM323TokensOfOneMember{323};
// A watcher that has caught up joins the others though they are further.
inline constexpr Id kM310WatchJoinsTooEarly{310};
// What a watcher's client has no room for is dropped.
inline constexpr Id kM311FullWatchDropsEvents{311};
// Notices of progress promise what was not sent yet.
inline constexpr Id kM312WatchPromisesTooMuch{312};
// The version before that a watch tells may be one of the same revision.
inline constexpr Id kM315PreviousOfSameRevision{315};
// A watch that has ended still counts as one of its client's.
inline constexpr Id kM362EndedWatchCounts{362};
// A user is refused space for what this member knew a moment ago.
inline constexpr Id kM371SpaceNotMeasuredAnew{371};
// A client thread keeps the permissions of an earlier view.
inline constexpr Id kM521ViewOutlivesPermission{521};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_KV_API_MUTANTS_H_
