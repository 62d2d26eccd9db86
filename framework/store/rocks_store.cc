#include "framework/store/rocks_store.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/experimental.h>
#include <rocksdb/options.h>
#include <rocksdb/write_batch.h>
#include <rocksdb/write_buffer_manager.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/machine/purgeable_store.h"
#include "framework/machine/unlisted_files.h"
#include "framework/store/mutants.h"
#include "framework/store/rocks_database.h"
#include "framework/store/rocks_errors.h"
#include "framework/store/rocks_files.h"
#include "framework/store/rocks_options.h"
#include "framework/store/rocks_purge.h"
#include "framework/store/rocks_reader.h"
#include "framework/store/rocks_transaction.h"
#include "framework/store/rocks_view.h"
#include "framework/store/row_cache.h"
#include "framework/store/tunables.h"
#include "framework/store/unlisted_tables.h"

namespace lockstep::store {
namespace {

using machine::Column;

constexpr Duration kFlushPollMin = Milliseconds(1);
constexpr Duration kFlushPollMax = Milliseconds(16);
// Before a spilled transaction that found no space is merged again.
constexpr Duration kMergeRetryPause = Seconds(1);

// Rows that are cleared in one write.
constexpr limits::Tunable<size_t> kClearRows{"store.clear_rows", 1000, 1, 32};

constexpr uint64_t kRefusalsPerFlush = 16;

// A batch that grew beyond this is given back.
constexpr limits::Tunable<size_t> kBatchBytesKept{"store.kept_batch_bytes", size_t{8} << 20, 0,
                                                  1024};
// More rows than this, which take some 10 ms, are written by the Offload: a leader has to be heard.
constexpr uint32_t kRowsWrittenHere = 10'000;

absl::Status NoSpaceForFlush() {
  return absl::ResourceExhaustedError("there is no space for what is in memory; it stays there");
}

rocksdb::WriteOptions UnloggedWrite() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  options.no_slowdown = true;
  return options;
}

struct GroupAccount final {
  bool has_transaction = false;
  // What the group committed since the last flush began, and what that flush took along. Our
  // memtables cannot tell the size of a range.
  uint64_t unflushed_bytes = 0;
  uint64_t flushing_bytes = 0;
  DeferredRows deferred;
};

// Invariants:
//   1. After the first failed write failed_ is set and nothing is written any more. A flush that
//      found no space has not failed in this sense: it is tried again.
//   2. Everything up to flush_asked_ is in a file or in a memtable that waits for its flush, or
//      errors_ says that the flush found no space.
//   3. At most one flush is under way (rocks_options.h).
//   4. No group has deferred rows when a flush is asked for, so files hold whole commits.
class OpenStore final : public machine::OrderedStore,
                        public machine::PurgeableStore,
                        public machine::UnlistedFiles {
 public:
  enum class Access { kReadWrite, kReadOnly };

  // An embedded store is read on any thread, so it counts no scans and defers no rows.
  OpenStore(std::unique_ptr<Database> database, const RocksStoreOptions& options, Access access)
      : database_(std::move(database)),
        reader_(*database_->db, database_->handles, options.offload,
                access == Access::kReadWrite && !options.embedded ? &scans_ : nullptr,
                options.reads_inline),
        rows_(*database_->db),
        files_(reader_, options),
        trace_(options.trace),
        write_buffer_bytes_(WriteBufferBytes(options)),
        spill_bytes_(options.spill_bytes),
        defers_rows_(access == Access::kReadWrite && !options.embedded) {}

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override;
  absl::Status StartFlush() override;
  absl::Status Flush(Fiber& fiber) override;
  absl::Status StartCompaction() override;
  absl::Status PurgeFiles(Fiber& fiber, MonoTime deadline) override;
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    return files_.VerifyNext(fiber, after);
  }
  absl::Status ReadAgain(Fiber& fiber) override { return files_.ReadAgain(fiber); }
  absl::StatusOr<bool> HasUnlistedFiles() const override {
    return HasUnlistedTables(*database_, database_->db->GetName());
  }
  uint64_t DiskBytes() const override {
    // Not the total, which counts what a compaction reads and what it writes.
    return Property(rocksdb::DB::Properties::kLiveSstFilesSize) + MemtableBytes();
  }
  uint64_t LiveBytes() const override {
    const uint64_t live = Property(rocksdb::DB::Properties::kEstimateLiveDataSize);
    return std::min(live + MemtableBytes(), DiskBytes());
  }
  absl::Status health() const override {
    if (!failed_.ok()) return failed_;
    if (!reader_.failure().ok()) return reader_.failure();
    absl::Status failure = database_->errors->failure();
    if (failure.ok() && (LacksSpace() || merges_without_space_ > 0)) {
      const std::string cause =
          merges_without_space_ > 0 ? merge_error_ : database_->errors->space_error();
      return absl::ResourceExhaustedError(absl::StrCat("there is no space for what is in memory",
                                                       cause.empty() ? "" : ": ", cause));
    }
    return failure;
  }

