// Applier: carries committed entries into one group's state, in order, each exactly once.
//
// A batch of entries is one transaction: the service's changes, the client sessions and the applied
// index become visible together, so that no crash can separate them.
//
// Invariants:
//   1. applied() never goes back, and is what the store says once the transaction is committed.
//   2. Entries are applied at consecutive indices; only an installed snapshot skips some.
// Owned by the Replica. Run is the only fiber that writes the group's store.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_APPLIER_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_APPLIER_H_

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/histogram.h"
#include "framework/fiber/sync.h"
#include "framework/machine/ordered_store.h"
#include "framework/machine/state_machine.h"
#include "framework/members/agreement.h"
#include "framework/members/member_book.h"
#include "framework/raft/entry.h"
#include "framework/raft/types.h"
#include "framework/replica/client_sessions.h"
#include "framework/replica/observer.h"
#include "framework/replica/row_segments.h"
#include "framework/replica/snapshot_store.h"
#include "framework/runtime/clock.h"
#include "framework/runtime/fault_points.h"

namespace lockstep::replica {

class DigestingTransaction;
class EntryHold;
class HashHistory;
class HistoryKeeper;
class ReplayCheck;
class SkippedEntries;
class TimeJumps;

// How one request of a session ended, as seen when its entry was applied here.
struct AppliedRequest final {
  SessionId session;
  RequestNumber number;
  Admission admission = Admission::kNew;
  std::string result;  // kNew and kDuplicate
};

// Hears what the applier did. Calls do not suspend.
class ApplySink {
 public:
  virtual ~ApplySink() = default;
  // The batch that ends at `index` is visible.
  virtual void OnBatchApplied(raft::Index index, std::vector<AppliedRequest> requests) = 0;
  // A snapshot replaced the state; requests that it covers are answered by sessions().
  virtual void OnSnapshotInstalled(const raft::SnapshotMeta& meta) = 0;
  // An event that the state machine published, in index order, after its batch became visible.
  virtual void OnPublished(raft::Index index, const std::string& event) = 0;
  // Applier::members() is another list than before.
  virtual void OnMembersChanged() = 0;
  // One command took longer than Parts::slow_apply.
  virtual void OnSlowApply(raft::Index index, std::string_view command, Duration took) {
    (void)index;
    (void)command;
    (void)took;
  }
  // Whether a caller on this node waits for the request.
  virtual bool IsAwaited(SessionId /*session*/, RequestNumber /*number*/) const { return false; }
  // Parts::skip_entries names this entry.
  virtual void OnSkipped(const raft::Entry& /*entry*/) {}
  virtual void OnMachineVersionRaised(raft::Index /*index*/, uint32_t /*version*/) {}
  // The snapshot could not be loaded. The state is empty, and all enqueued entries are dropped.
  virtual void OnSnapshotRejected(const raft::SnapshotMeta& /*meta*/,
                                  const absl::Status& /*cause*/) {}
};

class Applier final {
 public:
  struct Parts {
    GroupId group;
    machine::GroupStore& store;
    machine::StateMachine& machine;
    SnapshotStore& snapshots;
    ApplySink& sink;
    runtime::FaultPoints& fault_points;
    ReplicaObserver* observer;  // may be null
    // What this program understands: a program can be told to be its predecessor.
    uint32_t protocol_version_max = wire::kProtocolVersion;
    // The shard's, of which `store` is a part. Null: who cannot write fails.
    const machine::OrderedStore* whole_store = nullptr;
    runtime::Clock* clock = nullptr;  // null: nothing is measured
    Duration slow_apply = Milliseconds(100);
    // The shard's store if the group's rows have a local prefix (row_segments.h); otherwise null.
    machine::OrderedStore* store_with_segments = nullptr;
    bool hashes_state = false;                // see ReplicaOptions
    std::vector<std::string> skip_entries{};  // see ReplicaOptions
    ReplayCheck* replay = nullptr;            // null: no replay is checked
    // The shard's store, to flush after a rejected snapshot or a new type. May be null.
    machine::OrderedStore* store_to_flush = nullptr;
  };

  // `bootstrap`, `members`: what holds before the first entry.
  Applier(const Parts& parts, raft::Configuration bootstrap, MemberList members = {});
  ~Applier();

  // Reads what the store holds; finishes the installation of a snapshot up to `log_start` that a
  // crash interrupted. If the store ends before `log_start` and no such snapshot is staged, the
  // state is lost: it is cleared away, and applied() is less than log_start.index.
  absl::Status Recover(Fiber& fiber, const raft::SnapshotMeta& log_start);

  // The next committed entries. Does not suspend.
  void Enqueue(std::vector<raft::Entry> entries);
  // The staged snapshot replaces the state before anything enqueued later.
  void EnqueueInstall(const raft::SnapshotMeta& meta);

  // The state counts as lost at once, and is deleted soon. REQUIRES: all that was enqueued is
  // applied.
  void Discard();
  // Whether Recover found a state that an earlier process had emptied.
  bool was_emptied() const { return was_emptied_; }
  // Applies until something fails. The status says what; the replica must stop then.
  absl::Status Run(Fiber& fiber);

