// EntryHold: keeps a replica from applying an entry that has crashed an earlier process, or about
// which an operator is deciding (entry_decision.h).
//
// A held replica still votes and stores the log, so a decision can be committed. It refuses
// commands and linearizable reads, and runs no leader's duty.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_HOLD_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_HOLD_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/replica/crash_report.h"
#include "framework/replica/crashed_queries.h"
#include "framework/replica/held_entry.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/replica.h"
#include "framework/replica/skipped_entries.h"
#include "framework/replica/watched_call.h"

namespace lockstep::replica {

// A change of any of these may repair what has crashed, so it ends a hold or a refusal.
uint64_t ProgramFingerprint(uint64_t build, uint32_t machine_version, size_t stack_bytes);

// Owned by the Replica. Methods with a Fiber suspend.
class EntryHold final : public CrashWitness, public MessageSink {
 public:
  // `journal` may be null. Then no crash is recorded.
  EntryHold(Replica& replica, SkippedEntries& skips, OutcomeJournal* journal);

  static EntryHold& Of(Replica& replica) { return *replica.hold_; }

  // Takes over what earlier processes have recorded. REQUIRES: the replica has its core.
  void Open(Fiber& fiber);
  // Reads the decisions that were committed since the last call.
  void FollowLog();

  const std::optional<HeldEntry>& held() const { return held_; }
  // HeldError while the replica is held.
  absl::Status CheckNotHeld() const;
  // Whether this replica, as the leader, may append the payload.
  bool MayAppend(const raft::Payload& payload) const;
  // Lowers the commit index that a leader's message tells (SkippedEntries::SafeToCommit).
  void LimitCommit(raft::Message& message);
  // Passes the message to the peers, after LimitCommit.
  void Send(GroupId group, raft::Message message) override;
  CrashedQueries& queries() { return queries_; }

  // For the applier. Whether it must wait before that entry; Applier::Enqueue wakes it.
  bool MustWaitAt(raft::Index index);
  // It begins the entry. NeedsOtherState: it must not.
  absl::Status OnEntry(const raft::Entry& entry, bool is_skipped);
  void OnCrash(const raft::Entry* entry, CrashCause cause) override;
  void OnDescribed() override;
  // A handler of the entry begins or ends.
  void OnStepBegun(const raft::Entry& entry);
  void OnStepEnded() { watched_step_.reset(); }
  // The state machine has returned from the entry.
  void OnReturned(const raft::Entry& entry);

  // For the node, which compares the members' views (framework/node/holds).
  EntryView ViewOf(const EntryToken& entry);
  // Appends the decision, and returns its index once it is committed. UNAVAILABLE: this replica
  // does not lead. ABORTED: the log contradicts it. DEADLINE_EXCEEDED: it may still be committed.
  absl::StatusOr<raft::Index> Decide(Fiber& fiber, const EntryDecision& decision,
                                     MonoTime deadline);
  // Forgets the crash, so that the entry runs again. DEADLINE_EXCEEDED: it is not applied yet.
  absl::Status Retry(Fiber& fiber, const EntryToken& entry, MonoTime deadline);
  // Gives up the state for a snapshot, unless a decision is under way. REQUIRES: `voter` has
  // applied the entry, and this replica has committed the skips that it knew.
  void FetchStateOf(NodeId voter, const EntryToken& entry);

 private:
  // A decision of the recovered log, which an earlier process may have known as committed.
  struct Unconfirmed final {
    raft::Index at;
    raft::Term term;
    EntryToken entry;
  };
  struct Prepared final {
    raft::Index at;
    EntryToken entry;
  };

  EntryToken TokenOf(const EntryDecision& decision) const;
  EntryToken TokenOf(const CrashRecord& record) const;
  // For what runs now.
  CrashRecord RecordOf(const raft::Entry& entry, CrashCause cause) const;
  bool HasInLog(const EntryToken& entry) const;
  bool IsBeingDecided(const EntryToken& entry) const;
  // Null if there is none, or if a skip refuses what crashed.
  const CrashRecord* UndecidedCrashAt(const EntryToken& entry) const;
  void Note(const raft::Entry& entry);
  void Update();
  HeldEntry AsHeldEntry(const EntryToken& entry) const;

  Replica& replica_;
  SkippedEntries& skips_;
  OutcomeJournal* const journal_;
  const uint64_t program_;
  CrashedQueries queries_;
  raft::Index followed_;
  raft::Index begun_;      // the last entry that this process has begun to apply
  raft::Index recovered_;  // the end of the log at the start
  std::optional<WatchedCall> watched_step_;
  // The next three have only entries that are still to be applied.
  std::vector<CrashRecord> crashes_;
  std::vector<Prepared> prepared_;
  std::vector<Unconfirmed> unconfirmed_;
  std::optional<HeldEntry> held_;
  std::optional<NodeId> fetches_from_;
  volatile bool suspects_loop_ = false;            // a signal handler has recorded kEndlessLoop
  std::map<RequestNumber, raft::Index> deciding_;  // calls of Decide; 0 until committed
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_HOLD_H_
