#include "docs-memory/store/store.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/derived_rows.h"
#include "docs-memory/store/executor.h"
#include "docs-memory/store/group_commit.h"
#include "docs-memory/store/index_builder.h"
#include "docs-memory/store/lost_log.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/store/published_state.h"
#include "docs-memory/store/store_log.h"
#include "docs-memory/store/store_rows.h"
#include "docs-memory/store/store_time.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/store/text_migration.h"
#include "docs-memory/store/unit_of_work.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/log/sync_mark.h"

namespace lockstep::docs {
namespace {

using Kind = Operation::Kind;

// The writer begins another group after so many requests, or so many bytes of documents.
constexpr limits::Tunable<size_t> kGroupRequestsMax{"docs.commit_requests", 1000, 1, 3};
constexpr limits::Tunable<size_t> kGroupBytesMax{"docs.commit_bytes", size_t{4} << 20, 1, 1024};
// How often, and how many times, a store that is being closed looks whether the log has dropped its
// old files.
constexpr Duration kClosePause = Milliseconds(2);
constexpr int kCloseAttempts = 50;
// After a failed rewrite, such as on a full disk.
constexpr Duration kRewriteRetryPause = Seconds(60);

absl::Status CheckBatchSize(size_t operations) {
  if (operations > 0 && operations <= kBatchOperationsMax) return absl::OkStatus();
  return Error(ErrorCode::kBatch, "", std::to_string(operations),
               "a batch has 1 to 10000 operations");
}

bool MayErase(const Operation& operation) {
  if (operation.sync_input == nullptr) return operation.kind == Kind::kPurge;
  const auto is_erased = [](const PulledDocument& pulled) {
    return !pulled.heads.erased.none() || !pulled.filtered_purges.empty() ||
           pulled.withheld_purge.has_value();
  };
  const auto is_late = [](const SyncRejection& rejection) {
    return rejection.code == "E_DELETED" || rejection.code == "E_FORGOTTEN";
  };
  return std::ranges::any_of(operation.sync_input->documents, is_erased) ||
         std::ranges::any_of(operation.sync_input->rejections, is_late);
}

bool ReordersQueue(const Mutation& mutation) {
  return mutation.op == MutationOp::kSyncProgress &&
         FindField(mutation.document, kPurgesFirstField).has_value();
}

absl::StatusOr<bool> HasReorderAfter(const std::vector<raft::Entry>& entries, uint64_t index) {
  for (const raft::Entry& entry : entries) {
    if (entry.index.value() <= index) continue;
    ASSIGN_OR_RETURN(const std::vector<Mutation> batch, DecodeBatch(*entry.payload));
    if (std::ranges::any_of(batch, ReordersQueue)) return true;
  }
  return false;
}

// On a full disk the new log would wait for space, and with it an Open or a Close.
absl::Status CheckRoomToRewrite(Fiber& fiber, runtime::Disk& disk, uint64_t rows_bytes) {
  const uint64_t needed = rows_bytes + (uint64_t{1} << 20);
  const absl::StatusOr<runtime::Space> space = disk.FreeSpace(fiber);
  if (!space.ok() || space->free_bytes >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("that needs ", needed, " free bytes, and the disk has ", space->free_bytes));
}

}  // namespace

// Who does what in which order. The parts are in files of their own.
class Store::Core final {
 public:
  Core(runtime::Environment& environment, machine::OrderedStore& rows, const StoreOptions& options,
       StateObserver* observer)
      : environment_(environment),
        options_(options),
        request_options_(options),
        rows_(environment, options_, rows),
        is_rewritable_(dynamic_cast<machine::RewritableStore*>(&rows) != nullptr),
        writes_([this](const WriteGroup& group) { Release(group); }),
        published_(observer),
        builder_(rows_.applier(),
                 [this](Fiber& fiber, Operation build) {
                   return Write(fiber, std::move(build)).status();
                 }),
        fibers_(environment.scheduler) {}

