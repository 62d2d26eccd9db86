// What simulated nodes have to go through now and then; see framework/base/marks.h.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MARKS_H_
#define LOCKSTEP_FRAMEWORK_NODE_MARKS_H_

#include <array>

#include "framework/base/marks.h"
#include "framework/replica/marks.h"

namespace lockstep::replica {

using marks::Mark;

// Rare: no run of a few hundred universes has to reach it.
inline constexpr Mark kMarkStoreTakenBack{"replica.store_taken_back"};

inline constexpr std::array kNodeMarks = {kMarkScrubFoundLog, kMarkScrubFoundStore,
                                          kMarkPeerIsOlder};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MARKS_H_
