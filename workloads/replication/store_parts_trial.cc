// Parts of the store against plain models, in states that the random calls of store_trial.cc do
// not bring about.
#include <rocksdb/db.h>           // lint: allow(home) this tests what the store gives to RocksDB
#include <rocksdb/file_system.h>  // lint: allow(home) the same
#include <rocksdb/listener.h>     // lint: allow(home) the same
#include <rocksdb/memtablerep.h>  // lint: allow(home) the same

#include <array>
#include <cerrno>
#include <iterator>
#include <set>
#include <utility>

#include "framework/base/crc32c.h"
#include "framework/base/status_macros.h"
#include "framework/machine/purgeable_store.h"
#include "framework/store/manifest_check.h"
#include "framework/store/rocks_env.h"
#include "framework/store/rocks_errors.h"
#include "framework/store/rocks_options.h"
#include "framework/store/rocks_reader.h"
#include "framework/store/rocks_store.h"
#include "framework/store/rocks_version.h"
#include "framework/store/sealed_pages.h"
#include "framework/store/table_check.h"
#include "framework/store/torn_manifest.h"
#include "framework/store/unlisted_tables.h"
#include "sim/rocks_env.h"
#include "sim/rocks_files.h"
#include "workloads/replication/checksum_cipher.h"
#include "workloads/replication/tally_machine.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

constexpr uint64_t kStorePartSteps = 2;
// Of RocksDB's log format.
constexpr size_t kManifestBlockBytes = size_t{32} * 1024;
constexpr size_t kManifestHeaderBytes = 7;

std::string ManifestRecord(size_t bytes, char last = 'r') {
  constexpr char kWholeRecordType = 1;
  constexpr uint32_t kChecksumMask = 0xa282ead8;
  const std::string body =
      kWholeRecordType + std::string(bytes, 'r').replace(bytes - 1, 1, 1, last);
  base::Crc32c crc;
  crc.Add(body);
  const uint32_t masked = ((crc.value() >> 15) | (crc.value() << 17)) + kChecksumMask;
  const auto length = static_cast<uint16_t>(bytes);
  std::string record(reinterpret_cast<const char*>(&masked), sizeof(masked));
  return record.append(reinterpret_cast<const char*>(&length), sizeof(length)).append(body);
}

// Remembers the last memtable that the store's own factory has made.
class WatchedMemtables final : public rocksdb::MemTableRepFactory {
 public:
  explicit WatchedMemtables(std::shared_ptr<MemTableRepFactory> below) : below_(std::move(below)) {}

  const char* Name() const override { return "WatchedMemtables"; }
  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& order,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform* prefixes,
                                          rocksdb::Logger* logger) override {
    last_ = below_->CreateMemTableRep(order, allocator, prefixes, logger);
    return last_;
  }
  rocksdb::MemTableRep& last() const { return *last_; }

 private:
  const std::shared_ptr<MemTableRepFactory> below_;
  rocksdb::MemTableRep* last_ = nullptr;
};

class StorePartsTrial final {
 public:
  StorePartsTrial(Trial& trial, Fiber& fiber, sim::SimNode& node)
      : trial_(trial),
        fiber_(fiber),
        disk_(node.disk()),
        env_(sim::MakeRocksEnv(node, ShardId(0), "")) {
    options_.env = env_.get();
    options_.profile = store::RocksProfile::kLight;
  }

  void Step() {
    directory_ = absl::StrCat("db", trial_.step());
    options_.path = "/memtable-" + directory_;
    UseMemtable();
    options_.path = "/" + directory_;
    trial_.ExpectOk(UseStore(), "a call of the store");
    trial_.ExpectOk(FindUnlistedTable(), "looking for unlisted tables");
    CheckPaddedManifest();
    CheckTornManifest();
    HearOfError();
    ClassifyErrors();
    CheckFooters();
    CheckTornPage();
  }

 private:
  std::string DrawKey() { return std::string(1 + trial_.Below(2), "abcd"[trial_.Below(4)]); }

