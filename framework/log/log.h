// Log: the write-ahead log of one shard, shared by all its Raft groups.
//
// One data sync makes a batch of writes of any number of groups durable. Bytes: log_format.h and
// docs/formats.md.
#ifndef LOCKSTEP_FRAMEWORK_LOG_LOG_H_
#define LOCKSTEP_FRAMEWORK_LOG_LOG_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/histogram.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "framework/raft/effects.h"
#include "framework/runtime/cipher.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// What the log holds of one group.
struct RecoveredGroup final {
  raft::HardState hard_state;
  raft::SnapshotMeta snapshot;       // index 0: none
  std::vector<raft::Entry> entries;  // contiguous from snapshot.index + 1
};

// Who wants to know that its writes are durable: one per group.
class LogClient {
 public:
  virtual ~LogClient() = default;
  // Write `id` and all earlier ones of the group are durable. Called by the writer's fiber, in
  // order, at most once per id; must not suspend. May call Append and Compact.
  virtual void OnDurable(raft::WriteId id) = 0;
  // All that the log should hold of the group, what is queued included (`id` says nothing).
  // Nothing: the client does not know. Must not suspend.
  virtual std::optional<raft::Persist> WholeLog() { return std::nullopt; }
};

struct LogOptions final {
  ClusterId cluster;                        // a log of another cluster is refused
  std::string directory;                    // created if missing; the log's alone
  const runtime::Cipher* cipher = nullptr;  // outlives the log; null: nothing is sealed
  uint64_t segment_bytes = 8 * 1024 * 1024;
  size_t batch_bytes_max = 4 * 1024 * 1024;  // soft: a single larger write goes alone
  // How much is written to a file that grows, as the first of each process does, before a prepared
  // one is made to go on in: each data sync costs less there. Small logs never need it.
  uint64_t growing_bytes_max = 512 * 1024;
  // Preparing segments ahead: so many bytes of zeros, then a pause.
  size_t prewrite_chunk_bytes = 256 * 1024;
  Duration prewrite_pause = Milliseconds(5);
  // How long to wait before trying again to write when the disk is full.
  Duration no_space_pause = Milliseconds(200);
  // What segments hold in all, and for how long, before those who need the oldest are pressed to
  // let it go (Shard::TrimLog). Time counts from the start of the process at the earliest.
  uint64_t kept_bytes_max = 48 * 1024 * 1024;
  Duration kept_for_max = Seconds(3600);
  // What segments may hold in all, for as long, while some of it is kept for followers alone
  // (KeepFor).
  uint64_t followers_bytes_max = 512 * 1024 * 1024;
  // A batch that makes a file grow is followed by at most so many zeros, which the next batches
  // overwrite: a data sync that changes a file's size takes a third longer. For programs that often
  // end before `growing_bytes_max`.
  uint64_t zeros_ahead_bytes_max = 0;
  // How long up to three dropped segments stay on the disk in order to be recycled. A busy log
  // drops several at once, and would otherwise delete them and fill new files with zeros. At most
  // an eighth of `kept_for_max` counts.
  Duration recycling_wait = Duration(0);
  // How long after a batch the sync mark is synced (sync_mark.h). 0: none is written.
  Duration mark_sync_delay = Duration(0);
};

struct LogStats final {
  uint64_t batches = 0;         // written and synced
  uint64_t writes = 0;          // Appends in them
  uint64_t syncs = 0;           // data syncs for acknowledgement
  uint64_t bytes_written = 0;   // of batches
  uint64_t bytes_retained = 0;  // used bytes of all segments that this node needs
  uint64_t segments = 0;        // that are kept, for whomever
  uint64_t segments_recycled = 0;
  uint64_t rewrites = 0;     // because of damage
  uint64_t slow_syncs = 0;   // batches that took a second or more to write and sync
  MonoTime slow_sync_until;  // when the last of them was durable
  MonoTime oldest_since;     // when the oldest segment that this node needs was begun
};

// A segment, and how much of it was acknowledged.
struct SegmentExtent final {
  uint64_t sequence = 0;
  uint64_t used_bytes = 0;
};

