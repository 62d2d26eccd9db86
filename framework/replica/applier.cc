#include "framework/replica/applier.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/machine/migration.h"
#include "framework/members/backup_receipt.h"
#include "framework/members/envelope.h"
#include "framework/members/history_keeper.h"
#include "framework/members/keys.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/build_check.h"
#include "framework/replica/build_claims.h"
#include "framework/replica/crash_report.h"
#include "framework/replica/digesting_transaction.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/group_build.h"
#include "framework/replica/hash_history.h"
#include "framework/replica/keyed_results.h"
#include "framework/replica/malformed_row.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"
#include "framework/replica/postponement.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/skipped_entries.h"
#include "framework/replica/store_space.h"
#include "framework/replica/term_history.h"
#include "framework/replica/time_jumps.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// The applier yields once its event loop has not polled for this long.
constexpr Duration kApplyTurnMax = Milliseconds(20);
// Clients rely on this size, so it shrinks only in a simulation that fixes it and knows the result.
constexpr limits::Tunable<uint64_t> kKeyedBytes{"idempotency.bytes", kKeyedResultBytes,
                                                kKeyedResultBytes, kKeyedResultBytes};
constexpr limits::Tunable<size_t> kApplyBatchBytes{"apply.batch_bytes", limits::kApplyBatchBytesMax,
                                                   1, 2048};
constexpr limits::Tunable<size_t> kApplyBatchEntries{"apply.batch_entries",
                                                     limits::kApplyBatchEntriesMax, 1, 8};

using machine::Column;

// Waiting for a store that pushes back.
constexpr Duration kStoreRetryPause = Milliseconds(2);
// The same leader is likely to send the same rows again.
constexpr Duration kRejectedSnapshotPause = Seconds(1);

// A prediction reads the entries before its own, and must not slow down a replica that lags.
constexpr limits::Tunable<uint64_t> kPreviewedEntries{"apply.previewed_entries", 16'384, 2, 32};

// For ApplyContext::result_bytes_max. Replicas must agree on both (decision 57).
constexpr size_t kSmallResultBytes = size_t{64} << 10;
constexpr size_t kSessionResultBytesBeforeAgreement = size_t{16} << 20;

// Rows without an applied index are what an interrupted installation left. A log that was mended
// may not know of that snapshot any more, and would have its first entries applied on top of them.
absl::Status ClearIncompleteState(Fiber& fiber, machine::GroupStore& store) {
  ASSIGN_OR_RETURN(const auto applied, store.Snapshot()->Get(fiber, Column::kSystem, kAppliedKey));
  return applied ? absl::OkStatus() : store.Clear(fiber);
}

// Whether a failure is due to what was put into the store, which itself is intact.
bool IsMalformedState(const absl::Status& loaded, const Applier::Parts& parts) {
  return absl::IsDataLoss(loaded) &&
         (parts.whole_store == nullptr || parts.whole_store->health().ok());
}

absl::Status FlushIfThereIsRoom(Fiber& fiber, const Applier::Parts& parts) {
  if (parts.store_to_flush == nullptr) return absl::OkStatus();
  const absl::Status flushed = parts.store_to_flush->Flush(fiber);
  // A full disk must not stop the member.
  return absl::IsResourceExhausted(flushed) ? absl::OkStatus() : flushed;
}

// On the disk, rejected rows would pass for those of a good snapshot with the same index, whose
// file would then be removed too early.
absl::Status FlushRejection(Fiber& fiber, const Applier::Parts& parts) {
  return FlushIfThereIsRoom(fiber, parts);
}

// Whether the store has nothing newer than a snapshot that is staged at `index`.
bool IsCoveredByStaged(Fiber& fiber, const Applier::Parts& parts, raft::Index index) {
  const auto row = parts.store.Snapshot()->Get(fiber, Column::kSystem, kAppliedKey);
  const auto stored = wire::DecodeSnapshotMeta(row.value_or(std::nullopt).value_or(""));
  return stored.ok() && stored->index <= index &&
         parts.snapshots.Read(fiber, parts.group, index).ok();
}

BuildCheck* BuildCheckOf(const Applier::Parts& parts) {
  return parts.replay != nullptr ? parts.replay->builds() : nullptr;
}

absl::StatusOr<bool> HasServiceRows(Fiber& fiber, const machine::StoreView& view) {
  for (const Column column : {Column::kPrimary, Column::kHistory, Column::kIndex}) {
    const auto row = view.NewIterator(column);
    row->Seek(fiber, "");
    if (row->Valid()) return true;
    RETURN_IF_ERROR(row->status());
  }
  return false;
}

// A key also keeps the outcome of a command that was not applied. Otherwise a retry would repeat a
// skipped crash, or would run here while an older program's replica answers from its stored
// refusal.
template <typename Run>
absl::StatusOr<std::string> RunOncePerKey(Fiber& fiber, machine::StoreTransaction& store,
                                          const Envelope& envelope, const Run& run) {
  const std::optional<KeyedCommand> keyed = DecodeKeyedCommand(envelope.command);
  CHECK(keyed.has_value()) << "a malformed command with an idempotency key";
  // A retry comes through another session. The empty key's checksum would let anybody store a value
  // that passes for a refusal when a command returns it.
  const SessionId owner =
      keyed->key.empty() ? envelope.session : SessionId(base::Checksum64(keyed->key));
  ASSIGN_OR_RETURN(
      std::string result,
      ApplyKeyed(
          fiber, store, *keyed, [&] { return run(keyed->command, owner); }, kKeyedBytes()));
  if (const auto why = WhyNotApplied(result, owner))
    return NotAppliedResult(*why, envelope.session).append(CrashNoteIn(result));
  return result;
}

}  // namespace

