#include "framework/log/log.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/log/log_ballots.h"
#include "framework/log/log_entries.h"
#include "framework/log/log_format.h"
#include "framework/log/log_keeper.h"
#include "framework/log/log_recovery.h"
#include "framework/log/log_repair.h"
#include "framework/log/log_seal.h"
#include "framework/log/log_segments.h"
#include "framework/log/marks.h"
#include "framework/log/mutants.h"
#include "framework/log/segment_cache.h"
#include "framework/log/sync_mark.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

constexpr limits::TunableCap kLogBatchCap{"log.batch_bytes", 1, 2048};
// What etcd warns of, too.
constexpr Duration kSlowSync = Seconds(1);
// A process that writes less leaves no zeros behind.
constexpr uint64_t kZerosAheadFrom = 4096;

size_t BytesOf(const wire::GroupRecord& record) {
  size_t bytes = 64;
  for (const raft::Entry& entry : record.entries) bytes += entry.bytes();
  return bytes;
}

// With fewer, the SegmentCache would save little and take memory.
constexpr limits::Tunable<size_t> kCachingGroupsMin{"log.caching_groups", 8, 1, 4};

absl::Status UnknownContent(GroupId group) {
  return absl::DataLossError(
      absl::StrCat("the log is damaged, and nobody here knows what it held of group ",
                   group.value(), ": a restart mends it"));
}

std::string ParentOf(const std::string& directory) {
  const size_t slash = directory.rfind('/');
  return slash == std::string::npos ? "." : directory.substr(0, slash);
}

}  // namespace

class Log::Core final {
 public:
  Core(runtime::Environment& environment, const Options& options)
      : environment_(environment),
        options_(options),
        identity_{options.cluster, environment.node, environment.shard},
        sealer_(options.cipher, environment.random),
        keeper_(environment, options_),
        cache_(environment, options_),
        background_(environment.scheduler) {}

  absl::Status Open(Fiber& fiber, std::map<GroupId, RecoveredGroup>* recovered);
  void Append(GroupId group, raft::Persist persist);
  void Compact(GroupId group, const raft::SnapshotMeta& meta);
  void RecordCompactions();
  void WriteAnew();
  absl::Status Run(Fiber& fiber);
  void KeepFor(GroupId group, std::optional<raft::Index> after);
  void ExtendRetention(Fiber& fiber, uint64_t bytes);
  absl::StatusOr<std::vector<raft::Entry>> Read(Fiber& fiber, GroupId group, raft::Index first);

  std::map<GroupId, LogClient*>& clients() { return clients_; }
  const SegmentSet& segments() const { return segments_; }
  uint64_t open_segment() const { return open_segment_; }
  uint64_t last_batch() const { return last_batch_; }
  size_t queued_writes() const { return queue_.size() + batch_acks_.size(); }
  bool out_of_space() const { return out_of_space_; }
  Stats stats() const;
  const base::Histogram& sync_times() const { return sync_times_; }

 private:
  struct Queued final {
    raft::WriteId id;
    wire::GroupRecord record;
  };
  struct Ack final {
    GroupId group;
    raft::WriteId id;
  };

  void TakeBatch();
  absl::Status TakeEverything();
  absl::Status WriteBatch(Fiber& fiber);
  bool NeedsSegment(MonoTime now) const;
  absl::Status BeginSegment(Fiber& fiber);
  void EncodeBatch(bool begins_segment);
  size_t ZerosAhead() const;
  absl::Status WriteAndSync(Fiber& fiber, size_t zeros);
  void NoteSyncTime(MonoTime now, Duration took);
  void NoteDurable();
  void DropSegments();
  void Acknowledge();
  std::vector<wire::GroupRecord> Head() const;
  template <typename Operation>
  absl::Status WaitingForSpace(Fiber& fiber, const Operation& operation);

  runtime::Environment& environment_;
  const Options options_;
  const LogIdentity identity_;
  BatchSealer sealer_;

  std::vector<Queued> queue_;
  std::map<GroupId, raft::SnapshotMeta> compactions_;  // to be recorded with the next batch
  std::map<GroupId, LogClient*> clients_;
  fiber::WaitQueue work_;

