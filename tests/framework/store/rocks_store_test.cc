// What only the RocksDB store has: files, caches, errors.
#include "framework/store/rocks_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <atomic>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "framework/base/mutant_on.h"
#include "framework/base/status_macros.h"
#include "framework/machine/row_caching.h"
#include "framework/store/block_cache.h"
#include "framework/store/manifest_check.h"
#include "framework/store/mutants.h"
#include "framework/store/rocks_reader.h"
#include "framework/store/rocks_version.h"
#include "framework/store/table_check.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

using machine::Column;
using machine::GroupStore;
using machine::OrderedStore;
using machine::StoreTransaction;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The real files, except that tables cannot be created while it is told so.
class MoodyFiles final : public rocksdb::FileSystemWrapper {
 public:
  enum class Mood { kWell, kFails, kHangs };

  MoodyFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "MoodyFiles"; }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (name.ends_with(".sst")) {
      while (mood == Mood::kHangs) mood.wait(Mood::kHangs);
      if (mood == Mood::kFails) return rocksdb::IOStatus::IOError("planted");
    }
    return FileSystemWrapper::NewWritableFile(name, options, file, debug);
  }
  void Become(Mood next) {
    mood = next;
    mood.notify_all();
  }

  std::atomic<Mood> mood = Mood::kWell;
};

// Reads of tables fail as long as it is broken.
class BrokenFiles final : public rocksdb::FileSystemWrapper {
 public:
  BrokenFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "BrokenFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus status =
        FileSystemWrapper::NewRandomAccessFile(name, options, file, debug);
    if (status.ok() && name.ends_with(".sst")) {
      *file = std::make_unique<Table>(std::move(*file), *this, name);
    }
    return status;
  }

  bool is_broken = false;
  std::string words = "Input/output error";

 private:
  class Table final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    Table(std::unique_ptr<rocksdb::FSRandomAccessFile>&& file, const BrokenFiles& files,
          std::string name)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), files_(files), name_(std::move(name)) {}
    rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      if (files_.is_broken) return rocksdb::IOStatus::IOError(name_, files_.words);
      return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug);
    }

   private:
    const BrokenFiles& files_;
    const std::string name_;
  };
};

// Does the work at once, after having let others run, and counts.
class CountingOffload final : public runtime::Offload {
 public:
  void Run(Fiber& fiber, runtime::Lane lane, absl::FunctionRef<void()> work) override {
    EXPECT_EQ(lane, runtime::Lane::kGeneral);
    ++runs;
    fiber.Yield();
    work();
  }
  int runs = 0;
};

class CountingTrace final : public runtime::Trace {
 public:
  bool enabled(runtime::TraceLevel) const override { return true; }
  void Emit(runtime::TraceLevel, std::string_view name,
            absl::Span<const runtime::TraceField>) override {
    if (name == "store.failed") ++failures;
  }
  int failures = 0;
};

RocksStoreOptions Options() {
  RocksStoreOptions options;
  options.env = rocksdb::Env::Default();
  options.path = FreshDirectory();
  return options;
}

std::unique_ptr<OrderedStore> MustOpen(Fiber& fiber, const RocksStoreOptions& options) {
  auto store = RocksStore::Open(fiber, options);
  CHECK_OK(store.status());
  return *std::move(store);
}

std::string Numbered(int i) {
  std::string digits = std::to_string(i);
  return "key" + std::string(6 - digits.size(), '0') + digits;
}

// A database with 4000 keys of 100 bytes each in files, closed.
void WriteFiles(Fiber& fiber, const RocksStoreOptions& options) {
  const auto store = MustOpen(fiber, options);
  const auto group = store->Group(GroupId(1));
  Change(fiber, *group, [](StoreTransaction& t) {
    for (int i = 0; i < 4000; ++i) t.Put(Column::kPrimary, Numbered(i), std::string(100, 'v'));
  });
  CHECK_OK(store->Flush(fiber));
}

// The options of a store that has those files and reads them elsewhere.
RocksStoreOptions WrittenFiles(Fiber& fiber, CountingOffload& offload) {
  RocksStoreOptions options = Options();
  WriteFiles(fiber, options);
  options.offload = &offload;
  return options;
}

TEST(RocksStore, ReopenFindsTheLastFlushInAllColumnsAndNothingLater) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    for (int round = 0; round < 3; ++round) {
      const auto store = MustOpen(fiber, options);
      const auto group = store->Group(GroupId(1));
      for (Column column : kAllColumns) {
        const auto found = Read(fiber, *group->Snapshot(), column, "round");
        EXPECT_EQ(found.value_or("-1"), std::to_string(round - 1));
        EXPECT_EQ(Read(fiber, *group->Snapshot(), column, "unflushed"), std::nullopt);
      }
      Change(fiber, *group, [&](StoreTransaction& t) {
        for (Column column : kAllColumns) t.Put(column, "round", std::to_string(round));
      });
      ASSERT_TRUE(store->Flush(fiber).ok());
      Change(fiber, *group, [&](StoreTransaction& t) {
        t.Put(Column::kIndex, "unflushed", "");
        t.Put(Column::kSystem, "unflushed", "");
      });
    }
  });
}