// One batch, as the state machine sees it.
class Applier::Context final : public machine::ContextWithSteps {
 public:
  Context(const Applier& applier, machine::StoreTransaction& store)
      : applier_(applier), store_(store) {}

  void MoveTo(const raft::Entry& entry) {
    entry_ = &entry;
    is_refused = false;
    agreed = {};
    if (applier_.digesting_ != nullptr) applier_.digesting_->BeginEntry(store_);
  }
  const raft::Entry& entry() const { return *entry_; }
  // For the framework's own rows, whose writes depend on where batches end.
  machine::StoreTransaction& unhashed_store() { return store_; }
  void SetRequest(SessionId session, RequestNumber number) {
    session_ = session;
    number_ = number;
  }
  std::optional<std::string> TakeAnswer() { return std::exchange(answer_, std::nullopt); }

  machine::StoreTransaction& store() override {
    return applier_.digesting_ != nullptr ? *applier_.digesting_ : store_;
  }
  uint32_t machine_version() const override { return applier_.machine_version_; }
  uint32_t protocol_version() const override { return applier_.agreed_version(); }
  uint64_t index() const override { return entry_->index.value(); }
  uint64_t term() const override { return entry_->term.value(); }
  WallTime time() const override { return WallTime{entry_->timestamp_ns}; }
  WallTime settled_time() const override { return applier_.time_jumps_->settled(); }
  void Publish(std::string event) override {
    published_.emplace_back(entry_->index, std::move(event));
  }
  size_t result_bytes_max() const override {
    if (applier_.agreed_version() >= wire::kSmallResultsVersion) return kSmallResultBytes;
    // Older programs store every result. We do the same for as long as memory is not at risk.
    constexpr size_t kAll = kSessionResultBytesBeforeAgreement;
    return kAll - std::min(applier_.sessions_.ResultBytes(session_), kAll - kSmallResultBytes);
  }
  bool is_awaited() const override { return applier_.parts_.sink.IsAwaited(session_, number_); }
  void Answer(std::string answer) override { answer_ = std::move(answer); }
  std::optional<std::string> BeginStep(const machine::Step& step) override {
    const std::optional<EntryToken> skipped = applier_.skips_->BeginStep(step);
    if (skipped) return CrashRefusal(skipped->ToString());
    if (applier_.hold_ != nullptr) applier_.hold_->OnStepBegun(*entry_);
    return std::nullopt;
  }
  void EndStep(bool has_thrown) override {
    applier_.skips_->EndStep(has_thrown);
    if (applier_.hold_ != nullptr) applier_.hold_->OnStepEnded();
  }
  void NoteNewType() override { has_new_type = true; }

  const std::vector<std::pair<raft::Index, std::string>>& published() const { return published_; }

  MonoTime since;             // when the entry before was applied
  bool is_refused = false;    // see EntryDigest
  std::string_view agreed;    // see HashHistory::Add
  bool has_new_type = false;  // in the whole batch

 private:
  const Applier& applier_;
  machine::StoreTransaction& store_;
  SessionId session_;
  RequestNumber number_;
  std::optional<std::string> answer_;
  const raft::Entry* entry_ = nullptr;
  std::vector<std::pair<raft::Index, std::string>> published_;
};

Applier::Applier(const Parts& parts, raft::Configuration bootstrap, MemberList members)
    : parts_(parts),
      bootstrap_(std::move(bootstrap)),
      members_(std::move(members)),
      time_jumps_(std::make_unique<TimeJumps>()),
      history_(std::make_unique<HistoryKeeper>()),
      visible_members_(members_.list()),
      skips_(std::make_unique<SkippedEntries>(parts.group)) {
  if (parts_.hashes_state) hashes_ = std::make_unique<HashHistory>();
  if (parts_.hashes_state || parts_.observer != nullptr) {
    digesting_ = std::make_unique<DigestingTransaction>();
  }
}