  // The batch that is being written.
  std::vector<wire::GroupRecord> batch_;
  std::vector<Ack> batch_acks_;
  std::string buffer_;

  SegmentSet segments_;
  uint64_t extended_bytes_ = 0;  // by ExtendRetention
  MonoTime extended_until_;
  RecentBallots recent_ballots_;
  SegmentFile file_;           // of the newest segment
  uint64_t open_segment_ = 0;  // of file_, which is taken before its segment begins
  uint64_t offset_ = 0;        // of the next batch in it; 0: not begun
  uint64_t written_ = 0;       // how far it was written, zeros included
  uint64_t last_batch_ = 0;
  MonoTime opened_;
  Stats stats_;
  base::Histogram sync_times_{base::kDiskScale};
  bool failed_ = false;
  bool out_of_space_ = false;
  bool anew_wanted_ = false;
  bool compactions_due_ = false;
  bool is_anew_ = false;  // the batch is everything that there is

  SegmentKeeper keeper_;
  std::unique_ptr<SyncMarkWriter> mark_;  // may be null
  SegmentCache cache_;
  fiber::Scope background_;  // last: its fibers use what is above
};

absl::Status Log::Core::Open(Fiber& fiber, std::map<GroupId, RecoveredGroup>* recovered) {
  CHECK(!options_.directory.empty());
  CHECK_EQ(options_.segment_bytes % kLogAlignment, 0u);
  runtime::Disk& disk = environment_.disk;
  RETURN_IF_ERROR(disk.CreateDirectory(fiber, options_.directory));
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, ParentOf(options_.directory)));
  ASSIGN_OR_RETURN(RecoveredLog log,
                   RecoverLog(fiber, disk, options_.directory, identity_, options_.cipher));
  RETURN_IF_ERROR(SetSegmentsAside(fiber, disk, options_.directory, log.outdated));
  if (log.has_corrected_bit) {
    environment_.trace.Emit(runtime::TraceLevel::kError, "log.bit_corrected",
                            {{"batch", log.last_batch},
                             {"advice", "nothing is lost; check this machine's disk and memory"}});
  }
  segments_ = std::move(log.segments);
  last_batch_ = log.last_batch;
  opened_ = fiber.now();
  segments_.NoteOpened(opened_);
  if (options_.mark_sync_delay > Duration(0)) {
    mark_ = std::make_unique<SyncMarkWriter>(environment_, options_.directory, identity_);
    mark_->Open(fiber, last_batch_);
    // A recovered batch may be acknowledged now, even if it never was before.
    for (const auto& [id, group] : segments_.groups()) mark_->SetBallot(id, group.hard_state);
    mark_->Advance(last_batch_);
  }
  // Never behind a tail of unknown history: each incarnation begins a segment of its own.
  ASSIGN_OR_RETURN(file_, keeper_.Take(fiber, segments_.newest() + 1));
  open_segment_ = segments_.newest() + 1;
  environment_.trace.Emit(runtime::TraceLevel::kInfo, "log.open",
                          {{"segments", segments_.size()},
                           {"bytes", segments_.bytes()},
                           {"last_batch", last_batch_},
                           {"groups", uint64_t{log.groups.size()}}});
  *recovered = std::move(log.groups);
  return absl::OkStatus();
}

void Log::Core::Append(GroupId group, raft::Persist persist) {
  if (failed_) return;
  if (queue_.empty()) work_.WakeAll();
  Queued& queued = queue_.emplace_back();
  queued.id = persist.id;
  queued.record.group = group;
  queued.record.snapshot = std::move(persist.snapshot);
  queued.record.entries = std::move(persist.entries);
  queued.record.hard_state = persist.hard_state;
}

void Log::Core::Compact(GroupId group, const raft::SnapshotMeta& meta) {
  const auto known = segments_.groups().find(group);
  if (known != segments_.groups().end() && meta.index <= known->second.base.index) return;
  raft::SnapshotMeta& pending = compactions_[group];
  if (meta.index > pending.index) pending = meta;
}

void Log::Core::RecordCompactions() {
  // After a restart, an idle log may hold segments that the last process had not removed yet.
  if (compactions_.empty() && batch_.empty()) DropSegments();
  if (compactions_.empty()) return;
  compactions_due_ = true;
  work_.WakeAll();
}

