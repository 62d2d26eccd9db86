// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_MUTANTS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// Paging committed entries skips one.
inline constexpr Id kM11PagingSkipsEntry{11};
// Acknowledge before the data sync.
inline constexpr Id kM16ApplyBeforeSync{16};
// Vote change alone is not synced.
inline constexpr Id kM17HardStateNotPersisted{17};
// Applied index in a batch of its own.
inline constexpr Id kM19AppliedIndexNotAtomic{19};
// Log truncated at the in-memory applied index.
inline constexpr Id kM21SnapshotAndTruncateNotAtomic{21};
// Snapshot installed in Raft, not in the machine.
inline constexpr Id kM39SnapshotNotLoaded{39};
// Reads whose round failed wait on.
inline constexpr Id kM50FailedReadsForgotten{50};
// A retry goes out under a new request number.
inline constexpr Id kM70RetryWithFreshNumber{70};
// Retry of an applied request applies again.
inline constexpr Id kM71SessionResultForgotten{71};
// An empty store counts as the log's beginning.
inline constexpr Id kM95LostStateTakenForApplied{95};
// Any heartbeat counts as news from the leader.
inline constexpr Id kM143StalenessFromHeartbeat{143};
// A leader appends whatever its log holds.
inline constexpr Id kM180FullLogTakesMore{180};
// A follower appends whatever its log holds.
inline constexpr Id kM181FollowerTakesAll{181};
// Whoever asks may wait for an answer.
inline constexpr Id kM182PendingUncounted{182};
// Refused, although an earlier copy was taken.
inline constexpr Id kM183RefusedAfterRetry{183};
// A version is agreed on without asking all.
inline constexpr Id kM186AgreedWithoutAll{186};
// Who is refused is sent all the same.
inline constexpr Id kM212RefusedAndSent{212};
// A sleeping group's core is not told the time.
inline constexpr Id kM213WokenUntoldOfTime{213};
// Requests that wait are counted, their bytes are not.
inline constexpr Id kM224PendingBytesUncounted{224};
// Upkeep is refused like any request.
inline constexpr Id kM228UpkeepRefused{228};
// The state is committed first, sessions and the applied index right after it.
inline constexpr Id kM423BatchInTwoCommits{423};
// A new process numbers its reads as the one before it did.
inline constexpr Id kM427ReadIdsRepeat{427};
// A late registration opens a session again that a newer one has closed.
inline constexpr Id kM428ClosedSessionReopened{428};
// The same, by a leader that got the session's whole life in one snapshot.
inline constexpr Id kM429UnseenSessionReopened{429};
// A read waits for what is committed, and not for all that its leader has accepted.
inline constexpr Id kM440ReadSkipsAccepted{440};
// A caller takes the answer to a question that was asked before it came.
inline constexpr Id kM441LatecomerSharesAnswer{441};
// A leader draws a stamp more than it needs, and uses it for the next request.
inline constexpr Id kM442StampKeptForLater{442};
// A leader answers a question without proof that it leads.
inline constexpr Id kM443LeaderAnswersUnconfirmed{443};
// A snapshot is written over the rows of the old state.
inline constexpr Id kM458SnapshotOverOldRows{458};
// Rows of a snapshot that was never installed whole count as the state before the first entry.
inline constexpr Id kM474PartOfSnapshotKept{474};
// A change of members puts the ids of nodes where those of their replicas belong.
inline constexpr Id kM476NodesProposedAsReplicas{476};
// A leader with too much uncommitted refuses upkeep too.
inline constexpr Id kM482UpkeepCrowdedOut{482};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_MUTANTS_H_