  const RocksReader& reader() const { return reader_; }
  const RowCache& rows() const { return rows_; }
  // Views that exist keep the old rows, and cannot add any to the new cache.
  void ForgetCachedRows() { rows_ = RowCache(*database_->db); }
  // Not while memory is full, because deferred rows would escape the back-pressure.
  bool MayDefer() const { return defers_rows_ && !is_ingesting_ && !MemoryIsFull(); }
  void LetSpill(RocksTransaction& transaction) const {
    if (database_->spills != nullptr) transaction.SpillTo(*database_->spills, spill_bytes_);
  }
  // Commits a transaction that has spilled, all or nothing. Suspends.
  absl::Status WriteSpilled(Fiber& fiber, RocksTransaction& transaction);
  // Writes what `fill` puts into the batch, all or nothing. Suspends if that is very much.
  absl::Status Write(Fiber& fiber, absl::FunctionRef<absl::Status(rocksdb::WriteBatch&)> fill);
  // Hands the group's deferred rows to RocksDB. On an error they stay. Does not suspend.
  absl::Status WriteDeferred(GroupId group, GroupAccount& account);
  // To be called when a write is complete. Failures show at the next one.
  void FlushIfBufferIsFull();
  // Starts what scan_compaction.h says is worth doing. Failures show in health().
  void CompactForScans(Column column);
  uint64_t BytesOf(const GroupPrefixes& prefixes, const GroupAccount& account) const;

 private:
  absl::Status Ingest(Fiber& fiber, const SpillTables& tables);
  absl::Status WriteAllDeferred();
  // For the TombstoneBudget, if there is one.
  void MeasureIndexColumn();
  void ReleaseTombstones();
  // What the writer is told. Anything but back-pressure fails the store.
  absl::Status AfterWrite(const rocksdb::Status& status);
  // The sum over the columns.
  uint64_t Property(const std::string& name) const;
  bool LacksSpace() const;
  // Of rows in memory.
  uint64_t MemtableBytes() const;
  bool MemoryIsFull() const;
  bool IsFlushing() const;
  // After a flush that found no space: whether its memtables can be flushed again.
  bool CanFlushAgain() const;
  // Never RESOURCE_EXHAUSTED, whatever the cause was: trying again is no use.
  absl::Status RefusalToWrite();
  void Fail(absl::Status status);

  const std::unique_ptr<Database> database_;
  RocksReader::ScanAccounts scans_;
  const RocksReader reader_;
  RowCache rows_;
  RocksFiles files_;
  runtime::Trace* const trace_;
  const size_t write_buffer_bytes_;
  const size_t spill_bytes_;
  const bool defers_rows_;
  bool is_ingesting_ = false;
  size_t merges_without_space_ = 0;
  std::string merge_error_;  // of the last of them
  absl::Status failed_;
  rocksdb::WriteBatch batch_;  // reused: a fresh one costs page faults
  rocksdb::SequenceNumber flush_asked_ = 0;
  uint64_t refusals_ = 0;
  std::map<GroupId, GroupAccount> accounts_;  // nodes do not move
};

class RocksGroup final : public machine::GroupStore {
 public:
  RocksGroup(OpenStore& store, GroupId group, GroupAccount& account)
      : store_(store), group_(group), prefixes_(group, group), account_(account) {}