void Log::Core::WriteAnew() {
  anew_wanted_ = true;
  work_.WakeAll();
}

absl::Status Log::Core::Run(Fiber& fiber) {
  background_.Spawn("log.keeper", [this](Fiber& keeper) { keeper_.Run(keeper); });
  if (mark_ != nullptr) {
    background_.Spawn("log.mark",
                      [this](Fiber& own) { mark_->Run(own, options_.mark_sync_delay); });
  }
  for (;;) {
    while (queue_.empty() && !anew_wanted_ && !compactions_due_) work_.Wait(fiber);
    // As behind a slow device: more writes share the sync.
    if (environment_.fault_points.Fire("log.late_batch")) fiber.SleepFor(Milliseconds(5));
    absl::Status written;
    if (std::exchange(anew_wanted_, false)) {
      written = TakeEverything();
    } else {
      TakeBatch();
    }
    if (written.ok()) written = WriteBatch(fiber);
    if (!written.ok()) {
      failed_ = true;
      queue_.clear();
      environment_.trace.Emit(
          runtime::TraceLevel::kError, "log.failed",
          {{"error", std::string_view(written.message().data(), written.message().size())}});
      return written;
    }
    NoteDurable();
    Acknowledge();
  }
}

void Log::Core::TakeBatch() {
  CHECK(batch_.empty());
  CHECK(batch_acks_.empty());
  compactions_due_ = false;
  for (auto& [group, meta] : compactions_) {
    wire::GroupRecord& record = batch_.emplace_back();
    record.group = group;
    record.compacted = std::move(meta);
  }
  compactions_.clear();
  size_t bytes = 0;
  size_t taken = 0;
  for (Queued& queued : queue_) {
    bytes += BytesOf(queued.record);
    if (taken > 0 && bytes > kLogBatchCap(options_.batch_bytes_max)) break;
    batch_acks_.push_back({queued.record.group, queued.id});
    batch_.push_back(std::move(queued.record));
    ++taken;
  }
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(taken));
}

// The writes that wait are in it, too.
absl::Status Log::Core::TakeEverything() {
  CHECK(batch_.empty());
  CHECK(batch_acks_.empty());
  for (const auto& [group, summary] : segments_.groups()) {
    if (!clients_.contains(group)) return UnknownContent(group);
  }
  for (const auto& [group, client] : clients_) {
    std::optional<raft::Persist> whole = client->WholeLog();
    if (!whole) return UnknownContent(group);
    wire::GroupRecord& record = batch_.emplace_back();
    record.group = group;
    record.snapshot = std::move(whole->snapshot);
    record.entries = std::move(whole->entries);
    record.hard_state = whole->hard_state;
  }
  compactions_.clear();
  compactions_due_ = false;
  for (const Queued& queued : queue_) {
    CHECK(clients_.contains(queued.record.group));
    batch_acks_.push_back({queued.record.group, queued.id});
  }
  queue_.clear();
  is_anew_ = true;
  return absl::OkStatus();
}

absl::Status Log::Core::WriteBatch(Fiber& fiber) {
  if (offset_ > 0 && !is_anew_) EncodeBatch(/*begins_segment=*/false);
  if (NeedsSegment(fiber.now())) RETURN_IF_ERROR(BeginSegment(fiber));
  bool is_again = false;
  size_t zeros = ZerosAhead();
  return WaitingForSpace(fiber, [&]() -> absl::Status {
    // Planted bug M271: it is written again where it was.
    if (std::exchange(is_again, !mutant::Enabled(mutant::kM271WrittenAgainInPlace))) {
      RETURN_IF_ERROR(file_.file->Truncate(fiber, offset_));
    }
    // On a full disk the batch alone may still fit.
    return WriteAndSync(fiber, std::exchange(zeros, 0));
  });
}

// At most as many as the file holds, so that it takes no more than twice the room.
size_t Log::Core::ZerosAhead() const {
  const uint64_t end = offset_ + buffer_.size();
  if (!file_.grows || end <= written_ || offset_ < kZerosAheadFrom) return 0;
  if (end >= options_.segment_bytes) return 0;
  // A few batches as large as this one must fit, or the zeros save nothing.
  if (4 * buffer_.size() > options_.zeros_ahead_bytes_max) return 0;
  return std::min({end, options_.zeros_ahead_bytes_max, options_.segment_bytes - end});
}