Applier::~Applier() = default;

absl::Status Applier::Recover(Fiber& fiber, const raft::SnapshotMeta& log_start) {
  RETURN_IF_ERROR(CheckSkipTokens(parts_.skip_entries));
  if (parts_.store_with_segments != nullptr) {
    segments_ =
        std::make_unique<RowSegments>(parts_.group, *parts_.store_with_segments, parts_.store,
                                      std::bind_front(&Applier::CommitTo, this));
    RETURN_IF_ERROR(segments_->Open(fiber));
  } else {
    RETURN_IF_ERROR(ClearIncompleteState(fiber, parts_.store));
  }
  absl::Status loaded = LoadState(fiber);
  // The rows of a rejected snapshot may have been flushed, and their deletion not.
  if (!loaded.ok() && IsCoveredByStaged(fiber, parts_, log_start.index) &&
      RejectsState(loaded, log_start)) {
    RETURN_IF_ERROR(Forget(fiber));
    loaded = FlushRejection(fiber, parts_);
  }
  RETURN_IF_ERROR(loaded);
  if (applied_.index >= log_start.index) return absl::OkStatus();
  was_emptied_ =
      segments_ != nullptr && segments_->was_replaced() && applied_.index == raft::Index(0);
  // The log starts behind a snapshot that the store does not hold yet: the crash came between.
  const absl::Status installed = InstallSnapshot(fiber, log_start);
  if (absl::IsNotFound(installed)) return Forget(fiber);
  if (!absl::IsDataLoss(installed) && !RejectsState(installed, log_start)) return installed;
  RETURN_IF_ERROR(Forget(fiber));
  return FlushRejection(fiber, parts_);
}

// Whether the replica goes on without the snapshot that has failed to load so.
bool Applier::RejectsState(const absl::Status& loaded, const raft::SnapshotMeta& meta) {
  if (IsMalformedState(loaded, parts_)) return true;
  // A program that is too old for the group must exit, as it does at a start.
  return absl::IsFailedPrecondition(loaded) && parts_.replay != nullptr &&
         machine_version_ <= parts_.machine.HighestMachineVersion() &&
         parts_.replay->StaysWithoutState(loaded, meta);
}

// Neither the store nor a staged snapshot has what the log continues.
absl::Status Applier::Forget(Fiber& fiber) {
  RETURN_IF_ERROR(segments_ != nullptr ? segments_->Replace(fiber, nullptr, {})
                                       : parts_.store.Clear(fiber));
  return LoadState(fiber);
}

absl::Status Applier::LoadState(Fiber& fiber) {
  auto view = parts_.store.Snapshot();
  ASSIGN_OR_RETURN(auto row, view->Get(fiber, Column::kSystem, kAppliedKey));
  raft::SnapshotMeta reached;
  if (row) {
    ASSIGN_OR_RETURN(reached, wire::DecodeSnapshotMeta(*row));
  } else {
    // Nothing was ever flushed, or an installation was cut short: whatever the log starts with.
    reached.configuration = bootstrap_;
  }
  loaded_term_ = reached.term;
  RETURN_IF_ERROR(sessions_.Load(fiber, *view));
  RETURN_IF_ERROR(members_.Load(fiber, *view));
  RETURN_IF_ERROR(agreement_.Load(fiber, *view));
  RETURN_IF_ERROR(time_jumps_->Load(fiber, *view, {reached.timestamp_ns}));
  RETURN_IF_ERROR(history_->Load(fiber, *view));
  RETURN_IF_ERROR(skips_->Load(fiber, *view));
  ASSIGN_OR_RETURN(machine_version_, machine::ReadMachineVersion(fiber, *view));
  RETURN_IF_ERROR(CheckMachineSupports(parts_.machine, parts_.group, machine_version_));
  RETURN_IF_ERROR(parts_.machine.Load(fiber, *view));
  if (hashes_ != nullptr) RETURN_IF_ERROR(hashes_->Load(fiber, *view, reached.index));
  if (parts_.replay != nullptr) {
    RETURN_IF_ERROR(parts_.replay->LoadTail(fiber, *view));
    if (parts_.replay->is_active()) digesting_ = std::make_unique<DigestingTransaction>();
  }
  // Last: until then nobody reads this state.
  applied_ = std::move(reached);
  ShowMembers();
  return absl::OkStatus();
}

void Applier::Enqueue(std::vector<raft::Entry> entries) {
  for (raft::Entry& entry : entries) {
    // A hold reads further ahead, in the log.
    if (hold_ == nullptr) skips_->Foresee(entry);
    queue_.push_back(std::move(entry));
  }
  work_.WakeOne();
}