TEST(RocksStore, ClearSurvivesOnceItIsFlushed) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    WriteFiles(fiber, options);
    {
      const auto store = MustOpen(fiber, options);
      ASSERT_TRUE(store->Group(GroupId(1))->Clear(fiber).ok());
      ASSERT_TRUE(store->Flush(fiber).ok());
    }
    const auto store = MustOpen(fiber, options);
    EXPECT_EQ(Scan(fiber, *store->Group(GroupId(1))->Snapshot(), Column::kPrimary), Pairs());
  });
}

TEST(RocksStore, WhatARangeTombstoneOfAnEarlyBuildHidesStaysHidden) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    WriteFiles(fiber, options);
    {
      std::vector<std::string> names;
      CHECK(rocksdb::DB::ListColumnFamilies({}, options.path, &names).ok());
      std::vector<rocksdb::ColumnFamilyDescriptor> columns;
      rocksdb::BlockBasedTableOptions table;
      table.format_version = kTableFormat;
      rocksdb::ColumnFamilyOptions column;
      column.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
      for (const std::string& name : names) columns.emplace_back(name, column);
      std::vector<rocksdb::ColumnFamilyHandle*> handles;
      std::unique_ptr<rocksdb::DB> db;
      CHECK(rocksdb::DB::Open({}, options.path, columns, &handles, OutDb(db).get()).ok());
      for (rocksdb::ColumnFamilyHandle* handle : handles) {
        CHECK(db->DeleteRange({}, handle, GroupPrefix(GroupId(1)), GroupPrefix(GroupId(2))).ok());
      }
      CHECK(db->Flush({}, handles).ok());
      for (rocksdb::ColumnFamilyHandle* handle : handles) {
        CHECK(db->DestroyColumnFamilyHandle(handle).ok());
      }
    }
    const auto store = MustOpen(fiber, options);
    for (Column column : kAllColumns) {
      EXPECT_EQ(Scan(fiber, *store->Group(GroupId(1))->Snapshot(), column), Pairs());
    }
  });
}

TEST(RocksStore, OpenSaysWhichPathIsBad) {
  RunInFiber([](Fiber& fiber) {
    RocksStoreOptions options = Options();
    options.path += "/no/such/parent";
    const auto store = RocksStore::Open(fiber, options);
    ASSERT_FALSE(store.ok());
    EXPECT_NE(store.status().ToString().find(options.path), std::string::npos) << store.status();
  });
}

TEST(RocksStore, OpenToReadItShowsTheLastFlushAndFindsRot) {
  RunInFiber([](Fiber& fiber) {
    for (const RocksProfile profile : {RocksProfile::kProduction, RocksProfile::kLight}) {
      RocksStoreOptions options = Options();
      options.profile = profile;
      EXPECT_TRUE(absl::IsNotFound(RocksStore::OpenReadOnly(options).status()));
      auto store = MustOpen(fiber, options);
      Change(fiber, *store->Group(GroupId(1)),
             [](StoreTransaction& t) { t.Put(Column::kPrimary, "k", std::string(5000, 'v')); });
      ASSERT_TRUE(store->Flush(fiber).ok());
      store = nullptr;
      EXPECT_TRUE(RocksStore::VerifyFiles(options).ok());
      auto opened = RocksStore::OpenReadOnly(options);
      ASSERT_TRUE(opened.ok()) << opened.status();
      EXPECT_EQ(Scan(fiber, *(*opened)->Group(GroupId(1))->Snapshot(), Column::kPrimary).size(),
                1u);
      opened->reset();
      for (const auto& entry : std::filesystem::directory_iterator(options.path)) {
        if (entry.path().extension() != ".sst") continue;
        std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
        file.seekp(20);
        file.put('~');
      }
      EXPECT_TRUE(absl::IsDataLoss(RocksStore::VerifyFiles(options)));
      const auto rotten = MustOpen(fiber, options);
      const auto read = rotten->Group(GroupId(1))->Snapshot()->Get(fiber, Column::kPrimary, "k");
      EXPECT_TRUE(absl::IsDataLoss(read.status())) << read.status();
      EXPECT_TRUE(absl::IsDataLoss(rotten->health())) << "somebody has to set it aside";
    }
  });
}

std::string ContentOf(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}
void Write(const std::string& path, const std::string& content) {
  std::ofstream(path, std::ios::binary | std::ios::trunc) << content;
}

// A store with a row in a table.
RocksStoreOptions Flushed(Fiber& fiber, RocksProfile profile) {
  RocksStoreOptions options = Options();
  options.profile = profile;
  auto store = MustOpen(fiber, options);
  Change(fiber, *store->Group(GroupId(1)),
         [](StoreTransaction& t) { t.Put(Column::kPrimary, "k", "v"); });
  CHECK_OK(store->Flush(fiber));
  return options;
}

