// Jobs of a store, repeated with each kind of disk call failing in turn. A call gives the model's
// answer or an error that fits the fault, and a restart finds what was flushed.
#include <algorithm>
#include <array>
#include <cerrno>
#include <set>
#include <utility>

#include "framework/base/errno_status.h"
#include "framework/base/status_macros.h"
#include "framework/machine/lendable_view.h"
#include "framework/machine/purgeable_store.h"
#include "framework/machine/row_caching.h"
#include "framework/store/rewritable_rocks.h"
#include "framework/store/unlisted_tables.h"
#include "workloads/replication/sample_store.h"
#include "workloads/replication/trials.h"
#include "workloads/replication/view_checks.h"

namespace lockstep::replication {
namespace {

using machine::Column;
using machine::OrderedStore;
using store::RocksStore;

// A spilled run then has several blocks, so a read may fail in the middle of a walk.
constexpr size_t kFaultySpillBytes = 16'384;
constexpr size_t kFaultyValueBytes = 400;
constexpr int kSpilledPuts = 100;

// One job on a fresh copy of the sample, with at most one fault.
class FaultyJob final {
 public:
  using Job = absl::Status (FaultyJob::*)(Fiber&);

  FaultyJob(Trial& trial, SampleStore& sample, std::optional<FileFault> fault)
      : trial_(trial), sample_(sample), fault_(std::move(fault)) {}

  // Returns how often it has made each call.
  std::map<FileCall, uint64_t> Run(Job job) {
    std::map<FileCall, uint64_t> counts;
    std::string cause;
    sample_.Restore();
    sample_.InProcess([&](Fiber& fiber) {
      Judge((this->*job)(fiber), "a job");
      counts = sample_.files().counts();
      cause = Cause();
    });
    if (trial_.OneIn(2)) sample_.host().node().PowerLoss();
    if (is_purged_) ExpectNoOldValues();
    sample_.InProcess([&](Fiber& fiber) {
      const absl::Status restarted = Restart(fiber);
      trial_.Expect(restarted.ok(), "a restart", cause, ", ends with ", restarted.ToString());
    });
    return counts;
  }

  absl::Status Inspect(Fiber&) {
    Arm();
    const auto keys = store::KeysOfFiles(sample_.files().env(), sample_.Options().path);
    if (Judge(keys.status(), "listing the keys"))
      trial_.Expect(keys->size() == (sample_.is_sealed() ? 1U : 0U), "the files' keys are wrong");
    ASSIGN_OR_RETURN(const bool has_unlisted, store::HasUnlistedTables(sample_.Options()));
    trial_.Expect(!has_unlisted, "a listed table counts as unlisted");
    return absl::OkStatus();
  }

  absl::Status Examine(Fiber&) {
    Arm();
    absl::Status examined = RocksStore::Examine(sample_.Options());
    if (fault_ && fault_->spread == FileFault::Spread::kNothing)
      trial_.ExpectOk(examined, "an examination in which one call fails");
    return examined;
  }

  absl::Status Read(Fiber& fiber) {
    store::RocksStoreOptions options = sample_.Options();
    options.checks_table_sizes = true;
    Arm();
    ASSIGN_OR_RETURN(const auto store, RocksStore::OpenReadOnly(options));
    const auto group = store->Group(kSampleGroup);
    const auto view = group->Snapshot();
    auto& lendable = dynamic_cast<machine::LendableView&>(*view);
    lendable.Lend(sample_.offload());
    const bool is_read = Judge(ReadCached(fiber, *view), "a read through the row cache");
    lendable.TakeBack();
    trial_.Expect(is_read || !store->health().ok(), "health() hides a borrower's failed read");
    return ExpectRows(fiber, *store);
  }

  absl::Status Scrub(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, sample_.Options()));
    Arm();
    std::string after;
    do {
      trial_.ExpectOk(store->VerifyNextFile(fiber, &after).status(), "one pass over intact files");
    } while (!after.empty());
    return GoOn(fiber, *store);
  }