  std::unique_ptr<machine::StoreView> Snapshot() override {
    return PinView(
        store_.reader(), prefixes_, account_.deferred,
        [&store = store_](Column column) { store.CompactForScans(column); }, &store_.rows());
  }
  std::unique_ptr<machine::StoreTransaction> Begin() override {
    auto transaction = std::make_unique<RocksTransaction>(
        store_.reader(), prefixes_, account_.has_transaction, &account_.deferred);
    store_.LetSpill(*transaction);
    return transaction;
  }
  absl::Status Commit(Fiber& fiber,
                      std::unique_ptr<machine::StoreTransaction>&& transaction) override;
  absl::StatusOr<std::optional<std::string>> GetFlushed(Fiber& fiber,
                                                        std::string_view key) override {
    return store_.reader().GetFlushed(fiber, Column::kSystem,
                                      PrefixedKey(prefixes_.Of(Column::kSystem), key).bytes());
  }
  absl::Status Clear(Fiber& fiber) override;
  absl::Status SetRowPrefix(GroupId prefix) override {
    CHECK(!account_.has_transaction);
    prefixes_ = GroupPrefixes(group_, prefix);
    return absl::OkStatus();
  }
  std::optional<uint64_t> DiskBytes() const override { return store_.BytesOf(prefixes_, account_); }

 private:
  // Deletes some rows at and behind `from`, moves it behind them and returns how many; 0: there are
  // none.
  absl::StatusOr<size_t> ClearStep(Fiber& fiber, Column column, std::string& from);

  OpenStore& store_;
  const GroupId group_;
  GroupPrefixes prefixes_;
  GroupAccount& account_;
};

absl::Status RocksGroup::Commit(Fiber& fiber,
                                std::unique_ptr<machine::StoreTransaction>&& transaction) {
  auto* const ours = dynamic_cast<RocksTransaction*>(transaction.get());
  CHECK(ours != nullptr);
  CHECK(ours->prefixes() == prefixes_);
  if (ours->has_spilled()) {
    RETURN_IF_ERROR(store_.WriteDeferred(group_, account_));
    RETURN_IF_ERROR(store_.WriteSpilled(fiber, *ours));
    transaction.reset();
    return absl::OkStatus();
  }
  // A write that suspends defers nothing: a view or a flush could come between its two parts.
  static_assert(RocksTransaction::kDeferringRowsMax <= kRowsWrittenHere);
  const bool defers = store_.MayDefer() && ours->CanDefer();
  if (!defers) RETURN_IF_ERROR(store_.WriteDeferred(group_, account_));
  size_t bytes = 0;
  RETURN_IF_ERROR(store_.Write(fiber, [&](rocksdb::WriteBatch& batch) {
    // A batch that grows by doubling copies its rows once more.
    if (batch.Data().capacity() < ours->batch_bytes())
      batch = rocksdb::WriteBatch(ours->batch_bytes());
    absl::Status appended = ours->AppendTo(fiber, batch, /*omits_system=*/defers);
    if (batch.Count() > 0) bytes = batch.GetDataSize();
    return appended;
  }));
  if (defers) ours->Defer();
  if (base::AreCostlyChecksOn()) {
    CHECK(account_.deferred.HasRoomFor(0, 0)) << "too many deferred rows";
    CHECK(defers || account_.deferred.empty()) << "deferred rows hide a later commit";
  }
  account_.unflushed_bytes += bytes;
  transaction.reset();
  store_.FlushIfBufferIsFull();
  return absl::OkStatus();
}

// Row by row, in steps that let others run: no range tombstones (rocks_reader.cc says why), and
// files are not dropped either, since pinned views may still read them.
absl::Status RocksGroup::Clear(Fiber& fiber) {
  CHECK(!account_.has_transaction);
  for (size_t slot = 0; slot < machine::kColumnCount; ++slot) {
    std::string from;
    for (;;) {
      const absl::StatusOr<size_t> rows = ClearStep(fiber, static_cast<Column>(slot), from);
      if (absl::IsResourceExhausted(rows.status())) {
        fiber.SleepFor(kFlushPollMax);
        continue;
      }
      RETURN_IF_ERROR(rows.status());
      if (*rows == 0) break;
      fiber.Yield();
    }
  }
  store_.ForgetCachedRows();
  return absl::OkStatus();
}

absl::StatusOr<size_t> RocksGroup::ClearStep(Fiber& fiber, Column column, std::string& from) {
  rocksdb::ColumnFamilyHandle* const handle = store_.reader().handle(column);
  size_t count = 0;
  std::string last;
  RETURN_IF_ERROR(store_.WriteDeferred(group_, account_));
  RETURN_IF_ERROR(store_.Write(fiber, [&](rocksdb::WriteBatch& batch) {
    RocksCursor rows(store_.reader(), column, prefixes_.Of(column), nullptr);
    for (rows.Seek(fiber, from); rows.Valid() && count < kClearRows(); rows.Next(fiber), ++count) {
      last = rows.key();
      CHECK(batch.Delete(handle, rocksdb::Slice(PrefixedKey(prefixes_.Of(column), last).bytes()))
                .ok());
    }
    return rows.status();
  }));
  store_.FlushIfBufferIsFull();
  if (count > 0) from = last + '\0';
  return count;
}

