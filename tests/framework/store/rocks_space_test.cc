// A store on a disk that is full, and gets room again.
#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/version.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>

#include "framework/base/mutant_on.h"
#include "framework/base/status_macros.h"
#include "framework/store/mutants.h"
#include "framework/store/rocks_errors.h"
#include "framework/store/rocks_store.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

using machine::Column;
using machine::GroupStore;
using machine::OrderedStore;

// [RocksDB 7.8, env/io_posix.cc: IOError]
rocksdb::IOStatus PosixError(int error, const std::string& name) {
  const std::string what = "While appending to file: " + name;
  return error == ENOSPC ? rocksdb::IOStatus::NoSpace(what, std::strerror(error))
                         : rocksdb::IOStatus::IOError(what, std::strerror(error));
}

// Real files that fail as a file system does, as RocksDB's own Env tells of it.
class FailingFiles final : public rocksdb::FileSystemWrapper {
 public:
  FailingFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FailingFiles"; }

  // Errnos; 0: all is well. Of tables that grow beyond so many bytes, of manifests, of the sync of
  // a directory.
  std::atomic<int> tables = 0;
  std::atomic<uint64_t> table_bytes_max = 0;
  std::atomic<int> manifests = 0;
  std::atomic<int> directories = 0;
  // The sync of a manifest fails that so many others precede. Its bytes stay in the file.
  std::atomic<int> manifest_syncs_left = -1;
  // The same for a read of a table that is to be ingested.
  std::atomic<int> spill_reads_left = -1;

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = FileSystemWrapper::NewRandomAccessFile(name, options, file, debug);
    if (opened.ok() && name.find("/spill-") != std::string::npos && !name.ends_with(".run.sst")) {
      *file = std::make_unique<SpilledTable>(std::move(*file), spill_reads_left);
    }
    return opened;
  }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus made = FileSystemWrapper::NewWritableFile(name, options, file, debug);
    if (made.ok()) *file = std::make_unique<File>(std::move(*file), *this, name);
    return made;
  }
  rocksdb::IOStatus NewDirectory(const std::string& name, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = FileSystemWrapper::NewDirectory(name, options, directory, debug);
    if (opened.ok()) *directory = std::make_unique<Directory>(std::move(*directory), *this, name);
    return opened;
  }

 private:
  class SpilledTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    SpilledTable(std::unique_ptr<rocksdb::FSRandomAccessFile>&& file, std::atomic<int>& reads_left)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), reads_left_(reads_left) {}
    rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      if (reads_left_-- == 0) return PosixError(EIO, "a table");
      return target()->Read(offset, size, options, result, scratch, debug);
    }

   private:
    std::atomic<int>& reads_left_;
  };

  class File final : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSWritableFile>&& file, FailingFiles& files, std::string name)
        : FSWritableFileOwnerWrapper(std::move(file)), files_(files), name_(std::move(name)) {}
    using FSWritableFileOwnerWrapper::Append;
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
      bytes_ += data.size();
      const bool is_table = name_.ends_with(".sst");
      const int error = is_table ? files_.tables.load() : files_.manifests.load();
      const bool is_manifest = name_.find("/MANIFEST-") != std::string::npos;
      const bool fails = is_table ? bytes_ > files_.table_bytes_max : is_manifest;
      if (error != 0 && fails) return PosixError(error, name_);
      return FSWritableFileOwnerWrapper::Append(data, options, debug);
    }
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
      const bool is_manifest = name_.find("/MANIFEST-") != std::string::npos;
      is_broken_ |= is_manifest && files_.manifest_syncs_left-- == 0;
      return is_broken_ ? PosixError(EIO, name_) : target()->Sync(options, debug);
    }
    rocksdb::IOStatus Truncate(uint64_t size, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
      return is_broken_ ? PosixError(EIO, name_) : target()->Truncate(size, options, debug);
    }

   private:
    FailingFiles& files_;
    const std::string name_;
    uint64_t bytes_ = 0;
    bool is_broken_ = false;
  };

  class Directory final : public rocksdb::FSDirectoryWrapper {
   public:
    Directory(std::unique_ptr<rocksdb::FSDirectory>&& directory, const FailingFiles& files,
              std::string name)
        : FSDirectoryWrapper(std::move(directory)), files_(files), name_(std::move(name)) {}
    rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                          rocksdb::IODebugContext* debug,
                                          const rocksdb::DirFsyncOptions& why) override {
      const int error = files_.directories;
      if (error != 0) return PosixError(error, name_);
      return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why);
    }

   private:
    const FailingFiles& files_;
    const std::string name_;
  };
};

class RocksSpaceTest : public testing::Test {
 protected:
  RocksSpaceTest() {
    options_.env = env_.get();
    options_.path = FreshDirectory();
  }