bool Log::Core::NeedsSegment(MonoTime now) const {
  if (is_anew_ || offset_ == 0 || offset_ + buffer_.size() > options_.segment_bytes) return true;
  const bool has_room = offset_ < options_.segment_bytes / 2;
  if (file_.grows && has_room && keeper_.IsPrepared(segments_.newest() + 1)) return true;
  // The newest one is never dropped, so it must not get old.
  return now - segments_.newest_begun() > options_.kept_for_max;
}

// Makes the batch the first of a new segment, behind all that is known of the groups.
absl::Status Log::Core::BeginSegment(Fiber& fiber) {
  const uint64_t sequence = segments_.newest() + 1;
  if (offset_ > 0) {
    RETURN_IF_ERROR(WaitingForSpace(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(file_, keeper_.Take(fiber, sequence));
      open_segment_ = sequence;
      if (!is_anew_ || file_.grows) return absl::OkStatus();
      // A recycled file still holds old entries, which a purge must not leave behind.
      file_.grows = true;
      return file_.file->Truncate(fiber, 0);
    }));
  }
  segments_.Add(sequence, fiber.now());
  offset_ = written_ = 0;
  EncodeBatch(/*begins_segment=*/true);
  return absl::OkStatus();
}

void Log::Core::EncodeBatch(bool begins_segment) {
  const size_t news = batch_.size();
  const uint64_t ballots_from =
      begins_segment ? 1 : recent_ballots_.Repeat(segments_.groups(), batch_);
  if (begins_segment && !is_anew_) {
    std::vector<wire::GroupRecord> head = Head();
    batch_.insert(batch_.begin(), std::make_move_iterator(head.begin()),
                  std::make_move_iterator(head.end()));
  }
  buffer_.clear();
  if (begins_segment) {
    const SegmentHeader header = MakeSegmentHeader(identity_, segments_.newest(), last_batch_ + 1,
                                                   is_anew_ ? kBeginsAnew : 0);
    buffer_.append(reinterpret_cast<const char*>(&header), sizeof(header));
  }
  const size_t start = buffer_.size();
  buffer_.resize(start + sizeof(BatchHeader));
  wire::EncodeLogBatch(batch_, ballots_from, &buffer_);
  if (!begins_segment) batch_.resize(news);
  sealer_.Seal({segments_.newest(), offset_ + start, last_batch_ + 1}, start + sizeof(BatchHeader),
               &buffer_);
  const std::string_view body = std::string_view(buffer_).substr(start + sizeof(BatchHeader));
  const uint64_t seed = PlaceSeed(identity_, segments_.newest(), offset_ + start);
  const BatchHeader header = MakeBatchHeader(seed, last_batch_ + 1, body, sealer_.seals());
  std::memcpy(buffer_.data() + start, &header, sizeof(header));
}

// What every group needs of segments that will be dropped.
std::vector<wire::GroupRecord> Log::Core::Head() const {
  std::vector<wire::GroupRecord> head;
  head.reserve(segments_.groups().size());
  for (const auto& [id, group] : segments_.groups()) {
    wire::GroupRecord& record = head.emplace_back();
    record.group = id;
    record.compacted = group.base;
    record.hard_state = group.hard_state;
  }
  return head;
}

absl::Status Log::Core::WriteAndSync(Fiber& fiber, size_t zeros) {
  CHECK_EQ(offset_ % kLogAlignment, 0u);
  const MonoTime begun = fiber.now();
  buffer_.append(zeros, '\0');
  absl::Status written = file_.file->WriteAndSync(fiber, offset_, buffer_);
  written_ = written.ok() ? std::max(written_, offset_ + buffer_.size()) : offset_;
  buffer_.resize(buffer_.size() - zeros);
  if (written.ok()) NoteSyncTime(fiber.now(), fiber.now() - begun);
  // Planted bug M23: the kernel dropped what it could not write, so the second sync has nothing to
  // fail for.
  if (!written.ok() && mutant::Enabled(mutant::kM23SyncFailureRetried)) {
    written = file_.file->DataSync(fiber);
  }
  // Planted bug M97: what found no space is acknowledged all the same.
  if (absl::IsResourceExhausted(written) && mutant::Enabled(mutant::kM97NoSpaceAcknowledged)) {
    return absl::OkStatus();
  }
  return written;
}