// Invariants:
//   1. OnDurable(id) is called only after the batch with that write was synced.
//   2. A segment is dropped only when a durable record says, for every group, that the entries in
//      it are not needed; older segments first.
//      Or the whole log is in a newer one, and a flag says so.
//   3. After a failed write or sync nothing is acknowledged any more.
// Owned by the shard; outlives nothing that it was given. Open, Run and Read suspend, nothing else.
class Log final {
 public:
  using Options = LogOptions;
  using Stats = LogStats;

  // Recovers what is there and makes it durable. `recovered` gets every group that the log knows.
  // DATA_LOSS: acknowledged bytes are damaged or missing: restore this replica from its peers.
  // FAILED_PRECONDITION: a log of another cluster, node, shard or format version, or sealed by
  // other keys.
  static absl::StatusOr<std::unique_ptr<Log>> Open(Fiber& fiber, runtime::Environment& environment,
                                                   const Options& options,
                                                   std::map<GroupId, RecoveredGroup>* recovered);
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;
  // REQUIRES: Run has returned or its fiber was unwound.
  ~Log();

  // `client` hears of writes that become durable from now on, until Unregister. REQUIRES: the
  // group has no other.
  void Register(GroupId group, LogClient& client);
  void Unregister(GroupId group);

  // Queues the write. Writes of a group become durable in order. Dropped after a failure.
  void Append(GroupId group, raft::Persist persist);

  // Entries up to meta.index are no longer needed; the state machine's *durable* state covers
  // them. Recorded with the next batch; segments that nobody needs go after that. A smaller index
  // than before has no effect.
  void Compact(GroupId group, const raft::SnapshotMeta& meta);
  // The next batch comes now, even if nobody writes: what was compacted is recorded. Segments that
  // nobody needs are dropped in any case.
  void RecordCompactions();

  // Followers lack what comes after the index, which may be compacted: the segments that hold it
  // stay for them, within Options::followers_bytes_max. In the place of what was said before;
  // nothing: nobody lacks anything. Does not outlive the process.
  void KeepFor(GroupId group, std::optional<raft::Index> after);
  // For the next minute KeepFor may keep `bytes`, if that is more than the option allows, but only
  // half of the disk space that the log could take. Suspends.
  void ExtendRetention(Fiber& fiber, uint64_t bytes);
  // Durable entries of the group from `first` on, as many as are in the same segment. Suspends.
  // NOT_FOUND: they are not kept. Others: the disk fails, or the segment is damaged.
  absl::StatusOr<std::vector<raft::Entry>> Read(Fiber& fiber, GroupId group,
                                                raft::Index first) const;
  // Of the group's entries from `first` on that are kept.
  uint64_t BytesFrom(GroupId group, raft::Index first) const;

  // What segments hold is damaged: the next batch is everything that the clients know, in a segment
  // that makes all older ones void. Run ends with DATA_LOSS if one of them does not know: a restart
  // mends the log then (log_repair.h).
  void WriteAnew();

  // The writer: takes all that is queued, across groups, writes and syncs it as one batch, tells
  // the clients; and so on. Returns only after a failed write or sync (the node must stop: what
  // the disk holds is not known any more; DATA_LOSS: see WriteAnew). A full disk is waited for.
  // REQUIRES: called once.
  absl::Status Run(Fiber& fiber);

  Stats stats() const;
  // What it took to write a batch and have it durable.
  const base::Histogram& sync_times() const;
  // Bytes of the group's records in segments that it keeps from being dropped.
  uint64_t BytesRetained(GroupId group) const;
  // The groups whose entries keep the oldest segment.
  std::vector<GroupId> OldestNeededBy() const;
  // Oldest first. What they hold is durable.
  std::vector<SegmentExtent> segments() const;
  // The sequence of the file that is open for the next batch.
  uint64_t open_segment() const;
  // The number of the newest batch that is durable.
  uint64_t last_batch() const;
  // Queued and not yet durable.
  size_t queued_writes() const;
  // The writer is waiting for space: refuse new commands.
  bool out_of_space() const;

 private:
  class Core;
  explicit Log(std::unique_ptr<Core> core);
  std::unique_ptr<Core> core_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_LOG_H_