void Applier::EnqueueInstall(const raft::SnapshotMeta& meta) {
  // Whatever waits is part of the snapshot.
  marks::Sometimes(!queue_.empty(), kMarkSnapshotOvertakes);
  queue_.clear();
  install_ = meta;
  work_.WakeOne();
}

void Applier::Discard() {
  CHECK(queue_.empty() && !install_ && !unfinished_);
  applied_ = {};
  discards_ = true;
  work_.WakeOne();
}

absl::Status Applier::Run(Fiber& fiber) {
  CrashReport crash_report(fiber, parts_.group, parts_.machine, guarded_, hold_);
  for (;;) {
    if (std::exchange(discards_, false)) {
      RETURN_IF_ERROR(Forget(fiber));
      // Until the flush, a restart would report the old state as lost.
      if (segments_ != nullptr)
        RETURN_IF_ERROR(StartFlushIfThereIsSpace(*parts_.store_with_segments));
    } else if (install_) {
      const raft::SnapshotMeta meta = *std::exchange(install_, std::nullopt);
      if (mutant::Enabled(mutant::kM39SnapshotNotLoaded)) {
        applied_ = meta;
      } else if (absl::Status installed = InstallSnapshot(fiber, meta); !installed.ok()) {
        if (!RejectsState(installed, meta)) return installed;
        RETURN_IF_ERROR(Forget(fiber));
        RETURN_IF_ERROR(FlushRejection(fiber, parts_));
        // Recover needs the newest file. The next snapshot removes what is left of older ones.
        parts_.snapshots.RemoveUpTo(fiber, parts_.group, meta.index - 1).IgnoreError();
        fiber.SleepFor(kRejectedSnapshotPause);
        if (install_) continue;
        queue_.clear();
        parts_.sink.OnSnapshotRejected(meta, installed);
        continue;
      }
      if (parts_.observer != nullptr) parts_.observer->OnInstalled(parts_.group, meta);
      parts_.sink.OnSnapshotInstalled(meta);
    } else if (HasNextEntry()) {
      // A snapshot or a hold may arrive meanwhile.
      if (parts_.replay != nullptr && parts_.replay->SyncRun(fiber)) continue;
      const absl::Status batch = ApplyBatch(fiber);
      if (NeedsOtherState(batch)) {
        // The caches have half an entry, so only a snapshot can follow.
        applied_ = {raft::Index(0), raft::Term(0), bootstrap_};
        if (!install_) queue_.clear();
      }
      RETURN_IF_ERROR(batch);
    } else {
      work_.Wait(fiber);
    }
  }
}