std::unique_ptr<machine::GroupStore> OpenStore::Group(GroupId group) {
  return std::make_unique<RocksGroup>(*this, group, accounts_[group]);
}

uint64_t OpenStore::BytesOf(const GroupPrefixes& prefixes, const GroupAccount& account) const {
  uint64_t sum = account.deferred.bytes() + account.unflushed_bytes +
                 (IsFlushing() ? account.flushing_bytes : 0);
  for (size_t slot = 0; slot < machine::kColumnCount; ++slot) {
    const auto column = static_cast<Column>(slot);
    const std::string end = PrefixEnd(prefixes.Of(column));
    const rocksdb::Range range(prefixes.Of(column), end);
    uint64_t in_files = 0;
    if (database_->db->GetApproximateSizes(reader_.handle(column), &range, 1, &in_files).ok()) {
      sum += in_files;
    }
  }
  return sum;
}

absl::Status OpenStore::Write(Fiber& fiber,
                              absl::FunctionRef<absl::Status(rocksdb::WriteBatch&)> fill) {
  RETURN_IF_ERROR(RefusalToWrite());
  if (is_ingesting_) return absl::ResourceExhaustedError("a large transaction is being committed");
  if (batch_.Data().capacity() > kBatchBytesKept()) batch_ = rocksdb::WriteBatch();
  batch_.Clear();
  RETURN_IF_ERROR(fill(batch_));
  if (batch_.Count() == 0) return absl::OkStatus();
  if (MemoryIsFull()) {
    // (Not everybody who comes tries a flush again that has just failed.)
    const bool is_tried =
        !database_->errors->flush_failed() || ++refusals_ % kRefusalsPerFlush == 0;
    if (is_tried) RETURN_IF_ERROR(StartFlush());
    return absl::ResourceExhaustedError("what is in memory has to be flushed first");
  }
  const rocksdb::WriteOptions options = UnloggedWrite();
  rocksdb::Status status;
  if (reader_.offload() != nullptr && batch_.Count() > kInlineWriteCap(kRowsWrittenHere)) {
    // (Others may use batch_ meanwhile.)
    rocksdb::WriteBatch large = std::exchange(batch_, rocksdb::WriteBatch());
    reader_.offload()->Run(fiber, runtime::Lane::kGeneral,
                           [&] { status = database_->db->Write(options, &large); });
  } else {
    status = database_->db->Write(options, &batch_);
  }
  return AfterWrite(status);
}

absl::Status OpenStore::WriteSpilled(Fiber& fiber, RocksTransaction& transaction) {
  RETURN_IF_ERROR(RefusalToWrite());
  absl::Status status;
  if (const auto tables = transaction.WriteTables(fiber); tables.ok()) {
    status = Ingest(fiber, *tables);
  } else {
    status = tables.status();
  }
  if (status.ok()) return status;
  if (!absl::IsResourceExhausted(status)) {
    if (failed_.ok()) Fail(std::move(status));
    return RefusalToWrite();
  }
  merge_error_ = std::string(status.message());
  ++merges_without_space_;
  const absl::Cleanup waited = [this] { --merges_without_space_; };
  fiber.SleepFor(kMergeRetryPause);
  return status;
}

absl::Status OpenStore::Ingest(Fiber& fiber, const SpillTables& tables) {
  while (is_ingesting_) fiber.SleepFor(kFlushPollMax);
  // Other groups get back-pressure, because RocksDB would block the thread of their writes.
  is_ingesting_ = true;
  const absl::Cleanup ended = [this] { is_ingesting_ = false; };
  // The tables are durable at once, so all earlier commits must be durable before them.
  RETURN_IF_ERROR(Flush(fiber));
  absl::Status status;
  reader_.RunBlocking(fiber, [&] { status = database_->spills->Ingest(reader_, tables); });
  if (status.ok()) return status;
  if (failed_.ok()) Fail(std::move(status));
  return RefusalToWrite();
}