TEST(RocksStore, ADamagedCurrentIsNamedAndNothingIsLost) {
  RunInFiber([](Fiber& fiber) {
    for (const RocksProfile profile : {RocksProfile::kProduction, RocksProfile::kLight}) {
      const RocksStoreOptions options = Flushed(fiber, profile);
      const std::string path = options.path + "/CURRENT";
      const std::string whole = ContentOf(path);
      std::string flipped = whole;
      flipped[whole.size() - 2] ^= 2;
      for (const std::string& text :
           {std::string(), whole.substr(0, 5), whole.substr(0, whole.size() - 1), flipped,
            whole + whole, std::string("\0\xff", 2), std::string("gone")}) {
        Write(path, text);
        if (text == "gone") std::filesystem::remove(path);
        for (const absl::Status& opened :
             {RocksStore::Open(fiber, options).status(), RocksStore::OpenReadOnly(options).status(),
              RocksStore::VerifyFiles(options)}) {
          EXPECT_TRUE(absl::IsDataLoss(opened)) << opened;
          EXPECT_THAT(std::string(opened.message()), HasSubstr(path + " is damaged"));
          EXPECT_THAT(std::string(opened.message()),
                      HasSubstr("write the line `" + whole.substr(0, whole.size() - 1) + "`"));
        }
      }
      Write(path, whole);
      const auto store = MustOpen(fiber, options);
      EXPECT_EQ(Read(fiber, *store->Group(GroupId(1))->Snapshot(), Column::kPrimary, "k"), "v");
    }
  });
}

TEST(RocksStore, AManifestRecordWithTheTypeOfARecycledLogIsCorruption) {
  RunInFiber([](Fiber& fiber) {
    for (const RocksProfile profile : {RocksProfile::kProduction, RocksProfile::kLight}) {
      const RocksStoreOptions options = Flushed(fiber, profile);
      const std::string current = ContentOf(options.path + "/CURRENT");
      const std::string path = options.path + "/" + current.substr(0, current.size() - 1);
      const std::string whole = ContentOf(path);
      // A record has 4 bytes of checksum, 2 of length and 1 of type.
      uint16_t length = 0;
      for (size_t at = 0; at < whole.size(); at += 7 + length) {
        std::memcpy(&length, &whole[at + 4], sizeof(length));
        std::string flipped = whole;
        flipped[at + 6] ^= 4;
        Write(path, flipped);
        EXPECT_TRUE(absl::IsDataLoss(RocksStore::OpenReadOnly(options).status())) << at;
        EXPECT_TRUE(absl::IsDataLoss(RocksStore::Open(fiber, options).status())) << at;
      }
      Write(path, whole);
      const auto store = MustOpen(fiber, options);
      EXPECT_EQ(Read(fiber, *store->Group(GroupId(1))->Snapshot(), Column::kPrimary, "k"), "v");
    }
  });
}

TEST(RocksStore, WhatACrashLeavesOfAStoreThatWasNeverMadeIsNoDamage) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    std::filesystem::create_directories(options.path);
    Write(options.path + "/MANIFEST-000001", "torn");
    const auto store = MustOpen(fiber, options);
    EXPECT_TRUE(Scan(fiber, *store->Group(GroupId(1))->Snapshot(), Column::kPrimary).empty());
  });
}

// Found as seed 2007838 of the short default profile (the footer), and in a hub of documents (the
// properties): a misdirected read, and RocksDB aborted.
TEST(RocksStore, WhateverBitOfATableFlipsItIsDamageAndNothingWorse) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    auto store = MustOpen(fiber, options);
    Change(fiber, *store->Group(GroupId(1)),
           [](StoreTransaction& t) { t.Put(Column::kPrimary, "k", "v"); });
    ASSERT_TRUE(store->Flush(fiber).ok());
    store = nullptr;
    std::vector<std::string> tables;
    for (const auto& entry : std::filesystem::directory_iterator(options.path)) {
      if (entry.path().extension() == ".sst") tables.push_back(entry.path());
    }
    ASSERT_EQ(tables.size(), 1u);
    // Real files are opened by several reads, those in memory by one.
    rocksdb::Env* const real = rocksdb::Env::Default();
    const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(real));
    ASSERT_TRUE(memory->CreateDirIfMissing(options.path).ok());
    std::string table;
    ASSERT_TRUE(rocksdb::ReadFileToString(real, tables[0], &table).ok());
    for (rocksdb::Env* const base : {real, memory.get()}) {
      const std::unique_ptr<rocksdb::Env> checked = WithCheckedTables(*base);
      rocksdb::Options plain;
      plain.env = checked.get();
      const auto read = [&] {
        EXPECT_TRUE(rocksdb::WriteStringToFile(base, table, tables[0]).ok());
        rocksdb::SstFileReader file(plain);
        const rocksdb::Status opened = file.Open(tables[0]);
        return opened.ok() ? file.VerifyChecksum() : opened;
      };
      for (size_t bit = 0; bit < table.size() * 8; ++bit) {
        table[bit / 8] = static_cast<char>(table[bit / 8] ^ (1 << (bit % 8)));
        ASSERT_TRUE(read().IsCorruption()) << bit;
        table[bit / 8] = static_cast<char>(table[bit / 8] ^ (1 << (bit % 8)));
      }
      EXPECT_TRUE(read().ok());
    }
    EXPECT_TRUE(RocksStore::VerifyFiles(options).ok());
    table[table.size() - kTableFooterBytes] = 0;  // there are no checksums, it says
    ASSERT_TRUE(rocksdb::WriteStringToFile(real, table, tables[0]).ok());
    EXPECT_TRUE(absl::IsDataLoss(RocksStore::VerifyFiles(options)));
  });
}