absl::Status Applier::ApplyBatch(Fiber& fiber) {
  auto store = parts_.store.Begin();
  Context context(*this, *store);
  context.since = Now();
  raft::SnapshotMeta reached = applied_;
  std::vector<AppliedRequest> requests;
  size_t bytes = 0;
  unfinished_ = reached.index + 1;
  const absl::Cleanup end_batch = [this] { unfinished_.reset(); };
  for (size_t n = 0; !BatchEnds(n, bytes); ++n) {
    const raft::Entry entry = std::move(queue_.front());
    queue_.pop_front();
    CHECK_EQ(entry.index, reached.index + 1) << "entries must be applied in order";
    bytes += entry.bytes();
    context.MoveTo(entry);
    RETURN_IF_ERROR(BeginEntry(context));
    AdvanceTime(context);
    if (entry.term != reached.term && agreed_version() >= kTermHistoryVersion)
      RecordTermStart(entry, reached.term, *store);
    std::string_view result;
    if (entry.kind == raft::EntryKind::kCommand) {
      ASSIGN_OR_RETURN(AppliedRequest request,
                       ApplyCommand(fiber, entry, reached.configuration, context));
      requests.push_back(std::move(request));
      result = requests.back().result;
    } else if (entry.kind == raft::EntryKind::kConfiguration) {
      reached.configuration = *entry.configuration;
    }
    history_->Count(entry, agreed_version());
    unfinished_ = entry.index + 1;
    reached.index = entry.index;
    reached.term = entry.term;
    reached.timestamp_ns = entry.timestamp_ns;
    // A retry is answered with a stored result, which an older program may have computed.
    const bool is_retry = !result.empty() && requests.back().admission != Admission::kNew;
    const absl::Status replayed = HashEntry(context, is_retry ? std::string_view() : result);
    if (parts_.observer != nullptr) parts_.observer->OnApplied(parts_.group, entry, result);
    RETURN_IF_ERROR(replayed);
    // A later entry may wait for a leader, whose election may need this change of members.
    if (entry.kind == raft::EntryKind::kConfiguration && BuildCheckOf(parts_) != nullptr) break;
    if (entry.kind != raft::EntryKind::kCommand) continue;
    if (auto answer = context.TakeAnswer()) requests.back().result = *std::move(answer);
    // Results stay in memory until the batch ends.
    bytes += requests.back().result.size();
    // A replica reports outcomes only after its batch. With entries of two builds in one batch,
    // each build would wait for the other.
    if (BuildNamedBy(context.agreed)) break;
  }
  if (parts_.replay != nullptr) RETURN_IF_ERROR(parts_.replay->ConfirmBatch(fiber, hashes_.get()));
  // Planted bug M11: the entry after a full batch is believed to be in it.
  if (mutant::Enabled(mutant::kM11PagingSkipsEntry) && !queue_.empty() && !install_) {
    reached.index = queue_.front().index;
    reached.term = queue_.front().term;
    queue_.pop_front();
  }
  if (mutant::Enabled(mutant::kM423BatchInTwoCommits)) {
    RETURN_IF_ERROR(Commit(fiber, std::move(store)));
    store = parts_.store.Begin();
  }
  sessions_.FinishBatch(*store);
  members_.FinishBatch(*store);
  history_->FinishBatch(*store);
  if (hashes_ != nullptr) hashes_->FinishBatch(*store);
  if (parts_.replay != nullptr) parts_.replay->FinishBatch(reached.index, *store);
  const std::string meta = wire::EncodeSnapshotMeta(reached);
  store->Put(Column::kSystem, kAppliedKey, meta);
  RETURN_IF_ERROR(Commit(fiber, std::move(store)));
  if (context.has_new_type && parts_.replay != nullptr && parts_.replay->recorded() == nullptr)
    RETURN_IF_ERROR(FlushIfThereIsRoom(fiber, parts_));
  if (parts_.clock != nullptr) commit_times_.NoteTime(Now() - context.since);
  applied_ = std::move(reached);
  for (const auto& [index, event] : context.published()) parts_.sink.OnPublished(index, event);
  ShowMembers();
  parts_.sink.OnBatchApplied(applied_.index, std::move(requests));
  return absl::OkStatus();
}

std::optional<std::string> Applier::Predict(
    const Envelope& request, raft::Index commit,
    absl::FunctionRef<const raft::Entry&(raft::Index)> entry_at) {
  if (!unfinished_ || install_ || StoreLacksSpace()) return std::nullopt;
  if (hold_ != nullptr && hold_->held()) return std::nullopt;
  const BuildCheck* const builds = BuildCheckOf(parts_);
  if (builds != nullptr && !builds->IsTrusted()) return std::nullopt;
  machine::Backlog backlog;
  if (const std::string* const result = sessions_.Find(request.session, request.number)) {
    if (WhyNotApplied(*result, request.session)) return std::nullopt;
    backlog.result = *result;
    return parts_.machine.PredictResult(request.command, backlog);
  }
  if (commit >= *unfinished_ + kPreviewedEntries()) return std::nullopt;
  ClientSessions::Preview sessions(sessions_);
  for (raft::Index index = *unfinished_; index <= commit; ++index) {
    const raft::Entry& entry = entry_at(index);
    if (entry.kind != raft::EntryKind::kCommand) continue;
    const std::optional<Envelope> envelope = DecodeEnvelope(*entry.payload);
    if (!envelope) return std::nullopt;
    // A group's first registration may migrate the state.
    if (envelope->kind == EnvelopeKind::kRegister && sessions_.size() <= 1 &&
        DecodeMachineVersion(envelope->command).value_or(0) > machine::kFirstMachineVersion) {
      return std::nullopt;
    }
    if (!sessions.Executes(*envelope) || envelope->kind == EnvelopeKind::kMembers) continue;
    // Only a plain command is sure to reach Apply, and to change nothing else.
    if (envelope->kind != EnvelopeKind::kCommand || IsListedToSkip(entry) ||
        !skips_->IsSureToRun(envelope->command) ||
        parts_.machine.MachineVersionNeeded(envelope->command) > machine_version_) {
      return std::nullopt;
    }
    if (envelope->session == request.session && envelope->number == request.number) {
      return parts_.machine.PredictResult(request.command, backlog);
    }
    backlog.commands.push_back(envelope->command);
  }
  return std::nullopt;
}

