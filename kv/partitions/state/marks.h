// What simulated partitions have to go through now and then; see framework/base/marks.h.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_MARKS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_MARKS_H_

#include <array>

#include "framework/base/marks.h"

namespace lockstep::ranges {

inline constexpr marks::Mark kMarkMetReadLock{"ranges.write_met_read_lock"};
inline constexpr marks::Mark kMarkReadMetLock{"ranges.read_met_lock"};
inline constexpr marks::Mark kMarkPartAfterSettle{"ranges.part_came_after_settle"};
inline constexpr marks::Mark kMarkPartSentAgain{"ranges.part_sent_again"};
inline constexpr marks::Mark kMarkSettleFoundVote{"ranges.settle_found_open_vote"};
inline constexpr marks::Mark kMarkLocksLoaded{"ranges.locks_loaded"};
inline constexpr marks::Mark kMarkVersionSwept{"ranges.version_swept"};
inline constexpr marks::Mark kMarkReadTooOld{"ranges.read_too_old"};

inline constexpr std::array kStateMarks = {
    kMarkMetReadLock,     kMarkReadMetLock, kMarkPartAfterSettle, kMarkPartSentAgain,
    kMarkSettleFoundVote, kMarkLocksLoaded, kMarkVersionSwept,    kMarkReadTooOld};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_MARKS_H_