  // RocksDB 7.8 calls neither SeekForPrev nor Contains of a memtable, but a later version may.
  void UseMemtable() {
    const auto env = store::WithoutOptionsFiles(*env_);
    rocksdb::Options options = store::ToRocksOptions(options_);
    const auto memtables = std::make_shared<WatchedMemtables>(options.memtable_factory);
    options.env = env.get();
    options.memtable_factory = memtables;
    std::unique_ptr<rocksdb::DB> db;
    const rocksdb::Status opened =
        rocksdb::DB::Open(options, options_.path, store::OutDb(db).get());
    if (!trial_.Expect(opened.ok(), "RocksDB does not open: ", opened.ToString())) return;
    rocksdb::WriteOptions unlogged;
    unlogged.disableWAL = true;
    std::multiset<std::string> keys;
    for (uint64_t count = 1 + trial_.Below(8); count > 0; --count) {
      const std::string& key = *keys.insert(DrawKey());
      trial_.Expect(db->Put(unlogged, key, "").ok(), "a write to a memtable fails");
    }
    for (int count = 0; count < 8; ++count) SeekBackwards(memtables->last(), keys);
    ExpectContainsItsEntries(memtables->last());
  }

  // The versions of a key are in the order of falling tags.
  void SeekBackwards(rocksdb::MemTableRep& memtable, const std::multiset<std::string>& keys) {
    const std::string key = DrawKey();
    const bool includes_key = trial_.OneIn(2);
    const std::string tag(sizeof(uint64_t), includes_key ? '\0' : '\xff');
    const std::unique_ptr<rocksdb::MemTableRep::Iterator> entry(memtable.GetIterator(nullptr));
    ptrdiff_t passed = 0;
    for (entry->SeekForPrev(key + tag, nullptr); entry->Valid(); entry->Prev()) ++passed;
    const auto end = includes_key ? keys.upper_bound(key) : keys.lower_bound(key);
    trial_.Expect(passed == std::distance(keys.begin(), end),
                  "a memtable misses the last entry up to a key");
  }

  void ExpectContainsItsEntries(rocksdb::MemTableRep& memtable) {
    const std::unique_ptr<rocksdb::MemTableRep::Iterator> entry(memtable.GetIterator(nullptr));
    for (entry->SeekToFirst(); entry->Valid(); entry->Next()) {
      // One byte has the length of the key and its tag, whose last byte is the most significant.
      std::string copy(entry->key(), size_t{1} + static_cast<uint8_t>(entry->key()[0]));
      trial_.Expect(memtable.Contains(copy.data()), "a memtable denies its entry");
      ++copy.back();
      trial_.Expect(!memtable.Contains(copy.data()), "a memtable has a version from the future");
    }
  }

  absl::Status UseStore() {
    ASSIGN_OR_RETURN(const auto store, store::RocksStore::Open(fiber_, options_));
    const auto group = store->Group(GroupId(1));
    Table rows;
    RETURN_IF_ERROR(PutRows(*group, 40, rows));
    RETURN_IF_ERROR(store->Flush(fiber_));
    RETURN_IF_ERROR(PutRows(*group, 0, rows));
    RETURN_IF_ERROR(ReadShortenedRows(*group->Snapshot(), rows));
    RETURN_IF_ERROR(store->Flush(fiber_));
    return trial_.OneIn(2) ? PurgeUnderReader(*store, *group, rows) : absl::OkStatus();
  }

  absl::Status PutRows(machine::GroupStore& group, size_t value_bytes, Table& rows) {
    auto transaction = group.Begin();
    for (int count = 0; count < 6; ++count) {
      const std::string key = DrawKey();
      rows[key] = std::string(value_bytes, 'v');
      transaction->Put(machine::Column::kSystem, key, rows[key]);
    }
    return group.Commit(fiber_, std::move(transaction));
  }

  // Deferred rows have replaced longer ones, so RocksDB's rows no longer fill the chunk.
  absl::Status ReadShortenedRows(const machine::StoreView& view, const Table& rows) {
    const size_t bytes_max = 1 + trial_.Below(100);
    ASSIGN_OR_RETURN(const std::vector<machine::Row> chunk,
                     view.ReadRows(fiber_, machine::Column::kSystem, "", bytes_max));
    size_t bytes = 0;
    auto expected = rows.begin();
    for (const auto& [key, value] : chunk) {
      const bool is_next = expected != rows.end() && expected->first == key;
      if (!trial_.Expect(is_next && expected->second == value, "a chunk has a wrong row")) break;
      bytes += key.size() + value.size();
      ++expected;
    }
    trial_.Expect(bytes >= bytes_max || expected == rows.end(), "a chunk ends too early");
    return absl::OkStatus();
  }