TEST(RocksStore, ATableWhoseFooterComesFromElsewhereIsDamage) {
  std::string footer(kTableFooterBytes, '\0');
  footer.replace(kTableFooterBytes - 12, 12,
                 std::string("\5\0\0\0\xf7\xcf\xf4\x85\xb7\x41\xe2\x88", 12));
  EXPECT_FALSE(IsTableFooter(footer, 2080)) << "no checksums, and blocks without bytes";
  footer[0] = kTableChecksum;
  EXPECT_FALSE(IsTableFooter(footer, 2080)) << "blocks without bytes";
  footer.replace(1, 6, std::string("\x96\x0f\x50\x83\x08\x26", 6));
  EXPECT_TRUE(IsTableFooter(footer, 2080));
  EXPECT_FALSE(IsTableFooter(footer, 2000)) << "a block that goes into the footer";
  footer[12] = 1;
  EXPECT_FALSE(IsTableFooter(footer, 2080)) << "padding";
}

// Reads file after file; how many there are.
absl::StatusOr<int> VerifyAll(Fiber& fiber, OrderedStore& store) {
  int files = 0;
  std::string name;
  for (;; ++files) {
    ASSIGN_OR_RETURN(const uint64_t bytes, store.VerifyNextFile(fiber, &name));
    if (name.empty()) return files;
    EXPECT_GT(bytes, 0u);
  }
}

TEST(RocksStore, FilesOfAStoreInUseAreVerifiedOneByOneAndDamageIsToldBeforeItIsRead) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    for (const char* key : {"a", "b", "c"}) {
      Change(fiber, *group,
             [&](StoreTransaction& t) { t.Put(Column::kPrimary, key, std::string(5000, 'v')); });
      ASSERT_TRUE(store->Flush(fiber).ok());
    }
    EXPECT_EQ(VerifyAll(fiber, *store).value_or(0), 3);
    for (const auto& entry : std::filesystem::directory_iterator(options.path)) {
      if (entry.path().extension() != ".sst") continue;
      std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
      file.seekp(20);
      file.put('~');
      break;
    }
    mutant::Plant(mutant::kM160ScrubberSkipsChecksums);
    EXPECT_TRUE(VerifyAll(fiber, *store).ok()) << "as planted";
    mutant::Plant(mutant::Id::kNone);
    EXPECT_TRUE(absl::IsDataLoss(VerifyAll(fiber, *store).status()));
    EXPECT_TRUE(absl::IsDataLoss(store->health()));
  });
}

TEST(RocksStore, TheIndexOfATableIsVerifiedOnTheDiskAlthoughTheCacheHasIt) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    Change(fiber, *group, [](StoreTransaction& t) { t.Put(Column::kIndex, "k", "v"); });
    ASSERT_TRUE(store->Flush(fiber).ok());
    std::string name;
    ASSERT_TRUE(store->VerifyNextFile(fiber, &name).ok());
    rocksdb::SstFileReader table{rocksdb::Options()};
    ASSERT_TRUE(table.Open(options.path + name).ok());
    // The index follows the data, the filter and the filter's trailer of 5 bytes.
    const auto sizes = table.GetTableProperties();
    std::fstream(options.path + name, std::ios::in | std::ios::out | std::ios::binary)
        .seekp(static_cast<std::streamoff>(sizes->data_size + sizes->filter_size + 5))
        .put('~');
    EXPECT_TRUE(absl::IsDataLoss(VerifyAll(fiber, *store).status()));
  });
}

// The manifest of the database.
std::string ManifestOf(const std::string& path) {
  for (const auto& entry : std::filesystem::directory_iterator(path)) {
    if (entry.path().filename().string().rfind("MANIFEST", 0) == 0) return entry.path();
  }
  return "";
}

TEST(RocksStore, ADamagedManifestIsToldBeforeTheNextStart) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    for (const char* key : {"a", "b", "c"}) {
      Change(fiber, *group, [&](StoreTransaction& t) { t.Put(Column::kPrimary, key, "v"); });
      ASSERT_TRUE(store->Flush(fiber).ok());
    }
    ASSERT_TRUE(VerifyAll(fiber, *store).ok());
    std::ifstream file(ManifestOf(options.path), std::ios::binary);
    const std::string bytes((std::istreambuf_iterator<char>(file)), {});
    ASSERT_TRUE(IsManifestIntact(bytes));
    int unseen = 0;
    for (size_t at = 0; at < bytes.size(); ++at) {
      std::string damaged = bytes;
      damaged[at] = static_cast<char>(damaged[at] ^ 4);
      unseen += IsManifestIntact(damaged) ? 1 : 0;
    }
    EXPECT_LT(unseen, 200) << "those of the last record, which may not be all there";
    EXPECT_TRUE(IsManifestIntact(std::string_view(bytes).substr(0, bytes.size() - 5)));
    std::fstream(ManifestOf(options.path), std::ios::in | std::ios::out | std::ios::binary)
        .seekp(20)
        .put('~');
    EXPECT_TRUE(absl::IsDataLoss(VerifyAll(fiber, *store).status()));
    EXPECT_TRUE(absl::IsDataLoss(store->health()));
  });
}