  void Open(Fiber& fiber) {
    group_ = nullptr;
    store_ = nullptr;
    auto opened = RocksStore::Open(fiber, options_);
    CHECK_OK(opened.status());
    store_ = *std::move(opened);
    group_ = store_->Group(GroupId(1));
  }
  void Close() {
    group_ = nullptr;
    store_ = nullptr;
  }
  absl::Status Put(Fiber& fiber, const std::string& key, size_t bytes = 1) {
    auto transaction = group_->Begin();
    transaction->Put(Column::kPrimary, key, std::string(bytes, 'v'));
    transaction->Put(Column::kSystem, "last", key);
    return group_->Commit(fiber, std::move(transaction));
  }
  // Makes files that are too large to be merged while tables fail with that error.
  absl::Status FlushUntilNothingIsMerged(Fiber& fiber, int error) {
    // Two files are merged into a larger one, which does not fit.
    files_->table_bytes_max = 150'000;
    files_->tables = error;
    for (int file = 0; file < 12; ++file) {
      for (int row = 0; row < 2; ++row) {
        // (Compressed it would fit.)
        std::string value;
        auto state = static_cast<uint64_t>(file) * 2 + static_cast<uint64_t>(row);
        for (int i = 0; i < 50'000; ++i) {
          state = state * 6364136223846793005U + 1442695040888963407U;
          value.push_back(static_cast<char>(state >> 56));
        }
        auto transaction = group_->Begin();
        transaction->Put(Column::kPrimary, "k" + std::to_string(row) + std::to_string(file), value);
        RETURN_IF_ERROR(group_->Commit(fiber, std::move(transaction)));
      }
      RETURN_IF_ERROR(store_->Flush(fiber));
    }
    return absl::OkStatus();
  }

  bool Has(Fiber& fiber, const std::string& key) {
    return Read(fiber, *group_->Snapshot(), Column::kPrimary, key).has_value();
  }
  bool LacksSpace() const { return absl::IsResourceExhausted(store_->health()); }
  // (RocksDB's threads are at it: each attempt is a second after the last.)
  void AwaitSpace(Fiber& fiber, bool is_there) {
    while (LacksSpace() == is_there) fiber.Yield();
  }

  const std::shared_ptr<FailingFiles> files_ = std::make_shared<FailingFiles>();
  const std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(files_);
  RocksStoreOptions options_;
  std::unique_ptr<OrderedStore> store_;
  std::unique_ptr<GroupStore> group_;
};

class EachError : public RocksSpaceTest, public testing::WithParamInterface<int> {};

INSTANTIATE_TEST_SUITE_P(OfSpace, EachError, testing::Values(ENOSPC, EDQUOT, EFBIG));

TEST_P(EachError, AFlushThatFindsNoSpaceIsTriedAgainAndNothingIsLost) {
  EXPECT_TRUE(IsOutOfSpace(PosixError(GetParam(), "/x/1.sst")));
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    ASSERT_TRUE(Put(fiber, "flushed").ok());
    ASSERT_TRUE(store_->Flush(fiber).ok());
    files_->tables = GetParam();
    for (int round = 0; round < 3; ++round) {
      ASSERT_TRUE(Put(fiber, "kept" + std::to_string(round)).ok());
      EXPECT_TRUE(absl::IsResourceExhausted(store_->Flush(fiber)));
      EXPECT_TRUE(LacksSpace());
      EXPECT_TRUE(Has(fiber, "flushed") && Has(fiber, "kept0"));
    }
    files_->tables = 0;
    ASSERT_TRUE(Put(fiber, "after").ok());
    absl::Status flushed = store_->Flush(fiber);
    while (absl::IsResourceExhausted(flushed)) flushed = store_->Flush(fiber);
    EXPECT_TRUE(flushed.ok()) << flushed;
    // (RocksDB's thread tells its listener a moment later.)
    AwaitSpace(fiber, true);
    EXPECT_TRUE(store_->health().ok());
    Open(fiber);
    for (const char* key : {"flushed", "kept0", "kept1", "kept2", "after"}) {
      EXPECT_TRUE(Has(fiber, key)) << key;
    }
    Close();
  });
}

TEST_P(EachError, ACompactionThatFindsNoSpaceStopsNothing) {
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    EXPECT_TRUE(FlushUntilNothingIsMerged(fiber, GetParam()).ok());
    AwaitSpace(fiber, false);
    ASSERT_TRUE(Put(fiber, "more").ok());
    EXPECT_TRUE(store_->Flush(fiber).ok());
    files_->tables = 0;
    AwaitSpace(fiber, true);
    EXPECT_TRUE(store_->health().ok());
    Close();
  });
}