absl::Status Applier::HashEntry(const Context& context, std::string_view result) {
  if (digesting_ == nullptr) return absl::OkStatus();
  const EntryDigest& digest = digesting_->FinishEntry(result, context.is_refused);
  const raft::Entry& entry = context.entry();
  absl::Status replayed;
  if (parts_.replay != nullptr) replayed = parts_.replay->Check(entry, digest, context.agreed);
  BuildCheck* const builds = BuildCheckOf(parts_);
  // A refused outcome is never stored, so its hash must not make a peer stop serving.
  if (hashes_ != nullptr && replayed.ok() &&
      (builds == nullptr || !builds->HoldsBack(digest, context.agreed))) {
    hashes_->Add(digest, context.agreed);
  }
  if (parts_.observer != nullptr && entry.kind == raft::EntryKind::kCommand) {
    parts_.observer->OnEntryDigest(parts_.group, entry.index, digest,
                                   [&] { return DescribeEntry(parts_.machine, entry); });
  }
  return replayed;
}

bool Applier::HasNextEntry() {
  return !queue_.empty() && (hold_ == nullptr || !hold_->MustWaitAt(queue_.front().index));
}

absl::Status Applier::BeginEntry(Context& context) {
  const bool is_skipped = skips_->BeginEntry(context.entry(), context.unhashed_store());
  return hold_ != nullptr ? hold_->OnEntry(context.entry(), is_skipped) : absl::OkStatus();
}

bool Applier::BatchEnds(size_t entries, size_t bytes) {
  // A snapshot that arrives while Apply waits empties the queue.
  if (install_ || !HasNextEntry()) return true;
  if (const BuildCheck* const builds = BuildCheckOf(parts_); builds != nullptr && entries > 0) {
    // A replica can give up its state only after the log's first entry, which runs no command.
    if (applied_.index == raft::Index(0)) return true;
    const raft::Entry& next = queue_.front();
    if (builds->ChangesHandsAt(next.index) || builds->MayStallAt(next)) return true;
  }
  if (entries >= kApplyBatchEntries() || bytes >= kApplyBatchBytes()) return true;
  return entries > 0 && parts_.fault_points.Fire("applier.full_batch");
}

absl::StatusOr<AppliedRequest> Applier::ApplyCommand(Fiber& fiber, const raft::Entry& entry,
                                                     const raft::Configuration& configuration,
                                                     Context& context) {
  AppliedRequest request;
  CHECK(entry.payload != nullptr) << "a command without payload at " << entry.index;
  const std::optional<Envelope> envelope = DecodeEnvelope(*entry.payload);
  // Nothing else gets into the log (well_formed.h).
  CHECK(envelope.has_value()) << "entry " << entry.index << " holds no envelope";
  if (VersionNeeded(envelope->kind) > parts_.protocol_version_max) {
    return TooOldFor(VersionNeeded(envelope->kind), parts_.protocol_version_max);
  }
  request.session = envelope->session;
  request.number = envelope->number;
  if (const std::optional<EntryDecision> decision = DecisionIn(entry.payload)) {
    RETURN_IF_ERROR(skips_->Apply(*decision, entry.index, context.unhashed_store()));
    return request;
  }
  RecordBuildClaim(entry, context.unhashed_store());
  history_->BeginIfDue(entry, *envelope, agreed_version(), *members_.list(),
                       context.unhashed_store());
  if (envelope->kind == EnvelopeKind::kRegister) {
    RETURN_IF_ERROR(Register(fiber, *envelope, context));
    return request;
  }
  const std::string* known = nullptr;
  request.admission = sessions_.Admit(*envelope, &known);
  if (request.admission == Admission::kDuplicate) request.result = *known;
  if (request.admission != Admission::kNew) return request;
  if (envelope->kind == EnvelopeKind::kMembers) {
    request.result = members_.Apply(envelope->command, configuration, agreed_version());
  } else if (envelope->kind == EnvelopeKind::kAgree && !DecodeMachineVersion(envelope->command)) {
    // The directory's format follows an agreement only within a second.
    const uint32_t version = DecodeVersion(envelope->command).value_or(0);
    if (version > parts_.protocol_version_max)
      return TooOldFor(version, parts_.protocol_version_max);
    agreement_.Apply(envelope->command, context.unhashed_store());
    history_->BeginIfDue(entry, *envelope, agreed_version(), *members_.list(),
                         context.unhashed_store());
    history_->ApplyRelease(envelope->command, context.unhashed_store());
    ApplyBackupReceipt(envelope->command, context.unhashed_store());
    ApplyGroupBuild(envelope->command, context.unhashed_store());
    context.agreed = envelope->command;
    if (envelope->command == kAcceptClockCommand) AcceptClock(context);
  } else if (agreed_version() >= kPostponementVersion && MustPostpone(sessions_, *envelope)) {
    marks::Reach({"sessions.command_postponed"});
    request.result = kPostponedOutcome;
  } else {
    ASSIGN_OR_RETURN(request.result, Execute(fiber, *envelope, context));
  }
  sessions_.Record(envelope->session, envelope->number, request.result);
  return request;
}