TEST(RocksStore, TheSyncedEndOfAnOpenManifestMayNotBeTorn) {
  RunInFiber([](Fiber& fiber) {
    for (const bool is_cut : {false, true}) {
      for (const size_t lost : {5, 60}) {
        const RocksStoreOptions options = Options();
        const auto store = MustOpen(fiber, options);
        const auto group = store->Group(GroupId(1));
        Change(fiber, *group, [&](StoreTransaction& t) { t.Put(Column::kPrimary, "a", "v"); });
        ASSERT_TRUE(store->Flush(fiber).ok());
        ASSERT_TRUE(VerifyAll(fiber, *store).ok());
        const std::string manifest = ManifestOf(options.path);
        const size_t size = std::filesystem::file_size(manifest);
        // A compaction may be adding a record, which is synced only once the next flush has ended.
        Change(fiber, *group, [&](StoreTransaction& t) { t.Put(Column::kPrimary, "b", "v"); });
        ASSERT_TRUE(store->Flush(fiber).ok());
        std::filesystem::resize_file(manifest, size - lost);
        if (!is_cut) std::filesystem::resize_file(manifest, size);
        EXPECT_TRUE(absl::IsDataLoss(VerifyAll(fiber, *store).status())) << is_cut << " " << lost;
      }
    }
  });
}

TEST(RocksStore, WhatCannotBeReadIsReadAgainUntilItCanOrCountsAsDamage) {
  RunInFiber([](Fiber& fiber) {
    const auto files = std::make_shared<BrokenFiles>();
    const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
    RocksStoreOptions options = Options();
    options.env = env.get();
    auto store = MustOpen(fiber, options);
    Change(fiber, *store->Group(GroupId(1)),
           [](StoreTransaction& t) { t.Put(Column::kPrimary, "k", std::string(5000, 'v')); });
    ASSERT_TRUE(store->Flush(fiber).ok());
    EXPECT_TRUE(store->ReadAgain(fiber).ok()) << "nothing has failed";
    const auto read = [&] {
      return store->Group(GroupId(1))->Snapshot()->Get(fiber, Column::kPrimary, "k").status();
    };
    store = nullptr;
    store = MustOpen(fiber, options);
    files->is_broken = true;
    EXPECT_TRUE(absl::IsUnavailable(read()));
    EXPECT_TRUE(absl::IsUnavailable(store->health()));
    EXPECT_TRUE(absl::IsUnavailable(store->ReadAgain(fiber)));
    files->is_broken = false;
    EXPECT_TRUE(store->ReadAgain(fiber).ok());
    EXPECT_TRUE(store->health().ok()) << store->health();
    store = nullptr;
    store = MustOpen(fiber, options);
    files->is_broken = true;
    EXPECT_TRUE(absl::IsUnavailable(read()));
    for (const char* words : {"Too many open files", "Permission denied", "Stale file handle"}) {
      files->words = words;
      for (int i = 0; i < 10; ++i) EXPECT_TRUE(absl::IsUnavailable(store->ReadAgain(fiber)));
    }
    files->words = "Input/output error";
    int calls = 1;
    while (absl::IsUnavailable(store->ReadAgain(fiber))) ASSERT_LT(++calls, 20);
    EXPECT_GT(calls, 3) << "a moment's failure is no damage";
    EXPECT_TRUE(absl::IsDataLoss(store->ReadAgain(fiber)));
    EXPECT_TRUE(absl::IsDataLoss(store->health()));
  });
}

// The status of an iterator whose first seek cannot read its file, after a second one that can.
absl::Status StatusAfterSecondSeek(Fiber& fiber) {
  const auto files = std::make_shared<BrokenFiles>();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
  RocksStoreOptions options = Options();
  options.env = env.get();
  const auto store = MustOpen(fiber, options);
  const auto group = store->Group(GroupId(1));
  Change(fiber, *group,
         [](StoreTransaction& t) { t.Put(Column::kSystem, "k", std::string(5000, 'v')); });
  CHECK_OK(store->Flush(fiber));
  const auto transaction = group->Begin();
  const auto rows = transaction->NewIterator(Column::kSystem);
  files->is_broken = true;
  rows->Seek(fiber, "a");
  CHECK(!rows->Valid());
  files->is_broken = false;
  rows->Seek(fiber, "z");
  return rows->status();
}