TEST_F(RocksSpaceTest, PlantedBugWithAnErrorThatStaysStopsFlushes) {
  mutant::Plant(mutant::kM290SpaceErrorStays);
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    absl::Status flushed = FlushUntilNothingIsMerged(fiber, ENOSPC);
    // (RocksDB's thread may merge only now.)
    for (int i = 0; flushed.ok() && i < 1000; ++i) {
      flushed = Put(fiber, "more");
      if (flushed.ok()) flushed = store_->Flush(fiber);
    }
    EXPECT_FALSE(flushed.ok());
    Close();
  });
  mutant::Plant(mutant::Id::kNone);
}

TEST_P(EachError, AManifestThatFindsNoSpaceIsReadOnAndOpenedAgain) {
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    ASSERT_TRUE(Put(fiber, "flushed").ok());
    ASSERT_TRUE(store_->Flush(fiber).ok());
    ASSERT_TRUE(Put(fiber, "later").ok());
    files_->manifests = GetParam();
    EXPECT_FALSE(store_->Flush(fiber).ok());
    EXPECT_TRUE(LacksSpace()) << store_->health();
    EXPECT_FALSE(store_->StartFlush().ok());
    EXPECT_TRUE(absl::IsFailedPrecondition(Put(fiber, "refused")));
    EXPECT_TRUE(Has(fiber, "flushed") && Has(fiber, "later"));
    Close();
    const auto opened = RocksStore::Open(fiber, options_);
    EXPECT_TRUE(absl::IsResourceExhausted(opened.status())) << opened.status();
    files_->manifests = 0;
    Open(fiber);
    EXPECT_TRUE(Has(fiber, "flushed"));
    EXPECT_TRUE(store_->health().ok());
    Close();
  });
}

TEST_P(EachError, ADirectoryThatFindsNoSpaceIsTheSame) {
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    ASSERT_TRUE(Put(fiber, "flushed").ok());
    ASSERT_TRUE(store_->Flush(fiber).ok());
    ASSERT_TRUE(Put(fiber, "later").ok());
    files_->directories = GetParam();
    EXPECT_FALSE(store_->Flush(fiber).ok());
    // RocksDB 9.10 also syncs the directory before it picks the memtables, so it can try again.
    const bool can_repeat = ROCKSDB_MAJOR > 7;
    while (!can_repeat && store_->StartFlush().ok()) fiber.Yield();
    EXPECT_TRUE(LacksSpace()) << store_->health();
    EXPECT_TRUE(Has(fiber, "flushed") && Has(fiber, "later"));
    files_->directories = 0;
    while (can_repeat && absl::IsResourceExhausted(store_->Flush(fiber))) fiber.Yield();
    Open(fiber);
    EXPECT_TRUE(!can_repeat || Has(fiber, "later"));
    EXPECT_TRUE(Has(fiber, "flushed"));
    Close();
  });
}

TEST_F(RocksSpaceTest, WhatIsInMemoryIsBoundedAndWritesGoOnWhenThereIsSpace) {
  options_.write_buffer_bytes = size_t{64} * 1024;
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    files_->tables = ENOSPC;
    int rows = 0;
    while (Put(fiber, "k" + std::to_string(rows), 8192).ok()) ASSERT_LT(++rows, 1000);
    EXPECT_GT(rows, 8);
    for (int i = 0; i < rows; ++i) EXPECT_TRUE(Has(fiber, "k" + std::to_string(i)));
    files_->tables = 0;
    absl::Status put = absl::ResourceExhaustedError("");
    while (absl::IsResourceExhausted(put)) put = Put(fiber, "after");
    EXPECT_TRUE(put.ok()) << put;
    Close();
  });
}

// An assertion of RocksDB ends the process where one of several flushes fails (rocks_options.h).
TEST_F(RocksSpaceTest, SpaceThatComesAndGoesUnderLoadEndsNothing) {
  options_.write_buffer_bytes = size_t{64} * 1024;
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    std::string last;
    for (int i = 0; i < 4000; ++i) {
      files_->tables = i / 40 % 2 == 0 ? 0 : ENOSPC;
      const std::string key = "k" + std::to_string(i);
      // Not every column has changes for each flush.
      auto transaction = group_->Begin();
      transaction->Put(i % 64 == 0 ? Column::kHistory : Column::kPrimary, key,
                       std::string(4096, 'v'));
      const absl::Status done = group_->Commit(fiber, std::move(transaction));
      ASSERT_TRUE(done.ok() || absl::IsResourceExhausted(done)) << done;
      if (done.ok() && i % 64 != 0) last = key;
    }
    files_->tables = 0;
    absl::Status flushed = store_->Flush(fiber);
    while (absl::IsResourceExhausted(flushed)) flushed = store_->Flush(fiber);
    EXPECT_TRUE(flushed.ok()) << flushed;
    Open(fiber);
    EXPECT_TRUE(Has(fiber, last));
    Close();
  });
}