  absl::Status Open(Fiber& fiber);
  absl::StatusOr<WriteResult> Write(Fiber& fiber, Operation operation);
  absl::StatusOr<WriteResult> Write(Fiber& fiber, const WriteRequestRef& request);
  absl::StatusOr<ReadStateRef> DurableState(Fiber& fiber);
  absl::Status RenewLog(Fiber& fiber);
  absl::Status Close(Fiber& fiber);
  absl::Status WriteDerived(Fiber& fiber, std::vector<Change::Write> rows);
  void KeepOplogFrom(Sequence sequence) { trimmed_[kOplogKeptFrom] = sequence; }

  PublishedState& published() { return published_; }
  runtime::Environment& environment() { return environment_; }
  StoreStatus status() const;

 private:
  absl::Status Recover(Fiber& fiber);
  absl::Status Found(Fiber& fiber);
  void StartClock();
  absl::Status MigrateText(Fiber& fiber);

  absl::Status CheckMayWrite() const;
  void RunWriter(Fiber& fiber);
  WriteGroup RunGroup(Fiber& fiber);
  absl::Status FlushReorderBefore(Fiber& fiber, const Operation& operation);
  void RunRequest(Fiber& fiber, Executor& executor, WriteRequest& request);
  absl::Status RunForwarded(Fiber& fiber, Executor& executor, Receipts& receipts,
                            WriteRequest& request);
  absl::Status Commit(Fiber& fiber, const std::vector<Mutation>& mutations,
                      std::unique_ptr<machine::StoreTransaction> transaction);
  void CommitDerived(Fiber& fiber, WriteGroup& group);
  void RestoreDerivedSecret(Fiber& fiber, const ReadState& before, WriteGroup& group);
  void ReleaseEarly(const WriteGroup& group);
  void Release(const WriteGroup& group);
  void Answer(WriteRequest& request);
  void Fail(const absl::Status& status);

  void RewriteFor(Fiber& fiber, WriteGroup& group);
  absl::Status RewriteFiles(Fiber& fiber);
  absl::Status RestartLog(Fiber& fiber);
  void RunLog();

  void RunMaintenance(Fiber& fiber);
  absl::Status CutLog(Fiber& fiber);
  absl::StatusOr<raft::WriteId> EmptyLog(Fiber& fiber);