absl::Status OpenStore::AfterWrite(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  if (status.IsIncomplete()) return FromRocks(status);
  if (failed_.ok()) Fail(FromRocks(status));
  return RefusalToWrite();
}

// Also when memory is full: the flush that makes room needs these rows.
absl::Status OpenStore::WriteDeferred(GroupId group, GroupAccount& account) {
  if (account.deferred.empty()) return absl::OkStatus();
  RETURN_IF_ERROR(RefusalToWrite());
  const std::string prefix = GroupPrefix(group);
  rocksdb::WriteBatch batch;
  for (const auto& [key, value] : account.deferred.rows()) {
    CHECK(
        batch.Put(reader_.handle(Column::kSystem), ToSlice(PrefixedKey(prefix, key).bytes()), value)
            .ok());
  }
  RETURN_IF_ERROR(AfterWrite(database_->db->Write(UnloggedWrite(), &batch)));
  account.unflushed_bytes += batch.GetDataSize();
  account.deferred = {};
  return absl::OkStatus();
}

absl::Status OpenStore::WriteAllDeferred() {
  for (auto& [group, account] : accounts_) RETURN_IF_ERROR(WriteDeferred(group, account));
  return absl::OkStatus();
}

void OpenStore::FlushIfBufferIsFull() {
  if (database_->memory->mutable_memtable_memory_usage() >= write_buffer_bytes_) {
    StartFlush().IgnoreError();
  }
}

bool OpenStore::LacksSpace() const {
  using Properties = rocksdb::DB::Properties;
  if (database_->errors->flush_lacks_space()) return true;
  return database_->errors->compaction_lacks_space() &&
         (Property(Properties::kCompactionPending) != 0 ||
          Property(Properties::kNumRunningCompactions) != 0);
}

// (The cheap figure also counts what was flushed and is still read.)
bool OpenStore::MemoryIsFull() const {
  const size_t most = kWriteBuffersMax * write_buffer_bytes_;
  return database_->memory->memory_usage() >= most &&
         Property(rocksdb::DB::Properties::kCurSizeAllMemTables) >= most;
}

bool OpenStore::IsFlushing() const {
  if (Property(rocksdb::DB::Properties::kNumImmutableMemTable) == 0) return false;
  // What a flush could not write stays in memtables that wait, and so does what it has not begun.
  return !database_->errors->flush_failed() ||
         Property(rocksdb::DB::Properties::kNumRunningFlushes) != 0;
}

// RocksDB 7.8 (AtomicFlushMemTablesToOutputFiles) gives memtables back when a table could not be
// written, and forgets them when the directory could not be synced.
bool OpenStore::CanFlushAgain() const {
  for (rocksdb::ColumnFamilyHandle* const column : database_->handles) {
    uint64_t left = 0;
    uint64_t pending = 0;
    rocksdb::DB& db = *database_->db;
    CHECK(db.GetIntProperty(column, rocksdb::DB::Properties::kNumImmutableMemTable, &left));
    CHECK(db.GetIntProperty(column, rocksdb::DB::Properties::kMemTableFlushPending, &pending));
    if (left != 0 && pending == 0) return false;
  }
  return true;
}

void OpenStore::MeasureIndexColumn() {
  if (database_->tombstones == nullptr) return;
  uint64_t bytes = 0;
  CHECK(database_->db->GetIntProperty(reader_.handle(Column::kIndex),
                                      rocksdb::DB::Properties::kLiveSstFilesSize, &bytes));
  database_->tombstones->SetColumnBytes(bytes);
}

void OpenStore::ReleaseTombstones() {
  if (database_->tombstones == nullptr) return;
  database_->tombstones->ReleaseUpTo(database_->db->GetLatestSequenceNumber());
}