class RocksSpillTest : public RocksSpaceTest {
 protected:
  static constexpr size_t kRows = 100;

  RocksSpillTest() { options_.spill_bytes = 20'000; }

  std::unique_ptr<machine::StoreTransaction> BeginLarge() {
    const std::string value(400, 'v');  // so that a table has several blocks
    auto transaction = group_->Begin();
    for (size_t row = 0; row < kRows; ++row) {
      transaction->Put(Column::kIndex, std::to_string(row), value);
      transaction->Put(Column::kHistory, std::to_string(row), value);
    }
    return transaction;
  }
  static size_t RowsIn(Fiber& fiber, const machine::StoreView& view) {
    const Pairs rows = Scan(fiber, view, Column::kIndex);
    EXPECT_EQ(rows, Scan(fiber, view, Column::kHistory));
    return rows.size();
  }
  bool HasSpillFiles() const {
    for (const auto& file : std::filesystem::directory_iterator(options_.path)) {
      if (file.path().filename().string().starts_with("spill-")) return true;
    }
    return false;
  }
};

TEST_F(RocksSpillTest, TheCommitIsAtomicAndDurableWithAllEarlierOnes) {
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    ASSERT_TRUE(Put(fiber, "earlier").ok());
    auto transaction = BeginLarge();
    EXPECT_TRUE(HasSpillFiles());
    auto pinned = group_->Snapshot();
    ASSERT_TRUE(group_->Commit(fiber, std::move(transaction)).ok());
    EXPECT_FALSE(HasSpillFiles());
    EXPECT_EQ(RowsIn(fiber, *pinned), 0u);
    pinned = nullptr;
    std::ofstream(options_.path + "/spill-9.sst") << "left by a crash";
    Open(fiber);
    EXPECT_FALSE(HasSpillFiles());
    EXPECT_TRUE(Has(fiber, "earlier"));
    EXPECT_EQ(RowsIn(fiber, *group_->Snapshot()), kRows);
    Close();
  });
}

TEST_F(RocksSpillTest, OnAFullDiskTheCommitCanBeRepeated) {
  RunInFiber([&](Fiber& fiber) {
    Open(fiber);
    auto transaction = BeginLarge();
    const auto commit = [&] { return group_->Commit(fiber, std::move(transaction)); };
    files_->tables = ENOSPC;
    transaction->Put(Column::kPrimary, "not spilled", std::string(options_.spill_bytes, 'v'));
    EXPECT_TRUE(absl::IsResourceExhausted(commit()));
    EXPECT_EQ(RowsIn(fiber, *group_->Snapshot()), 0u);
    files_->tables = 0;
    EXPECT_TRUE(commit().ok());
    EXPECT_EQ(RowsIn(fiber, *group_->Snapshot()), kRows);
    EXPECT_TRUE(Has(fiber, "not spilled"));
    Close();
  });
}

TEST_F(RocksSpillTest, NoFailedReadOfATableLosesItsRows) {
  RunInFiber([&](Fiber& fiber) {
    for (int reads = 0; files_->spill_reads_left < 0; ++reads) {
      options_.path = FreshDirectory();
      Open(fiber);
      files_->spill_reads_left = reads;
      const absl::Status status = group_->Commit(fiber, BeginLarge());
      EXPECT_TRUE(reads > 0 || !status.ok());
      Open(fiber);
      EXPECT_EQ(RowsIn(fiber, *group_->Snapshot()), status.ok() ? kRows : 0) << reads;
      EXPECT_EQ(Read(fiber, *group_->Snapshot(), Column::kIndex, "5").has_value(), status.ok());
    }
    Close();
  });
}

TEST_F(RocksSpillTest, AFailedSyncOfTheManifestLeavesAllOrNothing) {
  RunInFiber([&](Fiber& fiber) {
    bool has_survived_a_failure = false;
    for (int syncs = 0;; ++syncs) {
      options_.path = FreshDirectory();
      Open(fiber);
      files_->manifest_syncs_left = syncs;
      const absl::Status status = group_->Commit(fiber, BeginLarge());
      if (status.ok()) break;
      ASSERT_LT(files_->manifest_syncs_left, 0) << status;
      Open(fiber);
      const size_t rows = RowsIn(fiber, *group_->Snapshot());
      EXPECT_TRUE(rows == 0 || rows == kRows) << rows;
      has_survived_a_failure |= rows == kRows;
    }
    // The manifest then named tables that RocksDB would have deleted.
    EXPECT_TRUE(has_survived_a_failure);
    Close();
  });
}

}  // namespace
}  // namespace lockstep::store