  runtime::Environment& environment_;
  const StoreOptions options_;
  StoreOptions request_options_;  // options_, or those of the forwarded write that is running
  StoreRows rows_;
  const bool is_rewritable_;  // otherwise rows_.needs_rewrite() misses erasures
  std::unique_ptr<StoreLog> log_;
  HybridClock clock_;     // of revisions
  TrimProgress trimmed_;  // of the oplog
  std::string sweep_position_;
  int64_t deletion_horizon_ms_ = INT64_MAX;  // during maintenance
  GroupCommit writes_;
  std::vector<Change::Write> derived_;  // they wait for the writer
  PublishedState published_;
  IndexBuilder builder_;
  StoreCounters counters_;
  raft::WriteId published_early_;  // the last write that readers saw before it was durable
  bool closing_ = false;
  bool is_text_outdated_ = false;
  bool has_unflushed_reorder_ = false;
  bool is_rewriting_ = false;  // nobody else may use the rows or the log
  MonoTime rewrite_retry_at_;
  std::optional<fiber::Scope> log_fiber_;
  fiber::Scope fibers_;  // last: they use all of the above
};

absl::Status Store::Core::Open(Fiber& fiber) {
  RETURN_IF_ERROR(Recover(fiber));
  fibers_.Spawn("docs.writer", [this](Fiber& running) { RunWriter(running); });
  fibers_.Spawn("docs.maintenance", [this](Fiber& running) { RunMaintenance(running); });
  fibers_.Spawn("docs.build", [this](Fiber& running) { builder_.Run(running); });
  return absl::OkStatus();
}

absl::Status Store::Core::Recover(Fiber& fiber) {
  replica::RecoveredGroup recovered;
  const auto on_durable = [this](raft::WriteId write) { writes_.OnDurable(write); };
  const bool has_lost_segments = HasLostAllSegments(fiber, environment_, options_);
  if (has_lost_segments) {
    RETURN_IF_ERROR(CheckLogLossIsAccepted(fiber, environment_.disk, options_));
    RETURN_IF_ERROR(replica::RemoveSyncMark(fiber, environment_.disk, options_.directory + "/log"));
  }
  ASSIGN_OR_RETURN(log_, StoreLog::Open(fiber, environment_, options_, on_durable, &recovered));
  RETURN_IF_ERROR(rows_.Load(fiber));
  const StoreState& state = rows_.applier().state();
  if (recovered.snapshot.index.value() > state.applied) {
    return absl::DataLossError(absl::StrCat(
        "documents: the log begins behind entry ", recovered.snapshot.index.value(),
        ", but the rows are those of entry ", state.applied, ": files were lost or exchanged"));
  }
  const bool is_log_lost = has_lost_segments || IsLogLost(recovered, state.applied);
  if (is_log_lost) RETURN_IF_ERROR(CheckMayReplaceLog(fiber, environment_.disk, options_));
  const uint64_t flushed = state.applied;
  ASSIGN_OR_RETURN(const uint64_t replayed, rows_.Replay(fiber, recovered.entries));
  if (state.sync.queued > 0) {
    ASSIGN_OR_RETURN(has_unflushed_reorder_, HasReorderAfter(recovered.entries, flushed));
  }
  // (A flush may have been faster than the log.)
  log_->GoOnBehind(state.applied);
  RunLog();
  if (is_log_lost) {
    RETURN_IF_ERROR(writes_.AwaitDurable(fiber, log_->last_write()));
    RETURN_IF_ERROR(EndLogLoss(fiber, environment_, options_));
  }
  if (state.node == 0) RETURN_IF_ERROR(Found(fiber));
  StartClock();
  // A store with an outdated index works, only its searches are slow.
  MigrateText(fiber).IgnoreError();
  // A crash interrupted a purge. If this fails, the store is still readable and tries again later.
  if (rows_.needs_rewrite()) RewriteFiles(fiber).IgnoreError();
  (void)rows_.applier().TakeTouched();  // nobody has seen a state before
  published_.Publish(rows_.Snapshot());
  environment_.trace.Emit(runtime::TraceLevel::kInfo, "docs.open",
                          {{"sequence", state.sequence},
                           {"replayed", replayed},
                           {"log_bytes", log_->bytes()},
                           {"sealed", int{options_.cipher != nullptr}}});
  return absl::OkStatus();
}

absl::Status Store::Core::MigrateText(Fiber& fiber) {
  absl::Status status = MigrateTextIndexes(
      fiber, rows_, [&] { return CheckRoomToRewrite(fiber, environment_.disk, rows_.bytes()); });
  is_text_outdated_ = !status.ok();
  if (is_text_outdated_) {
    environment_.trace.Emit(runtime::TraceLevel::kError, "docs.text_index_not_rebuilt",
                            {{"error", std::string(status.message())}});
  }
  return status;
}

// The first entry of a new store says which node it is.
absl::Status Store::Core::Found(Fiber& fiber) {
  uint64_t node = 0;
  while (node == 0) node = environment_.random.Draw("docs.node");
  rows_.applier().set_node(node);
  Mutation first;
  first.rev.node = node;
  // The log comes first, so that a crash never leaves rows without a log.
  const uint64_t entry = log_->Append({first});
  RETURN_IF_ERROR(writes_.AwaitDurable(fiber, log_->last_write()));
  return rows_.Commit(fiber, entry, rows_.Begin());
}

void Store::Core::StartClock() {
  const StoreState& state = rows_.applier().state();
  // Planted bug M82: what the clock says has to do.
  const bool forgets = mutant::Enabled(mutant::kM82RevisionsForgotten);
  // Planted bug M220: all that are the same node write alike.
  uint64_t writer = WriterOf(state.node, environment_.random.Draw("docs.opening"));
  if (mutant::Enabled(mutant::kM220CopiesWriteAlike)) writer = state.node;
  clock_ = HybridClock(writer, forgets ? Revision() : state.last_rev);
}

absl::Status Store::Core::CheckMayWrite() const {
  if (closing_) return Error(ErrorCode::kReadOnly, "", "", "the store is being closed");
  if (writes_.full()) return Error(ErrorCode::kOverloaded, "", "", "10000 writes are waiting");
  if (log_->out_of_space()) return Error(ErrorCode::kReadOnly, "", "", "the disk is full");
  return writes_.failure();
}

absl::StatusOr<WriteResult> Store::Core::Write(Fiber& fiber, Operation operation) {
  auto request = std::make_shared<WriteRequest>();
  request->durability = operation.options.durability;
  request->operations.push_back(std::move(operation));
  return Write(fiber, request);
}

absl::StatusOr<WriteResult> Store::Core::Write(Fiber& fiber, const WriteRequestRef& request) {
  RETURN_IF_ERROR(CheckMayWrite());
  request->since = environment_.clock.Monotonic();
  writes_.Add(request);
  request->done.Wait(fiber);
  if (!request->status.ok()) return request->status;
  return std::move(request->result);
}

void Store::Core::RunWriter(Fiber& fiber) {
  while (writes_.AwaitWork(fiber)) {
    WriteGroup group = RunGroup(fiber);
    if (!derived_.empty() && writes_.failure().ok()) CommitDerived(fiber, group);
    if (rows_.needs_rewrite()) RewriteFor(fiber, group);
    writes_.Launch(std::move(group));
  }
}

absl::Status Store::Core::WriteDerived(Fiber& fiber, std::vector<Change::Write> rows) {
  RETURN_IF_ERROR(CheckMayWrite());
  std::ranges::move(rows, std::back_inserter(derived_));
  return Write(fiber, Operation()).status();
}

void Store::Core::CommitDerived(Fiber& fiber, WriteGroup& group) {
  std::unique_ptr<machine::StoreTransaction> transaction = rows_.Begin();
  for (const auto& [column, key, value] : std::exchange(derived_, {}))
    value ? transaction->Put(column, key, *value) : transaction->Delete(column, key);
  const absl::Status status = rows_.Commit(fiber, std::move(transaction));
  if (!status.ok()) return Fail(status);
  group.state = rows_.Snapshot();
}

// Whether a request erases anything shows only after it has destroyed the secret. The log has only
// the destruction, so a replay errs on the safe side.
void Store::Core::RestoreDerivedSecret(Fiber& fiber, const ReadState& before, WriteGroup& group) {
  if (!is_rewritable_ || rows_.needs_rewrite()) return;
  const auto row =
      before.view->Get(fiber, machine::Column::kSystem, DerivedSecretKey()).value_or(std::nullopt);
  if (!row) return;
  derived_.insert(derived_.begin(), {machine::Column::kSystem, DerivedSecretKey(), row});
  CommitDerived(fiber, group);
}

// Asynchronous purges share the rewrite of the next durable write, or of the next maintenance.
void Store::Core::RewriteFor(Fiber& fiber, WriteGroup& group) {
  const auto waits = [](const WriteRequestRef& request) { return !request->done.is_set(); };
  const auto purges = [&](const WriteRequestRef& request) {
    return waits(request) && request->operations[0].kind == Kind::kPurge;
  };
  const bool is_due =
      fiber.now() >= rewrite_retry_at_ && std::ranges::any_of(group.requests, waits);
  if (!is_due && std::ranges::none_of(group.requests, purges)) return;
  const absl::Status rewritten = RewriteFiles(fiber);
  // The earlier snapshot would keep the deleted files open.
  if (group.state != nullptr) group.state = rows_.Snapshot();
  for (const WriteRequestRef& request : group.requests) {
    if (purges(request)) request->status.Update(rewritten);
  }
}

// REQUIRES: the writer calls it, or is idle.
absl::Status Store::Core::RewriteFiles(Fiber& fiber) {
  RETURN_IF_ERROR(writes_.failure());
  is_rewriting_ = true;
  absl::Status status = CheckRoomToRewrite(fiber, environment_.disk, rows_.bytes());
  // An outdated text index still has the words of purged documents.
  if (status.ok() && is_text_outdated_) status = MigrateText(fiber);
  if (status.ok()) status = RestartLog(fiber);
  if (status.ok()) status = rows_.Rewrite(fiber);
  is_rewriting_ = false;
  rewrite_retry_at_ = status.ok() ? MonoTime() : fiber.now() + kRewriteRetryPause;
  if (status.ok()) return status;
  if (absl::IsFailedPrecondition(rows_.health())) Fail(status);
  const std::string text = absl::StrCat(
      "a purged document is deleted, but stays in the files until they can be rewritten: ",
      status.message());
  environment_.trace.Emit(runtime::TraceLevel::kError, "docs.rewrite_failed", {{"error", text}});
  return {status.code(), text};
}

absl::Status Store::Core::RestartLog(Fiber& fiber) {
  RETURN_IF_ERROR(writes_.AwaitDurable(fiber, log_->last_write()));
  RETURN_IF_ERROR(rows_.Flush(fiber));
  log_fiber_.reset();
  const absl::StatusOr<raft::WriteId> written = log_->Restart(fiber);
  if (!written.ok()) {
    Fail(written.status());
    return written.status();
  }
  RunLog();
  RETURN_IF_ERROR(writes_.AwaitDurable(fiber, *written));
  return log_->RemoveOtherFiles(fiber);
}

void Store::Core::RunLog() {
  log_fiber_.emplace(environment_.scheduler);
  log_fiber_->Spawn("docs.log", [this](Fiber& running) { Fail(log_->Run(running)); });
}

// Carries out what waits, in one transaction, which is also one entry of the log.
WriteGroup Store::Core::RunGroup(Fiber& fiber) {
  std::unique_ptr<machine::StoreTransaction> transaction = rows_.Begin();
  UnitOfWork work(environment_, request_options_, rows_.applier(), clock_, *transaction);
  work.set_deletion_horizon(deletion_horizon_ms_);
  Executor executor(work, trimmed_, &sweep_position_);
  Receipts receipts(*transaction);
  WriteGroup group;
  ReadStateRef before_erasure;
  bool drops_derived = false;
  while (group.requests.size() < kGroupRequestsMax() && work.bytes() < kGroupBytesMax()) {
    WriteRequestRef request = writes_.Take();
    if (request == nullptr) break;
    const Operation& first = request->operations[0];
    const bool is_drop = first.kind == Kind::kInsert && first.index == kDropDerivedMark;
    drops_derived = drops_derived || is_drop;
    const bool may_erase = is_drop || MayErase(first);
    if (may_erase) before_erasure = rows_.Snapshot();
    absl::Status ready = FlushReorderBefore(fiber, first);
    if (ready.ok() && may_erase) ready = receipts.DropDocuments(fiber);
    if (!ready.ok()) {
      request->status = ready;
    } else if (request->forwarded != nullptr) {
      request->status = RunForwarded(fiber, executor, receipts, *request);
    } else if (request->expire_receipts_before_ms) {
      request->status = receipts.Expire(fiber, *request->expire_receipts_before_ms);
    } else {
      RunRequest(fiber, executor, *request);
    }
    group.requests.push_back(std::move(request));
  }
  std::vector<Mutation> mutations = work.Finish();
  receipts.MoveTo(mutations);
  if (!mutations.empty()) {
    const absl::Status status = Commit(fiber, mutations, std::move(transaction));
    if (!status.ok()) {
      Fail(status);
      return group;
    }
    has_unflushed_reorder_ |= std::ranges::any_of(mutations, ReordersQueue);
    group.state = rows_.Snapshot();
    published_.AddTouched(group.state->state.applied, rows_.applier().TakeTouched());
    if (before_erasure != nullptr && !drops_derived)
      RestoreDerivedSecret(fiber, *before_erasure, group);
  }
  rows_.NoteErased();
  ++counters_.groups;
  group.write = log_->last_write();
  ReleaseEarly(group);
  return group;
}

// Release 0.5.0 replays the log without kPurgesFirstField, so an entry that names queued changes by
// their new numbers would drop the wrong ones. Without such an entry it only rejoins.
absl::Status Store::Core::FlushReorderBefore(Fiber& fiber, const Operation& operation) {
  const bool names_numbers =
      operation.kind == Kind::kSyncApply || operation.kind == Kind::kSyncRestamp;
  if (!has_unflushed_reorder_ || !names_numbers) return absl::OkStatus();
  RETURN_IF_ERROR(rows_.Flush(fiber));
  has_unflushed_reorder_ = false;
  return absl::OkStatus();
}

void Store::Core::RunRequest(Fiber& fiber, Executor& executor, WriteRequest& request) {
  Executor::Outcome outcome = executor.Run(fiber, request.operations, request.batch);
  counters_.inserted += outcome.result.inserted;
  counters_.modified += outcome.result.modified;
  counters_.deleted += outcome.result.deleted;
  counters_.refused += outcome.result.refused.size() + (outcome.status.ok() ? 0 : 1);
  request.result = std::move(outcome.result);
  request.status = std::move(outcome.status);
}

absl::Status Store::Core::RunForwarded(Fiber& fiber, Executor& executor, Receipts& receipts,
                                       WriteRequest& request) {
  const ForwardedWrite& write = *request.forwarded;
  ASSIGN_OR_RETURN(std::optional<std::string> earlier, receipts.Find(fiber, write));
  if (earlier) {
    request.encoded = *std::move(earlier);
    return absl::OkStatus();
  }
  const Sequence before = rows_.applier().state().sequence;
  request_options_.audit = options_.audit || write.audit;
  request_options_.rules = write.rules;
  request_options_.versions_max = write.versions_max;
  RunRequest(fiber, executor, request);
  request_options_ = options_;
  request.encoded =
      request.status.ok() ? request.encode(request.result) : request.encode(request.status);
  // A write that changed nothing may run again, so it needs no receipt and no data sync.
  if (rows_.applier().state().sequence == before) return absl::OkStatus();
  receipts.Add(write.id, request.encoded);
  if (request.result.document) receipts.MarkDocument(write.id);
  return absl::OkStatus();
}

absl::StatusOr<ReadStateRef> Store::Core::DurableState(Fiber& fiber) {
  ReadStateRef state = published_.state();
  if (!writes_.IsDurable(published_early_))
    RETURN_IF_ERROR(writes_.AwaitDurable(fiber, published_early_));
  return state;
}

absl::Status Store::Core::Commit(Fiber& fiber, const std::vector<Mutation>& mutations,
                                 std::unique_ptr<machine::StoreTransaction> transaction) {
  RETURN_IF_ERROR(rows_.Commit(fiber, log_->Append(mutations), std::move(transaction)));
  // Planted bug M81: the oplog follows in a batch of its own.
  if (!mutant::Enabled(mutant::kM81OplogOutsideBatch)) return absl::OkStatus();
  return rows_.CommitOplogLate(fiber, mutations);
}

// Asynchronous writes are answered before the disk has them. Readers see then what they have
// changed, and with it what the others of the group have.
void Store::Core::ReleaseEarly(const WriteGroup& group) {
  // Planted bug M83: nobody waits for the disk.
  const bool none_waits = mutant::Enabled(mutant::kM83AcknowledgedBeforeSync);
  const auto waits = [&](const WriteRequestRef& request) {
    return request->durability == Durability::kSync && !none_waits;
  };
  if (std::all_of(group.requests.begin(), group.requests.end(), waits)) return;
  published_early_ = group.write;
  if (group.state != nullptr) published_.Publish(group.state);
  for (const WriteRequestRef& request : group.requests) {
    if (!waits(request)) Answer(*request);
  }
}

// The disk has the group: readers may see it, and those who asked for it are told.
void Store::Core::Release(const WriteGroup& group) {
  if (group.state != nullptr) published_.Publish(group.state);
  for (const WriteRequestRef& request : group.requests) {
    if (!request->done.is_set()) Answer(*request);
  }
}

void Store::Core::Answer(WriteRequest& request) {
  counters_.NoteLatency(environment_.clock.Monotonic() - request.since);
  const Kind kind = request.operations[0].kind;
  const bool wants_index = kind == Kind::kCreateIndex || kind == Kind::kRebuildIndex;
  if (wants_index && request.status.ok()) builder_.Wake();
  request.done.Set();
}

void Store::Core::Fail(const absl::Status& status) {
  if (!writes_.failure().ok()) return;
  environment_.trace.Emit(runtime::TraceLevel::kError, "docs.failed",
                          {{"error", std::string(status.message())}});
  writes_.Fail(Error(ErrorCode::kReadOnly, "", "", std::string(status.message())));
  published_.End();
}

void Store::Core::RunMaintenance(Fiber& fiber) {
  for (DeletionHorizon horizon;;) {
    fiber.SleepFor(options_.maintenance_interval);
    if (!writes_.failure().ok()) return;
    if (is_rewriting_) continue;
    absl::Status status = CutLog(fiber);
    if (status.ok()) status = rows_.StartFileWork(log_->bytes());
    if (!status.ok()) return Fail(status);
    const int64_t now_ms = environment_.clock.Wall().ns / 1'000'000;
    const auto horizon_ms = horizon.Find(fiber, *ReadStateRef(published_.state()), now_ms);
    // The clock may jump while the writes wait.
    deletion_horizon_ms_ = std::min(horizon_ms.value_or(now_ms), now_ms);
    for (const Kind kind : {Kind::kSweep, Kind::kTrim}) {
      Operation operation;
      operation.kind = kind;
      (void)Write(fiber, std::move(operation));  // what is refused now is done the next time
    }
    deletion_horizon_ms_ = INT64_MAX;
  }
}

// Never beyond what is in files of rows: a power loss takes the rest from memory.
absl::Status Store::Core::CutLog(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::optional<uint64_t> flushed, rows_.FlushedEntry(fiber));
  if (flushed) log_->Cut(*flushed);
  return absl::OkStatus();
}