void Log::Core::NoteSyncTime(MonoTime now, Duration took) {
  sync_times_.NoteTime(took);
  if (took < kSlowSync) return;
  ++stats_.slow_syncs;
  stats_.slow_sync_until = now;
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "log.slow_sync",
                          {{"ms", took / Milliseconds(1)}, {"bytes", uint64_t{buffer_.size()}}});
}

// Repeats the operation while it fails for want of space. A data sync that found none drops what
// was written, and the same place may never take it again: so the file is cut behind the last good
// sync first (docs/decisions/0037-want-of-space-at-a-data-sync.md).
template <typename Operation>
absl::Status Log::Core::WaitingForSpace(Fiber& fiber, const Operation& operation) {
  constexpr Duration kRepeatPause = Seconds(5);  // the cause may change
  MonoTime repeat_at = fiber.now() + kRepeatPause;
  for (;;) {
    const absl::Status status = operation();
    if (out_of_space_ != absl::IsResourceExhausted(status)) {
      out_of_space_ = !out_of_space_;
      marks::Sometimes(out_of_space_, kMarkLogWaitsForSpace);
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "log.space",
                              {{"full", int{out_of_space_}}, {"error", status.message()}});
    }
    if (!out_of_space_) return status;
    if (fiber.now() >= repeat_at) {
      repeat_at = fiber.now() + kRepeatPause;
      environment_.trace.Emit(runtime::TraceLevel::kInfo, "disk.still_full",
                              {{"error", status.message()}});
    }
    fiber.SleepFor(options_.no_space_pause);
  }
}

void Log::Core::NoteDurable() {
  ++last_batch_;
  recent_ballots_.Note(last_batch_, offset_, offset_ + buffer_.size(), batch_, segments_.groups());
  offset_ += buffer_.size();
  if (is_anew_) {
    segments_.ForgetOlder();
    ++stats_.rewrites;
  }
  segments_.AddBytes(buffer_.size());
  for (const wire::GroupRecord& record : batch_) segments_.Note(record);
  if (mark_ != nullptr) {
    for (const wire::GroupRecord& record : batch_) {
      if (record.hard_state) mark_->SetBallot(record.group, *record.hard_state);
    }
    mark_->Advance(last_batch_);
  }
  ++stats_.batches;
  ++stats_.syncs;
  stats_.writes += batch_acks_.size();
  stats_.bytes_written += buffer_.size();
  batch_.clear();
  // Half of a segment is time enough to fill the next one.
  uint64_t enough = options_.segment_bytes / 2;
  if (file_.grows) enough = std::min(enough, options_.growing_bytes_max);
  if (offset_ >= enough) keeper_.Prepare(segments_.newest() + 1);
  DropSegments();
  is_anew_ = false;
  environment_.trace.Emit(runtime::TraceLevel::kDebug, "log.durable",
                          {{"batch", last_batch_},
                           {"bytes", uint64_t{buffer_.size()}},
                           {"writes", uint64_t{batch_acks_.size()}}});
}

void Log::Core::DropSegments() {
  const MonoTime since = environment_.scheduler.now() - options_.kept_for_max;
  if (environment_.scheduler.now() >= extended_until_) extended_bytes_ = 0;
  const uint64_t bytes_max = std::max(options_.followers_bytes_max, extended_bytes_);
  while (const auto segment = segments_.TakeDroppable(bytes_max, since)) {
    // A file that is corrupt or purged is not used again.
    if (is_anew_) {
      keeper_.Discard(segment->sequence);
    } else {
      keeper_.Drop(segment->sequence);
    }
  }
}

void Log::Core::ExtendRetention(Fiber& fiber, uint64_t bytes) {
  constexpr Duration kExtension = Seconds(60);
  const absl::StatusOr<runtime::Space> space = environment_.disk.FreeSpace(fiber);
  extended_bytes_ =
      space.ok() ? std::min(bytes, (space->free_bytes + segments_.bytes()) / 2) : bytes;
  extended_until_ = fiber.now() + kExtension;
}