  absl::Status FlushAndCompact(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, OpenSpilling(fiber));
    for (uint8_t column = 0; column < machine::kColumnCount; ++column)
      RETURN_IF_ERROR(Commit(fiber, *store, Column{column}));
    Arm();
    RETURN_IF_ERROR(store->StartFlush());
    // This row is still deferred when the flush fails.
    RETURN_IF_ERROR(Commit(fiber, *store, Column::kSystem));
    fiber.SleepFor(Milliseconds(500));
    Judge(store->health(), "health()");
    if (trial_.OneIn(2)) Judge(Flush(fiber, *store), "a flush");
    RETURN_IF_ERROR(GoOn(fiber, *store));
    if (LacksSpace() && std::ranges::all_of(sample_.files().failed_paths(), IsTable))
      trial_.ExpectOk(store->health(), "health() after tables have found space");
    return absl::OkStatus();
  }

  absl::Status Spill(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, OpenSpilling(fiber));
    RETURN_IF_ERROR(Commit(fiber, *store, Column::kSystem));
    Arm();
    Judge(Commit(fiber, *store, Column::kPrimary, kSpilledPuts), "a large commit");
    return GoOn(fiber, *store);
  }

  absl::Status Purge(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, sample_.Options()));
    RETURN_IF_ERROR(Commit(fiber, *store, Column::kSystem));
    Arm();
    const absl::Status purged = machine::PurgeStoreFiles(fiber, *store, fiber.now() + Seconds(2));
    // It waits in vain for files that cannot be deleted.
    if (!absl::IsDeadlineExceeded(purged) || !HasFailed()) is_purged_ = Judge(purged, "a purge");
    return GoOn(fiber, *store);
  }

  absl::Status Rewrite(Fiber& fiber) {
    Arm();
    ASSIGN_OR_RETURN(const auto store, store::OpenRewritableRocks(fiber, sample_.offload(), [this] {
                       return sample_.Options();
                     }));
    RETURN_IF_ERROR(Commit(fiber, *store, Column::kSystem));
    is_purged_ = Judge(store->Rewrite(fiber), "a rewrite");
    if (is_purged_) ExpectNoOldValues();
    return GoOn(fiber, *store);
  }

  absl::Status RewriteClosed(Fiber&) {
    Arm();
    uint64_t reported = 0;
    RETURN_IF_ERROR(RocksStore::RewriteFiles(sample_.Options(), [&](uint64_t done, uint64_t all) {
      trial_.Expect(reported <= done && done <= all, "a rewrite reports ", done, " bytes of ", all,
                    " after ", reported);
      reported = done;
    }));
    trial_.Expect(reported > 0, "a rewrite reports no progress");
    return absl::OkStatus();
  }

 private:
  static bool IsTable(const std::string& path) { return path.ends_with(".sst"); }

  absl::StatusOr<std::unique_ptr<OrderedStore>> OpenSpilling(Fiber& fiber) {
    store::RocksStoreOptions options = sample_.Options();
    options.spill_bytes = kFaultySpillBytes;
    return RocksStore::Open(fiber, options);
  }

  void Arm() { sample_.files().Arm(fault_); }
  bool HasFailed() const { return !sample_.files().failed_paths().empty(); }
  bool LacksSpace() const { return HasFailed() && base::IsNoSpace(fault_->error); }

  // Returns whether it is OK. No fault here loses a byte, so none may count as damage.
  bool Judge(const absl::Status& status, const char* what) {
    if (status.ok()) return true;
    const bool fits = absl::IsUnavailable(status) || absl::IsFailedPrecondition(status) ||
                      (absl::IsResourceExhausted(status) && LacksSpace());
    trial_.Expect(HasFailed() && fits, what, " ends with ", status.ToString(), Cause());
    return false;
  }

  std::string Cause() const {
    if (!HasFailed()) return ", although no call has failed";
    return absl::StrCat(", after call ", fault_->spared, " of kind ",
                        static_cast<int>(fault_->call), " has failed on ",
                        sample_.files().failed_paths().front(), " with errno ", fault_->error,
                        " and spread ", static_cast<int>(fault_->spread));
  }

  absl::Status ExpectRows(Fiber& fiber, OrderedStore& store) {
    ASSIGN_OR_RETURN(const ColumnTables rows, ReadSampleRows(fiber, store));
    trial_.Expect(rows == rows_, "a store has the wrong rows", Cause());
    return absl::OkStatus();
  }

  absl::Status ReadCached(Fiber& fiber, const machine::StoreView& view) {
    const machine::StoreView& cached = machine::WithRowCache(view);
    for (const Column column : {Column::kPrimary, Column::kIndex}) {
      std::vector<std::string> keys;
      std::vector<std::optional<std::string>> expected;
      for (const auto& [key, value] : rows_[static_cast<size_t>(column)]) {
        keys.push_back(key);
        expected.emplace_back(value);
        if (!trial_.OneIn(4)) continue;
        ASSIGN_OR_RETURN(const auto found, cached.Get(fiber, column, key));
        trial_.Expect(found == value, "the row cache has a wrong row");
      }
      ASSIGN_OR_RETURN(const auto values, cached.GetMany(fiber, column, keys));
      trial_.Expect(values == expected, "the row cache has wrong rows");
    }
    return absl::OkStatus();
  }

  // A large transaction also deletes a range and reads. It is committed even if those reads fail.
  absl::Status Commit(Fiber& fiber, OrderedStore& store, Column column, int puts = 1) {
    const auto group = store.Group(kSampleGroup);
    auto transaction = group->Begin();
    ColumnTables rows = rows_;
    Table& table = rows[static_cast<size_t>(column)];
    if (puts > 1) {
      transaction->DeleteRange(column, "a", "c");
      table.erase(table.lower_bound("a"), table.lower_bound("c"));
    }
    for (int count = 0; count < puts; ++count) {
      const std::string key = DrawStoreKey(trial_);
      table[key] = absl::StrCat(trial_.Number(), std::string(kFaultyValueBytes, '.'));
      transaction->Put(column, key, table[key]);
    }
    const ViewCheck check{trial_, fiber, *transaction, column, table};
    for (int reads = puts / 25; reads > 0; --reads) Judge(check.AnyRead(), "a transaction's read");
    // If a spilled commit fails in its last fsync, it may be durable all the same.
    may_survive_.insert(rows);
    RETURN_IF_ERROR(group->Commit(fiber, std::move(transaction)));
    rows_ = std::move(rows);
    return absl::OkStatus();
  }

  absl::Status Flush(Fiber& fiber, OrderedStore& store) {
    RETURN_IF_ERROR(store.Flush(fiber));
    may_survive_ = {rows_};
    return absl::OkStatus();
  }

  // Once the disk works again, a store has its rows. It either recovers or says that it has failed.
  absl::Status GoOn(Fiber& fiber, OrderedStore& store) {
    sample_.files().Heal();
    trial_.ExpectOk(store.ReadAgain(fiber), "reading intact files again");
    trial_.ExpectOk(ExpectRows(fiber, store), "reading from a healed disk");
    const absl::Status flushed = Flush(fiber, store);
    if (flushed.ok()) {
      fiber.SleepFor(Seconds(5));  // for a compaction to be repeated
      trial_.ExpectOk(store.health(), "health() of a store that flushes");
      return absl::OkStatus();
    }
    Judge(flushed, "a flush on a healed disk");
    // After a failed rewrite, only health() says that trying again is no use.
    trial_.Expect(absl::IsFailedPrecondition(flushed) ? !store.health().ok()
                                                      : absl::IsFailedPrecondition(store.health()),
                  "a store does not say that it has failed", Cause());
    if (!store.StartFlush().ok()) ExpectRefusals(fiber, store);
    return absl::OkStatus();
  }

  void ExpectRefusals(Fiber& fiber, OrderedStore& store) {
    for (const absl::Status& status :
         {Commit(fiber, store, Column::kSystem), Commit(fiber, store, Column::kIndex, kSpilledPuts),
          store.Group(kSampleGroup)->Clear(fiber), store.StartCompaction()})
      trial_.ExpectCode(status, absl::StatusCode::kFailedPrecondition, "a write to a failed store");
    trial_.ExpectOk(ExpectRows(fiber, store), "reading a failed store");
  }

  void ExpectNoOldValues() {
    for (const auto& [name, bytes] : sample_.ReadFiles())
      trial_.Expect(!bytes.contains(kOldValueTag), "a purge leaves an old value in ", name);
  }

  absl::Status Restart(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, sample_.Options()));
    ASSIGN_OR_RETURN(const ColumnTables rows, ReadSampleRows(fiber, *store));
    trial_.Expect(may_survive_.contains(rows),
                  "a restart finds rows that no commit since the last flush has left");
    return absl::OkStatus();
  }

  Trial& trial_;
  SampleStore& sample_;
  const std::optional<FileFault> fault_;
  ColumnTables rows_ = sample_.rows();
  std::set<ColumnTables> may_survive_{rows_};  // the states since the last flush
  bool is_purged_ = false;
};