// Puts everything into files of rows, so that nothing of the log is needed. Returns the write that
// says so.
absl::StatusOr<raft::WriteId> Store::Core::EmptyLog(Fiber& fiber) {
  // Planted bug M197: what is in memory alone is taken for flushed.
  if (mutant::Enabled(mutant::kM197LogCutBeforeFlush)) {
    log_->Cut(rows_.applier().state().applied);
  } else {
    RETURN_IF_ERROR(rows_.Flush(fiber));
    while (is_rewriting_) fiber.SleepFor(kClosePause);
    RETURN_IF_ERROR(writes_.failure());
    RETURN_IF_ERROR(CutLog(fiber));
  }
  return log_->RecordCut();
}

absl::Status Store::Core::RenewLog(Fiber& fiber) {
  ASSIGN_OR_RETURN(const raft::WriteId written, EmptyLog(fiber));
  return writes_.AwaitDurable(fiber, written);
}

absl::Status Store::Core::Close(Fiber& fiber) {
  closing_ = true;
  RETURN_IF_ERROR(writes_.AwaitIdle(fiber));
  if (rows_.needs_rewrite() && fiber.now() >= rewrite_retry_at_)
    RETURN_IF_ERROR(RewriteFiles(fiber));
  RETURN_IF_ERROR(writes_.AwaitDurable(fiber, log_->last_write()));
  ASSIGN_OR_RETURN(const raft::WriteId written, EmptyLog(fiber));
  // A log that is short is small on disk and quickly read; nothing depends on it.
  for (int attempt = 0; attempt < kCloseAttempts; ++attempt) {
    if (!writes_.failure().ok() || log_->out_of_space()) break;
    if (writes_.IsDurable(written) && !log_->HasOldFiles(fiber)) break;
    fiber.SleepFor(kClosePause);
  }
  return writes_.failure();
}

