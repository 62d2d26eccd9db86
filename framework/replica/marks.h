// What simulated replicas have to go through now and then; see framework/base/marks.h.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_MARKS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_MARKS_H_

#include <array>

#include "framework/base/marks.h"
#include "framework/log/marks.h"  // IWYU pragma: export

namespace lockstep::replica {

using marks::Mark;

inline constexpr Mark kMarkRetryAnswered{"replica.retry_answered_from_session"};
inline constexpr Mark kMarkSentAgain{"replica.proposals_sent_again"};
inline constexpr Mark kMarkAnswerInSnapshot{"replica.answer_found_in_snapshot"};
inline constexpr Mark kMarkSnapshotInstalled{"replica.snapshot_installed"};
inline constexpr Mark kMarkSnapshotOvertakes{"replica.snapshot_overtakes_entries"};
inline constexpr Mark kMarkSnapshotResumed{"replica.snapshot_resumed"};
inline constexpr Mark kMarkCompactedPastFollower{"replica.compacted_past_follower"};
inline constexpr Mark kMarkStoreWaitsForSpace{"replica.store_waits_for_space"};
inline constexpr Mark kMarkRefusedByLeader{"replica.request_refused_by_leader"};
inline constexpr Mark kMarkLogFull{"replica.log_is_full"};
inline constexpr Mark kMarkCopyNotAppended{"replica.copy_of_appended_request"};
inline constexpr Mark kMarkTooManyPending{"replica.too_many_pending"};
inline constexpr Mark kMarkSnapshotGivesWay{"replica.snapshot_gives_way"};
inline constexpr Mark kMarkFedFromLog{"replica.follower_fed_from_log"};

// Rare: no run of a few hundred universes has to reach it.
inline constexpr Mark kMarkAppendHeldOff{"replica.append_held_off_by_full_log"};
inline constexpr Mark kMarkWouldBeLate{"replica.request_would_be_late"};
inline constexpr Mark kMarkUpkeepLetIn{"replica.upkeep_beside_too_many_requests"};
inline constexpr Mark kMarkLargeWouldBeLate{"replica.large_request_would_be_late"};
inline constexpr Mark kMarkStoreLacksSpace{"replica.store_lacks_space"};

inline constexpr std::array kMarks = {kMarkRetryAnswered,         kMarkSentAgain,
                                      kMarkAnswerInSnapshot,      kMarkSnapshotInstalled,
                                      kMarkSnapshotOvertakes,     kMarkSnapshotResumed,
                                      kMarkCompactedPastFollower, kMarkStoreWaitsForSpace,
                                      kMarkRefusedByLeader,       kMarkLogFull,
                                      kMarkCopyNotAppended,       kMarkTooManyPending,
                                      kMarkSnapshotGivesWay,      kMarkFedFromLog};

// Reached only where groups are stamped.
inline constexpr Mark kMarkConfirmedByQuestion{"replica.leader_confirmed_by_question"};
inline constexpr Mark kMarkReadWaitsForStamps{"replica.read_waits_for_stamps"};
inline constexpr Mark kMarkSnapshotInFreshPrefix{"replica.snapshot_in_fresh_prefix"};

// framework/node reaches these. Programs written for 3847626 expect them in this header.
inline constexpr Mark kMarkScrubFoundLog{"replica.scrub_found_damage_in_log"};
inline constexpr Mark kMarkScrubFoundStore{"replica.scrub_found_damage_in_store"};
inline constexpr Mark kMarkPeerIsOlder{"replica.peer_speaks_an_older_version"};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_MARKS_H_