  // An iterator keeps its tables on the disk, although it sees no deleted row.
  absl::Status PurgeUnderReader(machine::OrderedStore& store, machine::GroupStore& group,
                                const Table& rows) {
    std::set<std::string> old_tables;
    for (const auto& [name, file] : disk_.Find(directory_)->entries) {
      if (name.ends_with(".sst")) old_tables.insert(name);
    }
    const auto purge = [&](Duration timeout) {
      absl::Status purged = machine::PurgeStoreFiles(fiber_, store, fiber_.now() + timeout);
      for (const std::string& name : old_tables) {
        trial_.Expect(!purged.ok() || !disk_.Find(directory_)->entries.contains(name),
                      "a purge leaves an old table");
      }
      return purged;
    };
    {
      const auto view = group.Snapshot();
      const auto row = view->NewIterator(machine::Column::kSystem);
      row->Seek(fiber_, "");
      const absl::Status purged = purge(Milliseconds(1500));
      if (!absl::IsDeadlineExceeded(purged)) RETURN_IF_ERROR(purged);
      Table read;
      for (; row->Valid(); row->Next(fiber_)) read.emplace(row->key(), row->value());
      trial_.Expect(read == rows, "a purge disturbs a reader");
    }
    return purge(Seconds(60));
  }

  absl::Status FindUnlistedTable() {
    RETURN_IF_ERROR(store::RocksStore::Open(fiber_, options_).status());
    const bool is_added = trial_.OneIn(2);
    if (is_added) {
      trial_.Expect(rocksdb::WriteStringToFile(env_->GetFileSystem().get(), "table",
                                               options_.path + "/999999.sst")
                        .ok(),
                    "a table cannot be written");
    }
    ASSIGN_OR_RETURN(const bool is_found, store::HasUnlistedTables(options_));
    trial_.Expect(is_found == is_added, "a store is wrong about its unlisted tables");
    return absl::OkStatus();
  }

  // Zeros fill the end of a block that has no room for a header.
  void CheckPaddedManifest() {
    const size_t padding = trial_.Below(kManifestHeaderBytes);
    std::string bytes = ManifestRecord(kManifestBlockBytes - kManifestHeaderBytes - padding);
    bytes.resize(kManifestBlockBytes);
    bytes += ManifestRecord(10) + ManifestRecord(10);
    trial_.Expect(store::IsManifestIntact(bytes), "padding in a manifest counts as corruption");
    ++bytes[kManifestBlockBytes + kManifestHeaderBytes + trial_.Below(10)];
    trial_.Expect(!store::IsManifestIntact(bytes), "corruption after padding is not noticed");
  }

  void CheckTornManifest() {
    const std::string synced = ManifestRecord(1 + trial_.Below(300));
    const std::string record = ManifestRecord(1 + trial_.Below(20));
    for (size_t written = 0; written < record.size(); ++written) {
      std::string torn = synced + record.substr(0, written);
      torn.resize(synced.size() + record.size() + trial_.Below(2) * kManifestBlockBytes);
      trial_.Expect(store::WithoutTornEnd(torn) == synced, "a torn record stays in a manifest");
      torn += record;
      trial_.Expect(store::WithoutTornEnd(torn) == torn, "a hole in a manifest counts as torn");
    }
    std::string corrupt = synced + ManifestRecord(10, '\0');
    corrupt[synced.size() + kManifestHeaderBytes + trial_.Below(9)] ^= 1;
    trial_.Expect(store::WithoutTornEnd(corrupt) == corrupt, "a flipped bit counts as torn");
  }