StoreStatus Store::Core::status() const {
  StoreStatus status;
  status.state = rows_.applier().state();
  status.catalog = rows_.applier().catalog();
  status.queued = writes_.queued();
  status.log_bytes = log_->bytes();
  status.log_syncs = log_->syncs();
  status.rows_bytes = rows_.bytes();
  status.counters = counters_;
  status.health = writes_.failure();
  return status;
}

// The store whose files this process has open.
class Store::Local final : public Store, public DerivedRows {
 public:
  explicit Local(std::unique_ptr<Core> core) : core_(std::move(core)) {}

  absl::StatusOr<WriteResult> Write(Fiber& fiber, Operation operation) override;
  absl::StatusOr<WriteResult> WriteBatch(Fiber& fiber, std::vector<Operation> operations,
                                         Durability durability, BatchMode mode) override;
  absl::StatusOr<std::string> WriteOnce(Fiber& fiber, ForwardedWrite write,
                                        OutcomeEncoder encode) override;
  absl::Status ExpireReceipts(Fiber& fiber, int64_t before_ms) override;
  const ReadStateRef& state() const override;
  absl::StatusOr<ReadStateRef> DurableState(Fiber& fiber) override;
  void WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) override;
  absl::Status Sync(Fiber& fiber) override;
  absl::Status RenewLog(Fiber& fiber) override;
  absl::Status Close(Fiber& fiber) override;
  int64_t now_ms() const override;
  StoreStatus status() const override;
  runtime::Environment& environment() override;
  absl::Status WriteDerived(Fiber& fiber, std::vector<Change::Write> rows) override {
    return core_->WriteDerived(fiber, std::move(rows));
  }
  void KeepOplogFrom(Sequence sequence) override { core_->KeepOplogFrom(sequence); }

 private:
  const std::unique_ptr<Core> core_;
};