template <typename Code>
absl::Status Applier::Guarded(const raft::Entry& entry, const Code& code) {
  guarded_ = &entry;
  // Also if a graceful stop unwinds a slow entry.
  const absl::Cleanup unguard = [this, &entry] {
    guarded_ = nullptr;
    if (hold_ != nullptr) hold_->OnReturned(entry);
  };
  absl::Status status;
  const std::optional<std::string> thrown = ExceptionOf([&] { status = code(); });
  if (IsMalformedState(status, parts_)) return MalformedRowError(parts_.group, entry, status);
  if (!thrown) return status;
  // Going on is not safe: the machine's caches may be half updated, and other replicas may not
  // throw.
  const bool lacks_memory = thrown->starts_with("std::bad_alloc");
  if (hold_ != nullptr)
    hold_->OnCrash(&entry, lacks_memory ? CrashCause::kOutOfMemory : CrashCause::kException);
  const std::string message =
      absl::StrCat("Apply threw at index ", entry.index.value(), " of group ", parts_.group.value(),
                   " (", DescribeEntry(parts_.machine, entry), "): ", *thrown, "; ", kSkipAdvice,
                   SkipToken(parts_.group, entry).data());
  if (hold_ != nullptr) hold_->OnDescribed();
  if (parts_.observer != nullptr) parts_.observer->OnApplyThrew(parts_.group, message);
  return absl::InternalError(message);
}

bool Applier::IsListedToSkip(const raft::Entry& entry) const {
  const std::vector<std::string>& tokens = parts_.skip_entries;
  return !tokens.empty() &&
         std::count(tokens.begin(), tokens.end(), SkipToken(parts_.group, entry).data()) > 0;
}

bool Applier::Skips(const raft::Entry& entry) {
  if (!IsListedToSkip(entry)) return false;
  parts_.sink.OnSkipped(entry);
  return true;
}

