// What may happen to the files of a store: one is deleted, cut, changed or unreadable, or the disk
// is full. The store names damage, takes nothing else for damage, and never gives wrong rows.
#include <array>
#include <cerrno>
#include <cstring>
#include <set>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/store/rewritable_rocks.h"
#include "framework/store/sealed_format.h"
#include "framework/store/spill_files.h"
#include "framework/store/table_check.h"
#include "framework/store/unlisted_tables.h"
#include "workloads/replication/sample_store.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using machine::Column;
using machine::OrderedStore;
using store::RocksStore;

constexpr uint64_t kStoreDamageSteps = 2;
constexpr size_t kDamageBufferBytes = 65'536;
// More than a store refuses between two attempts to flush.
constexpr int kRefusedCommits = 40;

class StoreDamageTrial final {
 public:
  explicit StoreDamageTrial(Trial& trial) : trial_(trial), sample_(trial) {}

  void Run() {
    using Self = StoreDamageTrial;
    for (const auto script :
         {&Self::DeleteTable, &Self::TruncateTable, &Self::DamageFooter, &Self::DamageSealedHeader,
          &Self::DamageCurrent, &Self::DeleteManifest, &Self::DamageManifestOfReader,
          &Self::TruncateManifestOfWriter, &Self::FailReadsOfTable, &Self::LeaveSpillFile,
          &Self::WriteToReader, &Self::DeleteDirectory, &Self::FillDisk, &Self::SpillOnFullDisk,
          &Self::FailOpenOfCurrent, &Self::FailListing, &Self::KeepOldFile,
          &Self::LoseUnusedFile}) {
      if (trial_.has_failed()) return;
      sample_.Restore();
      sample_.InProcess(
          [&](Fiber& fiber) { trial_.ExpectOk((this->*script)(fiber), "a call of the store"); });
    }
  }

 private:
  struct File final {
    std::string name;
    std::string bytes;
  };

  File DrawFile(std::string_view name_part) {
    std::map<std::string, std::string> files = sample_.ReadFiles();
    std::erase_if(files, [&](const auto& file) { return !file.first.contains(name_part); });
    const auto& [name, bytes] = trial_.OneOf(files);
    return {name, bytes};
  }

  void FlipBit(char& byte) { byte = static_cast<char>(byte ^ (1 << trial_.Below(8))); }

  void ExpectDamage(const absl::Status& status, const char* what, const std::string& words = "") {
    if (trial_.ExpectCode(status, absl::StatusCode::kDataLoss, what)) {
      trial_.Expect(status.ToString().contains(words), what, " does not say \"", words,
                    "\": ", status.ToString());
    }
  }

  absl::Status ExpectRows(Fiber& fiber, OrderedStore& store) {
    ASSIGN_OR_RETURN(const ColumnTables rows, ReadSampleRows(fiber, store));
    trial_.Expect(rows == sample_.rows(), "a store has the wrong rows");
    return absl::OkStatus();
  }

  // A store opens tables on demand, so the open may succeed. A walk needs all of them.
  void ExpectUnusable(Fiber& fiber, const std::string& words = "") {
    ExpectDamage(RocksStore::Examine(sample_.Options()), "examining a damaged store", words);
    const auto store = trial_.OneIn(2) ? RocksStore::Open(fiber, sample_.Options())
                                       : RocksStore::OpenReadOnly(sample_.Options());
    ExpectDamage(store.ok() ? ExpectRows(fiber, **store) : store.status(), "using a damaged store",
                 words);
  }

  static absl::Status Scrub(Fiber& fiber, OrderedStore& store) {
    std::string after;
    do {
      RETURN_IF_ERROR(store.VerifyNextFile(fiber, &after).status());
    } while (!after.empty());
    return absl::OkStatus();
  }

  static absl::Status Put(Fiber& fiber, OrderedStore& store, const std::string& value) {
    const auto group = store.Group(kSampleGroup);
    auto transaction = group->Begin();
    transaction->Put(Column::kPrimary, "new", value);
    return group->Commit(fiber, std::move(transaction));
  }