TEST(RocksStore, ASeekDoesNotHideTheErrorOfTheWalkBefore) {
  RunInFiber([](Fiber& fiber) { EXPECT_TRUE(absl::IsUnavailable(StatusAfterSecondSeek(fiber))); });
}

TEST(RocksStore, OneDirectoryIsOpenedOnce) {
  RunInFiber([](Fiber& fiber) {
    const RocksStoreOptions options = Options();
    const auto store = MustOpen(fiber, options);
    EXPECT_FALSE(RocksStore::Open(fiber, options).ok());
  });
}

TEST(RocksStore, FailedFlushEndsAllWritingUntilReopened) {
  RunInFiber([](Fiber& fiber) {
    const auto files = std::make_shared<MoodyFiles>();
    const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
    CountingTrace trace;
    RocksStoreOptions options = Options();
    options.env = env.get();
    options.trace = &trace;
    auto store = MustOpen(fiber, options);
    auto group = store->Group(GroupId(1));
    Change(fiber, *group, [](StoreTransaction& t) { t.Put(Column::kSystem, "k", "flushed"); });
    ASSERT_TRUE(store->Flush(fiber).ok());
    Change(fiber, *group, [](StoreTransaction& t) { t.Put(Column::kSystem, "k", "lost"); });
    files->Become(MoodyFiles::Mood::kFails);
    EXPECT_FALSE(store->Flush(fiber).ok());
    EXPECT_NE(store->health().ToString().find("planted"), std::string::npos) << store->health();

    files->Become(MoodyFiles::Mood::kWell);
    auto transaction = group->Begin();
    transaction->Put(Column::kSystem, "k", "refused");
    EXPECT_EQ(group->Commit(fiber, std::move(transaction)).code(),
              absl::StatusCode::kFailedPrecondition);
    EXPECT_NE(transaction, nullptr);
    transaction = nullptr;
    EXPECT_FALSE(group->Clear(fiber).ok());
    EXPECT_FALSE(store->StartFlush().ok());
    EXPECT_EQ(*group->GetFlushed(fiber, "k"), "flushed");
    EXPECT_EQ(trace.failures, 1);
    group = nullptr;
    store = nullptr;
    store = MustOpen(fiber, options);
    EXPECT_EQ(Read(fiber, *store->Group(GroupId(1))->Snapshot(), Column::kSystem, "k"), "flushed");
    EXPECT_TRUE(store->health().ok());
  });
}

TEST(RocksStore, RefusedCommitSucceedsWhenTheFlushesHaveCaughtUp) {
  RunInFiber([](Fiber& fiber) {
    const auto files = std::make_shared<MoodyFiles>();
    const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
    RocksStoreOptions options = Options();
    options.env = env.get();
    options.write_buffer_bytes = 64 * 1024;
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    files->Become(MoodyFiles::Mood::kHangs);
    absl::Status status;
    int next = 0;
    std::unique_ptr<StoreTransaction> transaction;
    for (; status.ok(); ++next) {
      ASSERT_LT(next, 1000);
      transaction = group->Begin();
      transaction->Put(Column::kPrimary, Numbered(next), std::string(8192, 'v'));
      status = group->Commit(fiber, std::move(transaction));
    }
    EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted) << status;
    ASSERT_NE(transaction, nullptr);
    EXPECT_EQ(Read(fiber, *group->Snapshot(), Column::kPrimary, Numbered(next - 1)), std::nullopt);
    EXPECT_TRUE(store->health().ok());
    files->Become(MoodyFiles::Mood::kWell);
    while (!group->Commit(fiber, std::move(transaction)).ok()) fiber.SleepFor(Milliseconds(1));
    EXPECT_EQ(Scan(fiber, *group->Snapshot(), Column::kPrimary).size(), static_cast<size_t>(next));
  });
}

TEST(RocksStore, OnlyMissesAreOffloaded) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    const auto store = MustOpen(fiber, WrittenFiles(fiber, offload));
    const auto group = store->Group(GroupId(1));
    offload.runs = 0;
    Change(fiber, *group, [](StoreTransaction& t) { t.Put(Column::kPrimary, "new", "1"); });
    EXPECT_EQ(Read(fiber, *group->Snapshot(), Column::kPrimary, "new"), "1");
    EXPECT_EQ(offload.runs, 0);
    EXPECT_EQ(Read(fiber, *group->Begin(), Column::kPrimary, Numbered(7)), std::string(100, 'v'));
    EXPECT_EQ(offload.runs, 1);
    EXPECT_EQ(Read(fiber, *group->Snapshot(), Column::kPrimary, Numbered(7)),
              std::string(100, 'v'));
    EXPECT_EQ(offload.runs, 1);
    EXPECT_EQ(Read(fiber, *group->Snapshot(), Column::kPrimary, "absent"), std::nullopt);
    EXPECT_LE(offload.runs, 2);
  });
}

