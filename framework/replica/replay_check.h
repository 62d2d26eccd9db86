// ReplayCheck: refuses to apply an entry with another outcome than it had before a restart or in
// the source of a backup (docs/operations/replay.md).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_REPLAY_CHECK_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_REPLAY_CHECK_H_

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "framework/machine/state_machine.h"
#include "framework/raft/entry.h"
#include "framework/raft/raft.h"
#include "framework/replica/entry_digest.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

class BuildCheck;

// Whether the entry runs a command of the state machine, and so has a result.
bool HasMachineCommand(const raft::Entry& entry);

// Whether a node or a restore ended because of this check.
bool IsRefusedReplay(const absl::Status& status);

// One for each Applier. Only methods with a Fiber suspend.
class ReplayCheck final {
 public:
  struct Parts {
    GroupId group;
    const machine::StateMachine& machine;
    const ReplayOptions& options;
    runtime::Trace& trace;
    OutcomeJournal* journal = nullptr;  // null: only the tail of a backup is checked
  };

  explicit ReplayCheck(const Parts& parts);

  // Reads kTailOutcomesKey of a state that was recovered or installed.
  absl::Status LoadTail(Fiber& fiber, const machine::StoreView& view);
  // `log` is what the replica has recovered. Returns the index up to which a majority has
  // confirmed the state that the replay will reach.
  raft::Index Start(raft::Index applied, const std::vector<raft::Entry>& log);
  // Whether Check must see every entry.
  bool is_active() const { return known_ != nullptr || tail_.has_value(); }

  // Call it before each batch. Waits until a power loss can no longer pass for the end of the
  // previous run. Returns whether it may have suspended.
  bool SyncRun(Fiber& fiber);
  // Takes the next entry before its batch is committed. ABORTED: the batch must be dropped.
  // `agreed` is as for HashHistory::Add.
  absl::Status Check(const raft::Entry& entry, const EntryDigest& digest,
                     std::string_view agreed = {});
  // Has the peers confirm what the journal could not. Errors as BuildCheck::Confirm.
  absl::Status ConfirmBatch(Fiber& fiber, HashHistory* hashes);
  void FinishBatch(raft::Index last, machine::StoreTransaction& store);

  // As BuildCheck::StaysWithoutState.
  bool StaysWithoutState(const absl::Status& refusal, const raft::SnapshotMeta& meta);

  // Null, or the check against the outcomes of peers.
  BuildCheck* builds() const { return builds_; }
  void set_builds(BuildCheck* builds) { builds_ = builds; }

  // Takes a peer's outcomes (refusal_notice.h) for the recovered entries that had none here.
  // Refuses the replay if one of them has been applied differently since.
  void Learn(const GroupOutcomes& theirs, const raft::Raft& log);
  // The journal's outcomes of this group; null without a journal.
  const GroupOutcomes* recorded() const { return known_; }
  // What to tell the peers.
  GroupOutcomes outcomes() const { return known_ != nullptr ? *known_ : GroupOutcomes(); }
  // OK until the replay is refused.
  const absl::Status& refusal() const { return refusal_; }
  // Null, or what to call at that moment.
  void set_on_refusal(std::function<void()> call) { on_refusal_ = std::move(call); }

  // A replica that has stopped serving keeps no outcomes: they would refuse its repair.
  void SetVerdict(bool is_serving, raft::Index confirmed, bool upholds, OutvotedState outvoted);
  // As last recorded, also by an earlier process.
  OutvotedState outvoted() const {
    return known_ != nullptr ? known_->run.outvoted : OutvotedState();
  }
  // The replay ends before the log does, at an entry that no process here has finished.
  void OnHeld() {
    if (known_ != nullptr && !has_begun_run_) BeginRun();
  }
  // Nothing is applied from now on.
  void Stop();

 private:
  // Returns whether `known` has this outcome. `is_old`: an earlier process may have applied it.
  absl::StatusOr<bool> Compare(const raft::Entry& entry, EntryOutcome outcome,
                               const GroupOutcomes& known, bool is_old);
  absl::Status OnDifference(const raft::Entry& entry, bool writes_differ);
  bool ComparesBuilds() const;
  bool IsUnacceptedChange(const LastRun& run) const;
  absl::Status OnUnverified(const raft::Entry& entry, const LastRun& run);
  absl::Status Refuse(const std::string& message);
  bool Accepts(const std::string& token) const;
  std::string Name(const raft::Entry& entry) const;
  void BeginRun();
  void NoteRunIsWhole();

  const Parts parts_;
  const GroupOutcomes* const known_;  // the journal's
  BuildCheck* builds_ = nullptr;
  std::optional<TailOutcomes> tail_;
  // The end of the recovered log. Until it is applied, the journal keeps an earlier run that has
  // not stopped, so that its program can still start after a refusal.
  raft::Index log_end_;
  raft::Term log_end_term_;
  raft::Index unrecorded_from_;  // at the start
  absl::Status refusal_;
  std::function<void()> on_refusal_;
  bool has_begun_run_ = false;
  bool is_serving_ = true;
  bool has_accepted_ = false;
  bool has_warned_ = false;
  bool must_sync_run_ = false;
  std::vector<EntryOutcome> added_;  // of the batch's last entries
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_REPLAY_CHECK_H_