  // The advice is to put the file back, so nothing else may have been removed.
  absl::Status DeleteTable(Fiber& fiber) {
    const File table = DrawFile(".sst");
    RETURN_IF_ERROR(sample_.disk().Remove(kSampleDirectory + table.name));
    ExpectUnusable(fiber, table.name);
    sample_.WriteFile(table.name, table.bytes);
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, sample_.Options()));
    return ExpectRows(fiber, *store);
  }

  absl::Status TruncateTable(Fiber& fiber) {
    File table = DrawFile(".sst");
    table.bytes.resize(
        trial_.Below(trial_.OneIn(2) ? table.bytes.size() : store::kTableFooterBytes));
    sample_.WriteFile(table.name, table.bytes);
    store::RocksStoreOptions options = sample_.Options();
    options.checks_table_sizes = true;
    options.scattered = trial_.OneIn(2);
    ExpectDamage(RocksStore::OpenReadOnly(options).status(), "opening a truncated table");
    ExpectUnusable(fiber);
    return absl::OkStatus();
  }

  absl::Status DamageFooter(Fiber& fiber) {
    File table = DrawFile(".sst");
    FlipBit(table.bytes[table.bytes.size() - 1 - trial_.Below(store::kTableFooterBytes)]);
    sample_.WriteFile(table.name, table.bytes);
    ExpectUnusable(fiber);
    return absl::OkStatus();
  }

  absl::Status DamageSealedHeader(Fiber& fiber) {
    if (!sample_.is_sealed()) return absl::OkStatus();
    File file = DrawFile(trial_.OneIn(2) ? ".sst" : "CURRENT");
    store::SealedHeader header;
    std::memcpy(&header, file.bytes.data(), sizeof(header));
    const uint32_t key = header.key;
    if (trial_.OneIn(2)) {
      ++header.key;
    } else {
      ++header.version;
      header.checksum = store::ChecksumOf(header);
    }
    std::memcpy(file.bytes.data(), &header, sizeof(header));
    sample_.WriteFile(file.name, file.bytes);
    ExpectUnusable(fiber, file.name);
    ASSIGN_OR_RETURN(const std::set<uint32_t> keys,
                     store::KeysOfFiles(sample_.files().env(), sample_.Options().path));
    trial_.Expect(keys == std::set{key}, "a damaged header adds a key");
    return absl::OkStatus();
  }

  absl::Status DamageCurrent(Fiber& fiber) {
    constexpr std::array kTexts = {"", "MANIFEST-\n", "MANIFEST-1x\n", "MANIFEST-999999\n"};
    sample_.WriteFile("CURRENT", trial_.OneOf(kTexts));
    ExpectUnusable(fiber, "CURRENT is damaged");
    return absl::OkStatus();
  }

  absl::Status DeleteManifest(Fiber& fiber) {
    RETURN_IF_ERROR(sample_.disk().Remove(kSampleDirectory + DrawFile("MANIFEST-").name));
    ExpectUnusable(fiber, "restore it from a backup");
    ExpectDamage(store::HasUnlistedTables(sample_.Options()).status(), "listing the tables");
    return absl::OkStatus();
  }

  absl::Status DamageManifestOfReader(Fiber& fiber) {
    // The scrubber leaves the manifest of an embedded store alone.
    if (sample_.is_embedded()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const auto store, RocksStore::OpenReadOnly(sample_.Options()));
    RETURN_IF_ERROR(Scrub(fiber, *store));
    File manifest = DrawFile("MANIFEST-");
    // In the first record's checksum: a wrong length may look like a torn end.
    FlipBit(manifest.bytes[trial_.Below(sizeof(uint32_t))]);
    sample_.WriteFile(manifest.name, manifest.bytes);
    ExpectDamage(Scrub(fiber, *store), "scrubbing a damaged manifest", manifest.name);
    ExpectDamage(store->health(), "health() with a damaged manifest");
    ExpectDamage(store->ReadAgain(fiber), "reading a damaged store again");
    return absl::OkStatus();
  }

  absl::Status TruncateManifestOfWriter(Fiber& fiber) {
    if (sample_.is_embedded()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, sample_.Options()));
    fiber.SleepFor(Seconds(1));  // for compactions, which append to it
    File manifest = DrawFile("MANIFEST-");
    manifest.bytes.resize(trial_.Below(manifest.bytes.size()));
    sample_.WriteFile(manifest.name, manifest.bytes);
    ExpectDamage(Scrub(fiber, *store), "scrubbing a truncated manifest", manifest.name);
    return absl::OkStatus();
  }

  // Only some errors say that the medium has lost the bytes.
  absl::Status FailReadsOfTable(Fiber& fiber) {
    constexpr std::array kLosses = {EIO, EBADMSG, EUCLEAN, EILSEQ};
    constexpr std::array kObstacles = {EACCES, ENOMEM, EMFILE};
    const bool is_lost = trial_.OneIn(2);
    ASSIGN_OR_RETURN(const auto store, RocksStore::OpenReadOnly(sample_.Options()));
    const std::string table = DrawFile(".sst").name;
    sample_.files().Arm(
        FileFault{.call = trial_.OneIn(2) ? FileCall::kRead : FileCall::kOpen,
                  .error = is_lost ? trial_.OneOf(kLosses) : trial_.OneOf(kObstacles),
                  .spread = FileFault::Spread::kSameCalls,
                  .path_part = table});
    absl::Status scrubbed;
    for (int pass = 0; pass < 3 && scrubbed.ok(); ++pass) scrubbed = Scrub(fiber, *store);
    if (!is_lost) return scrubbed.ok() ? store->health() : scrubbed;
    ExpectDamage(scrubbed, "scrubbing a lost table", table);
    return absl::OkStatus();
  }

  absl::Status LeaveSpillFile(Fiber&) {
    sample_.WriteFile(absl::StrCat(store::kSpillPrefix, "1.sst"), "half a table");
    ASSIGN_OR_RETURN(const bool has_unlisted, store::HasUnlistedTables(sample_.Options()));
    trial_.Expect(!has_unlisted, "the file of an unfinished transaction counts as a table");
    return RocksStore::Examine(sample_.Options());
  }

  absl::Status WriteToReader(Fiber& fiber) {
    const std::map<std::string, std::string> files = sample_.ReadFiles();
    ASSIGN_OR_RETURN(const auto store, RocksStore::OpenReadOnly(sample_.Options()));
    for (const absl::Status& status : {Put(fiber, *store, "value"), store->Flush(fiber)})
      trial_.ExpectCode(status, absl::StatusCode::kFailedPrecondition, "a write to a reader");
    trial_.Expect(sample_.ReadFiles() == files, "a reader changes a file");
    return ExpectRows(fiber, *store);
  }

  absl::Status DeleteDirectory(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, sample_.Options()));
    RETURN_IF_ERROR(Put(fiber, *store, "value"));
    RETURN_IF_ERROR(sample_.disk().RemoveDirectory(kSampleDirectory));
    const std::string flushed = store->Flush(fiber).ToString();
    trial_.Expect(flushed.contains("was deleted while in use"),
                  "a flush into a deleted directory ends with ", flushed);
    ASSIGN_OR_RETURN(const bool has_unlisted, store::HasUnlistedTables(sample_.Options()));
    trial_.Expect(!has_unlisted, "a missing store has tables");
    return absl::OkStatus();
  }

  // Nobody asks for a flush here: the refused commits alone must find out that there is space.
  absl::Status FillDisk(Fiber& fiber) {
    store::RocksStoreOptions options = sample_.Options();
    options.write_buffer_bytes = kDamageBufferBytes;
    ASSIGN_OR_RETURN(auto store, RocksStore::Open(fiber, options));
    sample_.files().Arm(FileFault{.call = FileCall::kCreate,
                                  .error = ENOSPC,
                                  .spread = FileFault::Spread::kSameCalls,
                                  .path_part = ".sst"});
    absl::Status put;
    for (int count = 0; count < kRefusedCommits; ++count) {
      put = Put(fiber, *store, std::string(kDamageBufferBytes / 2, '.'));
      fiber.SleepFor(Seconds(2));
    }
    for (const absl::Status& status : {put, store->health()})
      trial_.ExpectCode(status, absl::StatusCode::kResourceExhausted, "a call on a full disk");
    sample_.files().Heal();
    for (int count = 0; count < kRefusedCommits && !put.ok(); ++count) {
      put = Put(fiber, *store, "last");
      fiber.SleepFor(Seconds(2));
    }
    RETURN_IF_ERROR(put);
    RETURN_IF_ERROR(store->Flush(fiber));
    store.reset();
    return ExpectLastPut(fiber);
  }

  absl::Status ExpectLastPut(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, RocksStore::OpenReadOnly(sample_.Options()));
    ASSIGN_OR_RETURN(const ColumnTables rows, ReadSampleRows(fiber, *store));
    ColumnTables expected = sample_.rows();
    expected[static_cast<size_t>(Column::kPrimary)]["new"] = "last";
    trial_.Expect(rows == expected, "a full disk has cost rows");
    return absl::OkStatus();
  }

  absl::Status SpillOnFullDisk(Fiber& fiber) {
    if (sample_.is_embedded()) return absl::OkStatus();
    store::RocksStoreOptions options = sample_.Options();
    options.spill_bytes = 1;
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, options));
    const auto group = store->Group(kSampleGroup);
    auto transaction = group->Begin();
    transaction->Put(Column::kPrimary, "new", "last");
    sample_.files().Arm(
        FileFault{.call = FileCall::kCreate, .error = ENOSPC, .path_part = store::kSpillPrefix});
    absl::Status health;
    fiber::Scope watchers(fiber.scheduler());
    watchers.Spawn("health", [&](Fiber& own) {
      own.SleepFor(Milliseconds(500));
      health = store->health();
    });
    trial_.ExpectCode(group->Commit(fiber, std::move(transaction)),
                      absl::StatusCode::kResourceExhausted, "a spilled commit on a full disk");
    trial_.ExpectCode(health, absl::StatusCode::kResourceExhausted, "health() while it waits");
    if (trial_.has_failed()) return absl::OkStatus();
    // NOLINTNEXTLINE(bugprone-use-after-move) a refused commit leaves the transaction
    RETURN_IF_ERROR(group->Commit(fiber, std::move(transaction)));
    RETURN_IF_ERROR(store->health());
    return ExpectLastPut(fiber);
  }

  // RocksDB calls the errors of these two scripts wrong options and corruption.
  absl::Status FailOpenOfCurrent(Fiber& fiber) {
    using enum FileFault::Spread;
    sample_.files().Arm(FileFault{.call = FileCall::kOpen,
                                  .error = EMFILE,
                                  .spread = trial_.OneIn(2) ? kNothing : kSameCalls,
                                  .path_part = "CURRENT"});
    trial_.ExpectCode(RocksStore::Open(fiber, sample_.Options()).status(),
                      absl::StatusCode::kUnavailable, "an open without descriptors");
    return absl::OkStatus();
  }

  absl::Status FailListing(Fiber&) {
    sample_.files().Arm(FileFault{
        .call = FileCall::kList, .error = EMFILE, .spread = FileFault::Spread::kSameCalls});
    const absl::Status opened = RocksStore::OpenReadOnly(sample_.Options()).status();
    return absl::IsUnavailable(opened) ? absl::OkStatus() : opened;
  }

  // A verdict of damage discards the store, so neither a failing stat nor an unreadable file that
  // the store never reads may lead to one.
  absl::Status LoseUnusedFile(Fiber&) {
    const std::array<std::string, 3> names = {"LOG.old", "000900.dbtmp", "OPTIONS-000900"};
    const std::string& name = trial_.OneOf(names);
    sample_.WriteFile(name, "of no use");
    sample_.disk().Find(kSampleDirectory + name)->damage.MakeUnreadable(0);
    sample_.files().Arm(FileFault{.call = FileCall::kStat,
                                  .error = ENOMEM,
                                  .spread = FileFault::Spread::kSameCalls,
                                  .path_part = ".sst"});
    for (const auto examine : {RocksStore::Examine, RocksStore::VerifyFiles})
      trial_.ExpectCode(examine(sample_.Options()), absl::StatusCode::kUnavailable,
                        "examining an intact store without memory");
    return absl::OkStatus();
  }

  absl::Status KeepOldFile(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto store, store::OpenRewritableRocks(fiber, sample_.offload(), [this] {
                       return sample_.Options();
                     }));
    sample_.files().Arm(FileFault{.call = FileCall::kDelete,
                                  .error = EPERM,
                                  .spread = FileFault::Spread::kSameCalls,
                                  .path_part = trial_.OneIn(2) ? ".sst" : "MANIFEST-"});
    trial_.ExpectCode(store->Rewrite(fiber), absl::StatusCode::kUnavailable,
                      "a rewrite that cannot delete an old file");
    return ExpectRows(fiber, *store);
  }

  Trial& trial_;
  SampleStore sample_;
};

}  // namespace

void TryStoreDamage(Trial& trial) {
  const uint64_t last = trial.step() + kStoreDamageSteps;
  while (trial.NextStep(last)) StoreDamageTrial(trial).Run();
}

}  // namespace lockstep::replication