constexpr std::array kFaultyJobs = {
    &FaultyJob::Inspect, &FaultyJob::Examine,         &FaultyJob::Read,
    &FaultyJob::Scrub,   &FaultyJob::FlushAndCompact, &FaultyJob::Spill,
    &FaultyJob::Purge,   &FaultyJob::Rewrite,         &FaultyJob::RewriteClosed};

// The last calls of a job make its result durable, so they are hit more often.
FileFault DrawFileFault(Trial& trial, FileCall call, uint64_t count) {
  using enum FileFault::Spread;
  constexpr std::array kSpreads = {kNothing, kNothing, kSameCalls, kAllCalls};
  constexpr std::array kErrors = {EIO, EACCES};
  constexpr std::array kSpaceErrors = {EIO, ENOSPC, EDQUOT};
  return {.call = call,
          .spared = trial.OneIn(4) ? count - 1 : trial.Below(count),
          .error = NeedsSpace(call) ? trial.OneOf(kSpaceErrors) : trial.OneOf(kErrors),
          .spread = trial.OneOf(kSpreads)};
}

}  // namespace

void TryStoreFaults(Trial& trial) {
  const uint64_t last = trial.step() + kFaultyJobs.size();
  const uint64_t chosen = trial.Number();  // a bit for each job, because all would take too long
  while (trial.NextStep(last)) {
    const uint64_t slot = last - trial.step();
    if ((chosen >> slot) % 2 == 0) continue;
    const FaultyJob::Job job = kFaultyJobs[slot];
    SampleStore sample(trial);
    for (const auto& [call, count] : FaultyJob(trial, sample, std::nullopt).Run(job))
      FaultyJob(trial, sample, DrawFileFault(trial, call, count)).Run(job);
  }
}

}  // namespace lockstep::replication