  // Only a lack of space outside the manifest lets the database go on.
  void HearOfError() {
    using enum rocksdb::BackgroundErrorReason;
    constexpr std::array kReasons = {kFlushNoWAL, kCompaction, kManifestWrite, kManifestWriteNoWAL};
    const rocksdb::BackgroundErrorReason reason = trial_.OneOf(kReasons);
    const bool lacks_space = trial_.OneIn(2);
    rocksdb::Status error = lacks_space ? rocksdb::Status::NoSpace() : rocksdb::Status::IOError();
    const store::ErrorWatch watch = store::WatchErrors();
    bool recovers_by_itself = true;
    watch.listener->OnErrorRecoveryBegin(reason, error, &recovers_by_itself);
    trial_.Expect(!recovers_by_itself, "RocksDB may start a thread to recover");
    watch.listener->OnBackgroundError(reason, &error);
    const bool goes_on = lacks_space && (reason == kFlushNoWAL || reason == kCompaction);
    trial_.Expect(error.ok() == goes_on && watch.errors->failure().ok() == goes_on,
                  "a background error has the wrong effect");
    const absl::Status first = watch.errors->failure();
    error = rocksdb::Status::Corruption("a consequence");
    watch.listener->OnBackgroundError(reason, &error);
    trial_.Expect(goes_on || watch.errors->failure() == first, "a later error hides the cause");
  }

  // Of some errors RocksDB keeps only the text.
  void ClassifyErrors() {
    using rocksdb::Status;
    for (const int error : {ENOSPC, EDQUOT, EFBIG, EIO}) {
      const Status text = Status::IOError(sim::RocksError("fsync", "/db", error).ToString());
      trial_.Expect(store::IsOutOfSpace(text) == (error != EIO), "errno ", error, " is misjudged");
    }
    for (const Status& status : {Status::SpaceLimit(), Status::Incomplete(), Status::Busy()}) {
      trial_.ExpectCode(store::FromRocks(status), absl::StatusCode::kResourceExhausted,
                        "back-pressure");
    }
  }

  // The blocks of this table end at 100, and each has a trailer of 5 bytes.
  void CheckFooters() {
    const auto passes = [](std::string footer, uint32_t format = store::kTableFormat) {
      constexpr uint64_t kTableMagic = 0x88e241b785f4cff7;
      footer.insert(footer.begin(), static_cast<char>(store::kTableChecksum));
      footer.resize(store::kTableFooterBytes - sizeof(format) - sizeof(kTableMagic));
      footer.append(reinterpret_cast<const char*>(&format), sizeof(format));
      footer.append(reinterpret_cast<const char*>(&kTableMagic), sizeof(kTableMagic));
      return store::IsTableFooter(footer, 100 + store::kTableFooterBytes);
    };
    const std::string good = {90, 5};
    trial_.Expect(passes(good + good), "an intact footer counts as damaged");
    trial_.Expect(!passes(good + good, store::kTableFormat + 1), "a foreign format passes");
    // Empty, behind the end, too long, one byte too long, and with a needless byte in a number.
    const std::vector<std::string> wrong = {{90, 0}, {100, 1}, {1, 100}, {90, 6}, {'\x81', 0, 5}};
    for (const std::string& handle : wrong)
      trial_.Expect(!passes(handle + good) && !passes(good + handle), "a wrong handle passes");
  }

  // A page that only lacks its last byte is torn, unless something else is wrong with it too.
  void CheckTornPage() {
    const ChecksumCipher cipher;
    const auto stream = cipher.Stream({cipher.current_key(), trial_.Number(), 0, 0});
    std::string page;
    uint64_t pieces = 0;
    store::SealPages(*stream, &pieces, "rows", &page);
    if (page.back() == '\0' || page[page.size() - 2] == '\0') return;
    page.back() = '\0';
    trial_.Expect(store::IsTornPage(*stream, 0, page), "a torn page counts as damaged");
    ++page[sizeof(store::PageLength)];
    trial_.Expect(!store::IsTornPage(*stream, 0, page), "a zero at its end hides a page's damage");
  }

  Trial& trial_;
  Fiber& fiber_;
  sim::SimDiskCore& disk_;
  const std::unique_ptr<rocksdb::Env> env_;
  store::RocksStoreOptions options_;
  std::string directory_;  // of this step's store
};

}  // namespace

void TryStoreParts(Trial& trial) {
  const uint64_t last = trial.step() + kStorePartSteps;
  Host host(trial);
  host.RunProcess([&](Fiber& fiber, runtime::Environment&) {
    StorePartsTrial parts(trial, fiber, host.node());
    while (trial.NextStep(last)) parts.Step();
  });
}

}  // namespace lockstep::replication