absl::Status OpenStore::StartFlush() {
  RETURN_IF_ERROR(RefusalToWrite());
  if (IsFlushing()) return absl::OkStatus();
  // If compactions are behind, RocksDB refuses the rows, and the caller asks again later.
  if (!WriteAllDeferred().ok()) {
    return RefusalToWrite();
  }
  const rocksdb::SequenceNumber latest = database_->db->GetLatestSequenceNumber();
  BackgroundErrors& errors = *database_->errors;
  const bool is_repeated = errors.flush_failed();
  if (is_repeated) {
    // Planted bug M292: there may be space by now, and nobody looks.
    if (mutant::Enabled(mutant::kM292FlushNotRetried)) return absl::OkStatus();
    if (!CanFlushAgain()) {
      Fail(absl::ResourceExhaustedError("a flush that found no space cannot be repeated"));
      return RefusalToWrite();
    }
    errors.SetFlushFailed(false);
  } else if (latest == flush_asked_) {
    return absl::OkStatus();
  }
  MeasureIndexColumn();
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;
  const RocksReader::Handles& handles = database_->handles;
  const rocksdb::Status status = database_->db->Flush(options, {handles.begin(), handles.end()});
  // Flushes are behind, as after writes that were refused: whoever asks now asks again later.
  if (status.IsTryAgain()) {
    if (is_repeated) errors.SetFlushFailed(true);
    return absl::OkStatus();
  }
  if (!status.ok()) {
    Fail(FromRocks(status));
    return RefusalToWrite();
  }
  flush_asked_ = latest;
  for (auto& [id, account] : accounts_) {
    if (base::AreCostlyChecksOn()) CHECK(account.deferred.empty()) << "a flush splits a commit";
    account.flushing_bytes =
        std::exchange(account.unflushed_bytes, 0) + (is_repeated ? account.flushing_bytes : 0);
  }
  return absl::OkStatus();
}

absl::Status OpenStore::Flush(Fiber& fiber) {
  std::optional<rocksdb::SequenceNumber> wanted;
  for (;;) {
    const absl::Status written = WriteAllDeferred();
    if (written.ok() && !wanted) wanted = database_->db->GetLatestSequenceNumber();
    RETURN_IF_ERROR(StartFlush());
    if (wanted && flush_asked_ >= *wanted) break;
    // Compactions that lack space do not catch up, so there is nothing to wait for.
    if (!written.ok() && LacksSpace()) return NoSpaceForFlush();
    fiber.SleepFor(kFlushPollMax);
  }
  // A memtable stops counting once its file is in the synced manifest. Later flushes may make this
  // wait longer, never shorter.
  Duration pause = kFlushPollMin;
  while (Property(rocksdb::DB::Properties::kNumImmutableMemTable) != 0) {
    RETURN_IF_ERROR(RefusalToWrite());
    if (database_->errors->flush_failed()) return NoSpaceForFlush();
    fiber.SleepFor(pause);
    pause = std::min(2 * pause, kFlushPollMax);
  }
  return RefusalToWrite();
}

// Never the waiting CompactRange: files are marked, and the background takes them in its own time.
absl::Status OpenStore::StartCompaction() {
  ReleaseTombstones();
  // The latest deletions are in memory, and their files come too late for the request below.
  for (const FlushMarker& mark : database_->flush_markers) {
    if (mark) mark();
  }
  RETURN_IF_ERROR(StartFlush());
  for (rocksdb::ColumnFamilyHandle* const column : database_->handles) {
    const rocksdb::Status status =
        rocksdb::experimental::SuggestCompactRange(database_->db.get(), column, nullptr, nullptr);
    if (!status.ok()) return FromRocks(status);
  }
  return absl::OkStatus();
}

absl::Status OpenStore::PurgeFiles(Fiber& fiber, MonoTime deadline) {
  const auto flush = [this](Fiber& own) { return Flush(own); };
  const auto delete_row = [this](Fiber& own, const std::string& key) {
    return Write(own, [&](rocksdb::WriteBatch& batch) {
      return FromRocks(batch.Delete(reader_.handle(Column::kSystem), key));
    });
  };
  return PurgeRocksFiles(fiber, {reader_, flush, delete_row}, deadline);
}

void OpenStore::CompactForScans(Column column) {
  ScanCompaction* const scans = reader_.scans(column);
  if (scans == nullptr) return;
  rocksdb::DB& db = *database_->db;
  const ScanCompaction::Remedy remedy = scans->TakeRemedy(db, reader_.handle(column));
  if (remedy == ScanCompaction::Remedy::kNone || !health().ok()) return;
  if (column == Column::kIndex) ReleaseTombstones();
  if (remedy == ScanCompaction::Remedy::kFlushAndCompact) {
    const FlushMarker& mark = database_->flush_markers[static_cast<size_t>(column)];
    if (mark) mark();
    StartFlush().IgnoreError();
    // The marked file takes the older ones along.
    if (mark) return;
  }
  rocksdb::experimental::SuggestCompactRange(&db, reader_.handle(column), nullptr, nullptr)
      .PermitUncheckedError();
}