TEST(RocksStore, ABatchOffloadsEverySixteenthMiss) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    const auto store = MustOpen(fiber, WrittenFiles(fiber, offload));
    const auto group = store->Group(GroupId(1));
    const auto batch = group->Begin();
    offload.runs = 0;
    for (int block = 0; block < 40; ++block) {
      // The second read finds the block in the cache, and does not count.
      for (int read = 0; read < 2; ++read)
        EXPECT_EQ(Read(fiber, *batch, Column::kPrimary, Numbered(100 * block)),
                  std::string(100, 'v'));
      EXPECT_EQ(offload.runs, 1 + block / 16);
    }
  });
}

TEST(RocksStore, FilesOfAppendedRowsDoNotOccupyTheCache) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    RocksStoreOptions options = WrittenFiles(fiber, offload);
    options.cache_bytes = size_t{64} * 1024;
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    constexpr int kRows = 8000;
    for (int file = 0; file < 32; ++file) {
      Change(fiber, *group, [&](StoreTransaction& t) {
        for (int i = 0; i < kRows; ++i) t.Put(Column::kIndex, Numbered(file * kRows + i), "");
      });
      CHECK_OK(store->Flush(fiber));
    }
    const auto view = group->Snapshot();
    offload.runs = 0;
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(Read(fiber, *view, Column::kPrimary, Numbered(7)));
    EXPECT_EQ(offload.runs, 1);
  });
}

TEST(RocksStore, FiltersOfCurrentRowsNeedNoRoomInTheCache) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    RocksStoreOptions options = WrittenFiles(fiber, offload);
    CHECK_OK(RocksStore::RewriteFiles(options, nullptr));
    options.cache_bytes = 1;
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    const auto view = group->Snapshot();
    offload.runs = 0;
    for (int i = 0; i < 100; ++i)
      EXPECT_FALSE(Read(fiber, *view, Column::kPrimary, Numbered(i) + "x"));
    EXPECT_LT(offload.runs, 10);
  });
}

TEST(RocksStore, CachedRowsShareTheBlockCacheAndComeBackInOrder) {
  RunInFiber([](Fiber& fiber) {
    constexpr size_t kValueBytes = 8192;
    RocksStoreOptions options = Options();
    options.shared_cache = std::make_shared<BlockCache>(size_t{64} << 20);
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    std::vector<std::string> keys;
    std::vector<std::optional<std::string>> rows;
    Change(fiber, *group, [&](StoreTransaction& t) {
      for (int i = 0; i < 64; ++i) {
        const std::string row = std::string(kValueBytes, 'v') + std::to_string(i);
        rows.emplace_back(row);
        t.Put(Column::kIndex, keys.emplace_back(Numbered(i)), row);
      }
    });
    CHECK_OK(store->Flush(fiber));
    const auto view = group->Snapshot();
    const machine::StoreView& cached = machine::WithRowCache(*view);
    EXPECT_EQ(*cached.Get(fiber, Column::kIndex, keys[7]), rows[7]);
    EXPECT_LT(options.shared_cache->used_bytes(), 8 * kValueBytes);
    for (int round = 0; round < 2; ++round)
      EXPECT_EQ(*cached.GetMany(fiber, Column::kIndex, keys), rows);
    EXPECT_GE(options.shared_cache->used_bytes(), keys.size() * kValueBytes);
    options.shared_cache->SetCapacity(kValueBytes);
    EXPECT_EQ(*cached.GetMany(fiber, Column::kIndex, keys), rows);
    EXPECT_LT(options.shared_cache->used_bytes(), 8 * kValueBytes);
  });
}

TEST(RocksStore, ACachedRowBelongsToOneGroupUntilItIsCleared) {
  RunInFiber([](Fiber& fiber) {
    const auto store = MustOpen(fiber, Options());
    const auto group = store->Group(GroupId(1));
    const auto other = store->Group(GroupId(2));
    const auto put = [&](machine::GroupStore& to, const char* row) {
      Change(fiber, to, [&](StoreTransaction& t) { t.Put(Column::kIndex, "k", row); });
      return to.Snapshot();
    };
    const auto read = [&](const machine::StoreView& view) {
      return *machine::WithRowCache(view).Get(fiber, Column::kIndex, "k");
    };
    const auto before = put(*group, "old");
    EXPECT_EQ(read(*before), "old");
    EXPECT_EQ(read(*put(*other, "other")), "other");
    CHECK_OK(group->Clear(fiber));
    EXPECT_EQ(read(*before), "old");
    EXPECT_EQ(read(*put(*group, "new")), "new");
    EXPECT_EQ(read(*before), "old");
  });
}

TEST(RocksStore, ABatchThatTakesLongIsWrittenElsewhere) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    RocksStoreOptions options = Options();
    options.offload = &offload;
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    offload.runs = 0;
    const auto put = [&](int first, int end) {
      Change(fiber, *group, [&](StoreTransaction& t) {
        for (int i = first; i < end; ++i) t.Put(Column::kPrimary, Numbered(i), "v");
      });
    };
    put(0, 10'000);
    EXPECT_EQ(offload.runs, 0);
    put(0, 10'001);
    EXPECT_EQ(offload.runs, 1);
    put(10'001, 10'002);
    EXPECT_EQ(offload.runs, 1);
    EXPECT_EQ(Scan(fiber, *group->Snapshot(), Column::kPrimary).size(), 10'002u);
  });
}