  // StateMachine::PredictResult for a request, if a batch is under way and the request is in the
  // log up to `commit`. Does not suspend.
  std::optional<std::string> Predict(const Envelope& request, raft::Index commit,
                                     absl::FunctionRef<const raft::Entry&(raft::Index)> entry_at);

  // Planted bug M95.
  void PretendApplied(const raft::SnapshotMeta& meta) { applied_ = meta; }

  // What is visible in the store.
  const raft::SnapshotMeta& applied() const { return applied_; }
  // The term in which the state ended when it was last loaded, at the start or from a snapshot.
  raft::Term loaded_term() const { return loaded_term_; }
  const ClientSessions& sessions() const { return sessions_; }
  const std::shared_ptr<const MemberList>& members() const { return visible_members_; }
  uint32_t agreed_version() const { return agreement_.version(); }
  uint32_t machine_version() const { return machine_version_; }
  const TimeJumps& time_jumps() const { return *time_jumps_; }
  WallTime clock_accepted_at() const { return clock_accepted_at_; }
  // Null without Parts::hashes_state.
  HashHistory* hashes() { return hashes_.get(); }
  // What it took to hand a batch to the store, waiting for it included.
  const base::Histogram& commit_times() const { return commit_times_; }

 private:
  friend class Replica;

  // See HistoryTag. The sink hears of a change as of one of the members.
  uint64_t history_tag() const { return history_tag_; }

  class Context;

  absl::Status ApplyBatch(Fiber& fiber);
  bool BatchEnds(size_t entries, size_t bytes);
  // Whether there is an entry to apply, and the replica is not held at it.
  bool HasNextEntry();
  absl::Status BeginEntry(Context& context);
  MonoTime Now() const { return parts_.clock == nullptr ? MonoTime() : parts_.clock->Monotonic(); }
  absl::StatusOr<std::string> ApplyMeasured(Fiber& fiber, std::string_view command,
                                            Context& context);
  absl::StatusOr<AppliedRequest> ApplyCommand(Fiber& fiber, const raft::Entry& entry,
                                              const raft::Configuration& configuration,
                                              Context& context);
  // Returns the result for the session. A command that is refused or skipped has one, too.
  absl::StatusOr<std::string> Execute(Fiber& fiber, const Envelope& envelope, Context& context);
  absl::Status Register(Fiber& fiber, const Envelope& envelope, Context& context);
  absl::Status RaiseMachineVersion(Fiber& fiber, uint32_t version, Context& context);
  bool IsListedToSkip(const raft::Entry& entry) const;
  bool Skips(const raft::Entry& entry);
  // Runs code of the state machine. An exception or a crash in it names the entry.
  template <typename Code>
  absl::Status Guarded(const raft::Entry& entry, const Code& code);
  absl::Status HashEntry(const Context& context, std::string_view result);
  void ShowMembers();
  void AdvanceTime(Context& context);
  void AcceptClock(Context& context);
  absl::Status InstallSnapshot(Fiber& fiber, const raft::SnapshotMeta& meta);
  absl::Status Commit(Fiber& fiber, std::unique_ptr<machine::StoreTransaction> store) {
    return CommitTo(fiber, parts_.store, std::move(store));
  }
  absl::Status CommitTo(Fiber& fiber, machine::GroupStore& to,
                        std::unique_ptr<machine::StoreTransaction> store);
  // It is opened again when there is space; until then this replica reads what it has.
  bool StoreLacksSpace() const;
  absl::Status LoadState(Fiber& fiber);
  bool RejectsState(const absl::Status& loaded, const raft::SnapshotMeta& meta);
  absl::Status Forget(Fiber& fiber);
  absl::Status WriteRows(Fiber& fiber, SnapshotReader& reader, const raft::SnapshotMeta& meta);

  Parts parts_;
  std::unique_ptr<RowSegments> segments_;  // null: the rows are under the group's id
  raft::Configuration bootstrap_;
  raft::SnapshotMeta applied_;
  raft::Term loaded_term_;
  ClientSessions sessions_;
  MemberBook members_;
  Agreement agreement_;
  std::unique_ptr<TimeJumps> time_jumps_;
  WallTime clock_accepted_at_;
  std::unique_ptr<HistoryKeeper> history_;
  uint64_t history_tag_ = 0;
  uint32_t machine_version_ = machine::kFirstMachineVersion;
  std::unique_ptr<DigestingTransaction> digesting_;  // null: nothing needs digests
  std::unique_ptr<HashHistory> hashes_;
  const raft::Entry* guarded_ = nullptr;  // while the state machine runs
  std::shared_ptr<const MemberList> visible_members_;
  std::deque<raft::Entry> queue_;
  std::optional<raft::SnapshotMeta> install_;
  bool discards_ = false;
  bool was_emptied_ = false;
  base::Histogram commit_times_{base::kDiskScale};
  fiber::WaitQueue work_;
  std::optional<raft::Index> unfinished_;  // during a batch: the first entry without a result
  std::unique_ptr<SkippedEntries> skips_;
  EntryHold* hold_ = nullptr;  // null without a Replica
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_APPLIER_H_