uint64_t OpenStore::Property(const std::string& name) const {
  uint64_t sum = 0;
  CHECK(database_->db->GetAggregatedIntProperty(name, &sum)) << name;
  return sum;
}

// What the rows take, not the memory: that is reserved in blocks larger than a small quota.
uint64_t OpenStore::MemtableBytes() const {
  const std::string behind_all_keys(64, '\xff');
  uint64_t sum = 0;
  for (const auto& [group, account] : accounts_) sum += account.deferred.bytes();
  for (rocksdb::ColumnFamilyHandle* const column : database_->handles) {
    // Estimates, but of the same rows: what a row takes on average is right.
    uint64_t some_rows = 0;
    uint64_t their_bytes = 0;
    database_->db->GetApproximateMemTableStats(column, rocksdb::Range("", behind_all_keys),
                                               &some_rows, &their_bytes);
    if (some_rows == 0) continue;
    for (const std::string& name : {rocksdb::DB::Properties::kNumEntriesActiveMemTable,
                                    rocksdb::DB::Properties::kNumEntriesImmMemTables}) {
      uint64_t rows = 0;
      CHECK(database_->db->GetIntProperty(column, name, &rows)) << name;
      sum += rows * (their_bytes / some_rows);
    }
  }
  return sum;
}

absl::Status OpenStore::RefusalToWrite() {
  if (failed_.ok()) {
    if (absl::Status error = database_->errors->failure(); !error.ok()) Fail(std::move(error));
  }
  if (failed_.ok()) return absl::OkStatus();
  // A background job may notice a deleted directory before the log does. This is RocksDB's own
  // text for PathNotFound, which no locale changes.
  const bool is_deleted = absl::StrContains(failed_.message(), "IO error: No such file");
  return absl::FailedPreconditionError(
      absl::StrCat("store has failed and must be reopened: ", failed_.message(),
                   is_deleted ? "; the file or its data directory was deleted while in use" : ""));
}

void OpenStore::Fail(absl::Status status) {
  CHECK(!status.ok());
  CHECK(failed_.ok());
  failed_ = std::move(status);
  if (trace_ != nullptr) {
    const std::string text = failed_.ToString();
    trace_->Emit(runtime::TraceLevel::kError, "store.failed", {{"error", std::string_view(text)}});
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> RocksStore::Open(
    Fiber& fiber, const RocksStoreOptions& options) {
  CHECK(options.env != nullptr);
  auto database = std::make_unique<Database>();
  absl::Status status;
  const auto open = [&] { status = OpenDatabase(options, *database); };
  if (options.offload != nullptr) {
    options.offload->Run(fiber, runtime::Lane::kGeneral, open);
  } else {
    open();
  }
  if (!status.ok())
    return absl::Status(status.code(), absl::StrCat("open ", options.path, ": ", status.message()));
  if (options.trace != nullptr) {
    options.trace->Emit(runtime::TraceLevel::kInfo, "store.open",
                        {{"path", std::string_view(options.path)}});
  }
  return std::make_unique<OpenStore>(std::move(database), options, OpenStore::Access::kReadWrite);
}

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> RocksStore::OpenReadOnly(
    const RocksStoreOptions& options) {
  ASSIGN_OR_RETURN(auto database, OpenToRead(options));
  return std::make_unique<OpenStore>(std::move(database), options, OpenStore::Access::kReadOnly);
}

absl::Status RocksStore::RewriteFiles(RocksStoreOptions options,
                                      const std::function<void(uint64_t, uint64_t)>& progress) {
  uint64_t done = 0, all = 0;
  options.file_written = [&](uint64_t bytes) {
    if (progress && all > 0) progress(std::min(done += bytes, all), all);
  };
  // Written once, at first; opening makes it again out of the manifest.
  (void)options.env->DeleteFile(options.path + "/IDENTITY");
  Database database;
  RETURN_IF_ERROR(OpenDatabase(options, database));
  rocksdb::Status status;
  database.db->GetAggregatedIntProperty("rocksdb.live-sst-files-size", &all);
  for (rocksdb::ColumnFamilyHandle* const column : database.handles)
    if (status.ok()) status = RewriteColumn(*database.db, column);
  return FromRocks(status);
}

}  // namespace lockstep::store