absl::StatusOr<std::string> Applier::Execute(Fiber& fiber, const Envelope& envelope,
                                             Context& context) {
  context.SetRequest(envelope.session, envelope.number);
  std::string result;
  const auto run = [&](std::string_view command, SessionId owner) -> absl::StatusOr<std::string> {
    if (Skips(context.entry())) return NotAppliedResult(NotApplied::kSkipped, owner);
    if (const std::optional<EntryToken> skipped = skips_->BeginCommand(command))
      return NotAppliedResult(NotApplied::kCrashed, owner) + CrashNote(*skipped);
    if (envelope.kind == EnvelopeKind::kAgree) {
      RETURN_IF_ERROR(
          RaiseMachineVersion(fiber, DecodeMachineVersion(command).value_or(0), context));
      return std::string();
    }
    if (parts_.machine.MachineVersionNeeded(command) > machine_version_) {
      return NotAppliedResult(NotApplied::kNeedsVersion, owner);
    }
    return ApplyMeasured(fiber, command, context);
  };
  const auto execute = [&]() -> absl::Status {
    if (envelope.kind != EnvelopeKind::kKeyed) {
      ASSIGN_OR_RETURN(result, run(envelope.command, envelope.session));
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(result, RunOncePerKey(fiber, context.unhashed_store(), envelope, run));
    if (auto answer = context.TakeAnswer()) context.Answer(ExecutedKeyedResult(*std::move(answer)));
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(Guarded(context.entry(), execute));
  context.is_refused = WhyNotApplied(result, envelope.session) == NotApplied::kNeedsVersion;
  return result;
}

// A group's first registration precedes all commands, so it sets the initial version.
absl::Status Applier::Register(Fiber& fiber, const Envelope& envelope, Context& context) {
  const bool is_first = sessions_.size() == 0;
  sessions_.Register(envelope.session, envelope.owner, context.unhashed_store());
  const uint32_t version = DecodeMachineVersion(envelope.command).value_or(0);
  if (!is_first || version <= machine_version_) return absl::OkStatus();
  // A restored state has no sessions either, and keeps its version.
  ASSIGN_OR_RETURN(const bool is_restored, HasServiceRows(fiber, context.store()));
  if (is_restored || Skips(context.entry()) || skips_->BeginCommand(envelope.command))
    return absl::OkStatus();
  context.SetRequest(envelope.session, envelope.number);
  return Guarded(context.entry(), [&] { return RaiseMachineVersion(fiber, version, context); });
}

absl::Status Applier::RaiseMachineVersion(Fiber& fiber, uint32_t version, Context& context) {
  if (version <= machine_version_) return absl::OkStatus();
  RETURN_IF_ERROR(CheckMachineSupports(parts_.machine, parts_.group, version));
  const uint32_t before = machine_version_;
  while (machine_version_ < version) {
    ++machine_version_;
    context.store().Put(Column::kSystem, machine::kMachineVersionKey,
                        EncodeVersion(machine_version_));
    const absl::Status migrated =
        parts_.machine.MigrateToMachineVersion(fiber, machine_version_, context);
    if (machine::IsRefusedMigration(migrated)) {
      context.store().Put(Column::kSystem, machine::kMachineVersionKey,
                          EncodeVersion(--machine_version_));
      break;
    }
    RETURN_IF_ERROR(migrated);
  }
  if (machine_version_ > before) {
    skips_->OnMachineVersionRaised(context.unhashed_store());
    parts_.sink.OnMachineVersionRaised(context.entry().index, machine_version_);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Applier::ApplyMeasured(Fiber& fiber, std::string_view command,
                                                   Context& context) {
  ASSIGN_OR_RETURN(std::string result, parts_.machine.Apply(fiber, command, context));
  if (parts_.clock == nullptr) return result;
  // (Asking a clock costs as much as a small part of a put: once for each.)
  const MonoTime now = Now();
  const Duration took = now - std::exchange(context.since, now);
  parts_.machine.NoteTime(command, result, took);
  if (took > parts_.slow_apply)
    parts_.sink.OnSlowApply(raft::Index(context.index()), command, took);
  // Commands that are each too short to yield add up in a backlog.
  if (now - fiber.now() > kApplyTurnMax) {
    fiber.Yield();
    context.since = Now();
  }
  return result;
}

void Applier::AdvanceTime(Context& context) {
  if (agreed_version() < kGroupTimeVersion) return time_jumps_->SettleAt(context.time());
  if (time_jumps_->Advance(context.time())) time_jumps_->Save(context.unhashed_store());
}

void Applier::AcceptClock(Context& context) {
  clock_accepted_at_ = context.time();
  time_jumps_->SettleAt(context.time());
  time_jumps_->Save(context.unhashed_store());
}

void Applier::ShowMembers() {
  if (visible_members_ == members_.list() && history_tag_ == history_->tag()) return;
  history_tag_ = history_->tag();
  visible_members_ = members_.list();
  parts_.sink.OnMembersChanged();
}

absl::Status Applier::CommitTo(Fiber& fiber, machine::GroupStore& to,
                               std::unique_ptr<machine::StoreTransaction> store) {
  for (;;) {
    absl::Status status = to.Commit(fiber, std::move(store));
    const bool waits = absl::IsResourceExhausted(status) ||
                       (absl::IsFailedPrecondition(status) && StoreLacksSpace());
    if (!waits) return status;
    marks::Reach(kMarkStoreWaitsForSpace);
    fiber.SleepFor(kStoreRetryPause);
  }
}

bool Applier::StoreLacksSpace() const {
  return parts_.whole_store != nullptr && LacksSpace(*parts_.whole_store);
}

absl::Status Applier::InstallSnapshot(Fiber& fiber, const raft::SnapshotMeta& meta) {
  ASSIGN_OR_RETURN(auto reader, parts_.snapshots.Read(fiber, parts_.group, meta.index));
  ASSIGN_OR_RETURN(const wire::SnapshotBegin begin, reader->ReadBegin(fiber));
  CHECK_EQ(begin.meta.index, meta.index) << "a staged snapshot under a wrong name";
  if (segments_ != nullptr) {
    RETURN_IF_ERROR(segments_->Replace(fiber, reader.get(), begin.meta));
  } else {
    RETURN_IF_ERROR(parts_.store.Clear(fiber));
    RETURN_IF_ERROR(WriteRows(fiber, *reader, begin.meta));
  }
  marks::Reach(kMarkSnapshotInstalled);
  return LoadState(fiber);
}

absl::Status Applier::WriteRows(Fiber& fiber, SnapshotReader& reader,
                                const raft::SnapshotMeta& meta) {
  for (;;) {
    ASSIGN_OR_RETURN(const std::optional<wire::SnapshotChunk> chunk, reader.ReadChunk(fiber));
    auto store = parts_.store.Begin();
    if (!chunk) {
      // Last, in a transaction of its own: with this row the installation is complete.
      store->Put(Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(meta));
      return Commit(fiber, std::move(store));
    }
    for (const wire::SnapshotRow& row : chunk->rows) {
      const auto column = static_cast<Column>(row.column);
      if (column == Column::kSystem && row.key == kAppliedKey) continue;
      store->Put(column, row.key, row.value);
    }
    RETURN_IF_ERROR(Commit(fiber, std::move(store)));
  }
}

}  // namespace lockstep::replica
