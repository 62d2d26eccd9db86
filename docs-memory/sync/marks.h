// Rare situations of a sync, which regression tests have to reach (framework/base/marks.h).
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_MARKS_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_MARKS_H_

#include "framework/base/marks.h"

namespace lockstep::docs {

inline constexpr marks::Mark kMarkClockRepaired{"sync.clock_repaired"};
// The store went on under a new node id.
inline constexpr marks::Mark kMarkRejoined{"sync.rejoined"};
// An answer arrived for a request from before the store rejoined or began to compare.
inline constexpr marks::Mark kMarkStaleAnswer{"sync.stale_answer"};
inline constexpr marks::Mark kMarkHistoryBroken{"sync.hub_history_broken"};
inline constexpr marks::Mark kMarkCheckpointTooOld{"sync.checkpoint_too_old"};
// The hub refused a change as older than a purge, or than the versions that it keeps.
inline constexpr marks::Mark kMarkChangeTooLate{"sync.change_too_late"};
// A comparison found that the hub no longer has a document.
inline constexpr marks::Mark kMarkAbsentAtHub{"sync.absent_at_hub"};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_MARKS_H_