absl::StatusOr<std::unique_ptr<Store>> Store::Open(Fiber& fiber, runtime::Environment& environment,
                                                   machine::OrderedStore& rows,
                                                   const StoreOptions& options,
                                                   StateObserver* observer) {
  auto core = std::make_unique<Core>(environment, rows, options, observer);
  RETURN_IF_ERROR(core->Open(fiber));
  return std::make_unique<Local>(std::move(core));
}

absl::StatusOr<std::set<uint32_t>> Store::KeysOfLog(Fiber& fiber, runtime::Environment& environment,
                                                    const StoreOptions& options) {
  return StoreLog::Keys(fiber, environment, options);
}

absl::StatusOr<WriteResult> Store::Local::Write(Fiber& fiber, Operation operation) {
  return core_->Write(fiber, std::move(operation));
}

absl::StatusOr<WriteResult> Store::Local::WriteBatch(Fiber& fiber,
                                                     std::vector<Operation> operations,
                                                     Durability durability, BatchMode mode) {
  RETURN_IF_ERROR(CheckBatchSize(operations.size()));
  auto request = std::make_shared<WriteRequest>();
  request->operations = std::move(operations);
  request->batch = mode;
  request->durability = durability;
  return core_->Write(fiber, request);
}

absl::StatusOr<std::string> Store::Local::WriteOnce(Fiber& fiber, ForwardedWrite write,
                                                    OutcomeEncoder encode) {
  RETURN_IF_ERROR(CheckBatchSize(write.operations.size()));
  auto request = std::make_shared<WriteRequest>();
  request->operations = std::exchange(write.operations, {});
  request->batch = write.batch;
  request->forwarded = std::make_unique<ForwardedWrite>(std::move(write));
  request->encode = std::move(encode);
  RETURN_IF_ERROR(core_->Write(fiber, request).status());
  return std::move(request->encoded);
}