// Of a file that is not open RocksDB's cache says that it has the row, and gives an empty value.
TEST(RocksStore, RowsOfFilesThatAreNotOpenAreRead) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    RocksStoreOptions options = Options();
    // This turns off background compactions, which would open the files or merge them.
    options.file_written = [](const auto&...) {};
    WriteFiles(fiber, options);
    {
      const auto store = MustOpen(fiber, options);
      const auto group = store->Group(GroupId(1));
      Change(fiber, *group, [](StoreTransaction& t) {
        for (Column column : kAllColumns) t.Put(column, "a", "value");
        t.Put(Column::kPrimary, "empty", "");
      });
      CHECK_OK(store->Flush(fiber));
    }
    options.offload = &offload;
    options.scattered = true;
    {
      const auto store = MustOpen(fiber, options);
      const auto view = store->Group(GroupId(1))->Snapshot();
      for (Column column : kAllColumns) EXPECT_EQ(Read(fiber, *view, column, "a"), "value");
      EXPECT_EQ(Read(fiber, *view, Column::kPrimary, "empty"), "");
      EXPECT_EQ(Read(fiber, *view, Column::kPrimary, Numbered(7)), std::string(100, 'v'));
    }
    mutant::Plant(mutant::kM188ClosedFileHoldsNothing);
    if (ROCKSDB_MAJOR == 7) {  // 9.10 reports a closed file itself
      const auto store = MustOpen(fiber, options);
      const auto view = store->Group(GroupId(1))->Snapshot();
      EXPECT_EQ(Read(fiber, *view, Column::kPrimary, "a"), "") << "or nothing is proved here";
    }
    mutant::Plant(mutant::Id::kNone);
    const auto store = MustOpen(fiber, options);
    const auto found =
        store->Group(GroupId(1))
            ->Snapshot()
            ->GetMany(fiber, Column::kPrimary, {"a", "absent", "empty", Numbered(7)});
    ASSERT_TRUE(found.ok()) << found.status();
    EXPECT_THAT(*found, ElementsAre("value", std::nullopt, "", std::string(100, 'v')));
  });
}

TEST(RocksStore, EverythingIsReadInPartsElsewhereAndTheCacheStaysAsItIs) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    const auto store = MustOpen(fiber, WrittenFiles(fiber, offload));
    const auto group = store->Group(GroupId(1));
    const auto view = group->Snapshot();
    Change(fiber, *group, [](StoreTransaction& t) { t.Put(Column::kPrimary, "z", "later"); });
    offload.runs = 0;
    std::vector<std::string> keys;
    for (std::string from;; from = keys.back() + '\0') {
      const auto rows = view->ReadRows(fiber, Column::kPrimary, from, 10'000);
      ASSERT_TRUE(rows.ok());
      if (rows->empty()) break;
      for (const machine::Row& row : *rows) keys.push_back(row.key);
    }
    EXPECT_EQ(keys.size(), 4000u);
    EXPECT_EQ(offload.runs, 45) << "92 rows of 109 bytes each time, and once nothing";
    (void)Read(fiber, *view, Column::kPrimary, Numbered(7));
    EXPECT_GT(offload.runs, 45) << "it is not in the cache";
  });
}

// Walking with the cache alone, RocksDB skips rows behind a range tombstone that it has not cached,
// and says OK. Found as seed 8 of the short default profile.
TEST(RocksStore, AWalkBehindARangeTombstoneMissesNothing) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    const auto store = MustOpen(fiber, WrittenFiles(fiber, offload));
    const auto group = store->Group(GroupId(1));
    auto transaction = group->Begin();
    transaction->DeleteRange(Column::kPrimary, Numbered(0), Numbered(1000));
    ASSERT_TRUE(group->Commit(fiber, std::move(transaction)).ok());
    const auto view = group->Snapshot();
    EXPECT_EQ(Scan(fiber, *view, Column::kPrimary).size(), 3000u);
    EXPECT_EQ(ScanBack(fiber, *view, Column::kPrimary, "z").size(), 3000u);
  });
}

TEST(RocksStore, WalkNeedsNoCache) {
  RunInFiber([](Fiber& fiber) {
    CountingOffload offload;
    RocksStoreOptions options = WrittenFiles(fiber, offload);
    options.cache_bytes = 1;
    const auto store = MustOpen(fiber, options);
    const auto group = store->Group(GroupId(1));
    const auto transaction = group->Begin();
    transaction->DeleteRange(Column::kPrimary, Numbered(1000), Numbered(3000));
    transaction->Put(Column::kPrimary, Numbered(2000), "mine");
    EXPECT_EQ(Scan(fiber, *transaction, Column::kPrimary).size(), 2001u);
    EXPECT_EQ(ScanBack(fiber, *transaction, Column::kPrimary, "z").size(), 2001u);
    EXPECT_EQ(Read(fiber, *transaction, Column::kPrimary, Numbered(9)), std::string(100, 'v'));
  });
}

}  // namespace
}  // namespace lockstep::store