void Log::Core::KeepFor(GroupId group, std::optional<raft::Index> after) {
  segments_.KeepFor(group, after);
  // Not while the next segment is begun: what it repeats of the older ones has to be durable first.
  if (!after && batch_.empty()) DropSegments();
}

absl::StatusOr<std::vector<raft::Entry>> Log::Core::Read(Fiber& fiber, GroupId group,
                                                         raft::Index first) {
  const std::optional<SegmentSet::Place> place = segments_.Find(group, first);
  if (!place) return absl::NotFoundError("the log does not go back as far");
  const EntryRange range{identity_, group, place->segment, first, place->last_index};
  if (segments_.groups().size() >= kCachingGroupsMin()) return cache_.Read(fiber, range);
  return ReadEntries(fiber, environment_.disk, options_, range);
}

void Log::Core::Acknowledge() {
  const fiber::NoSuspend guard(environment_.scheduler);
  const std::vector<Ack> acks = std::exchange(batch_acks_, {});
  for (const Ack& ack : acks) {
    const auto client = clients_.find(ack.group);
    if (client != clients_.end()) client->second->OnDurable(ack.id);
  }
}

Log::Stats Log::Core::stats() const {
  Stats stats = stats_;
  stats.bytes_retained = segments_.bytes_needed();
  stats.segments = segments_.size();
  stats.segments_recycled = keeper_.recycled();
  stats.oldest_since = std::max(opened_, segments_.oldest_needed_begun());
  return stats;
}

absl::StatusOr<std::unique_ptr<Log>> Log::Open(Fiber& fiber, runtime::Environment& environment,
                                               const Options& options,
                                               std::map<GroupId, RecoveredGroup>* recovered) {
  auto core = std::make_unique<Core>(environment, options);
  RETURN_IF_ERROR(core->Open(fiber, recovered));
  return std::unique_ptr<Log>(new Log(std::move(core)));
}

Log::Log(std::unique_ptr<Core> core) : core_(std::move(core)) {}
Log::~Log() = default;

void Log::Register(GroupId group, LogClient& client) {
  const bool added = core_->clients().emplace(group, &client).second;
  CHECK(added) << "group " << group << " has a client";
}

void Log::Unregister(GroupId group) { core_->clients().erase(group); }

void Log::Append(GroupId group, raft::Persist persist) { core_->Append(group, std::move(persist)); }

void Log::Compact(GroupId group, const raft::SnapshotMeta& meta) { core_->Compact(group, meta); }

void Log::RecordCompactions() { core_->RecordCompactions(); }

absl::Status Log::Run(Fiber& fiber) { return core_->Run(fiber); }

Log::Stats Log::stats() const { return core_->stats(); }

const base::Histogram& Log::sync_times() const { return core_->sync_times(); }

uint64_t Log::BytesRetained(GroupId group) const { return core_->segments().BytesNeededBy(group); }

std::vector<GroupId> Log::OldestNeededBy() const { return core_->segments().OldestNeededBy(); }

void Log::ExtendRetention(Fiber& fiber, uint64_t bytes) { core_->ExtendRetention(fiber, bytes); }

void Log::KeepFor(GroupId group, std::optional<raft::Index> after) { core_->KeepFor(group, after); }

absl::StatusOr<std::vector<raft::Entry>> Log::Read(Fiber& fiber, GroupId group,
                                                   raft::Index first) const {
  return core_->Read(fiber, group, first);
}

uint64_t Log::BytesFrom(GroupId group, raft::Index first) const {
  return core_->segments().BytesFrom(group, first);
}

void Log::WriteAnew() { core_->WriteAnew(); }

std::vector<SegmentExtent> Log::segments() const { return core_->segments().Extents(); }

uint64_t Log::open_segment() const { return core_->open_segment(); }

uint64_t Log::last_batch() const { return core_->last_batch(); }

size_t Log::queued_writes() const { return core_->queued_writes(); }

bool Log::out_of_space() const { return core_->out_of_space(); }

}  // namespace lockstep::replica