absl::Status Store::Local::ExpireReceipts(Fiber& fiber, int64_t before_ms) {
  auto request = std::make_shared<WriteRequest>();
  request->operations.emplace_back();
  request->expire_receipts_before_ms = before_ms;
  return core_->Write(fiber, request).status();
}

absl::StatusOr<ReadStateRef> Store::Local::DurableState(Fiber& fiber) {
  return core_->DurableState(fiber);
}
const ReadStateRef& Store::Local::state() const { return core_->published().state(); }
void Store::Local::WaitForChange(Fiber& fiber, Sequence sequence, MonoTime deadline) {
  core_->published().WaitForChange(fiber, sequence, deadline);
}

absl::Status Store::Local::Sync(Fiber& fiber) {
  // It inserts nothing, and is answered once everything before is durable.
  return core_->Write(fiber, Operation()).status();
}

absl::Status Store::Local::RenewLog(Fiber& fiber) { return core_->RenewLog(fiber); }
absl::Status Store::Local::Close(Fiber& fiber) { return core_->Close(fiber); }
int64_t Store::Local::now_ms() const { return core_->environment().clock.Wall().ns / 1'000'000; }
StoreStatus Store::Local::status() const { return core_->status(); }
runtime::Environment& Store::Local::environment() { return core_->environment(); }

}  // namespace lockstep::docs
