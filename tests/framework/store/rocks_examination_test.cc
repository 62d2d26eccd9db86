// Whether damage is told from a device that fails.
#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "framework/store/rocks_store.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

using machine::Column;

// Real files whose reads fail when the test says so.
class DyingFiles final : public rocksdb::FileSystemWrapper {
 public:
  DyingFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "DyingFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus opened = FileSystemWrapper::NewRandomAccessFile(name, options, file, debug);
    if (opened.ok()) *file = std::make_unique<File>(std::move(*file), *this, name);
    return opened;
  }

  // (name, first and last offset) -> the read fails.
  std::function<bool(const std::string&, uint64_t, uint64_t)> fails;

 private:
  class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSRandomAccessFile>&& file, const DyingFiles& files,
         std::string name)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), files_(files), name_(std::move(name)) {}
    rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* debug) const override {
      if (files_.fails && files_.fails(name_, offset, offset + n)) {
        return rocksdb::IOStatus::IOError("While pread: " + name_, "Input/output error");
      }
      return FSRandomAccessFileOwnerWrapper::Read(offset, n, options, result, scratch, debug);
    }

   private:
    const DyingFiles& files_;
    const std::string name_;
  };
};

class RocksExaminationTest : public testing::Test {
 protected:
  RocksExaminationTest() {
    options_.env = env_.get();
    options_.path = FreshDirectory();
    RunInFiber([&](Fiber& fiber) {
      auto store = RocksStore::Open(fiber, options_);
      CHECK_OK(store.status());
      const auto group = (*store)->Group(GroupId(1));
      for (int i = 0; i < 500; ++i) {
        Change(fiber, *group, [&](machine::StoreTransaction& t) {
          std::string value;
          for (int j = 0; j < 100; ++j) value += std::to_string(i * 7919 + j * j * 104729);
          t.Put(Column::kPrimary, "k" + std::to_string(i), value);
        });
      }
      CHECK_OK((*store)->Flush(fiber));
    });
    for (const auto& entry : std::filesystem::directory_iterator(options_.path)) {
      const std::string path = entry.path();
      if (path.ends_with(".sst") && entry.file_size() > 10'000) table_ = path;
    }
    CHECK(!table_.empty());
  }

  const std::shared_ptr<DyingFiles> files_ = std::make_shared<DyingFiles>();
  const std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(files_);
  RocksStoreOptions options_;
  std::string table_;
};

TEST_F(RocksExaminationTest, WhatIsWholeIsSaidToBeAndStaysAsItIs) {
  EXPECT_TRUE(RocksStore::Examine(options_).ok());
  RocksStoreOptions other = options_;
  other.path += "-nothing";
  EXPECT_TRUE(absl::IsNotFound(RocksStore::Examine(other)));
}

TEST_F(RocksExaminationTest, AWalkReportsAFailedReadAtTheBorderOfTwoFiles) {
  constexpr int kFiles = 14;
  int reads_left = 0;
  files_->fails = [&, walker = std::this_thread::get_id()](const std::string&, uint64_t from,
                                                           uint64_t) {
    return std::this_thread::get_id() == walker && from == 0 && --reads_left == 0;
  };
  options_.cache_bytes = 1;
  RunInFiber([&](Fiber& fiber) {
    const auto store = RocksStore::Open(fiber, options_);
    CHECK_OK(store.status());
    const auto group = (*store)->Group(GroupId(2));
    // Files that do not overlap move to the next level as they are.
    for (int i = 0; i < kFiles; ++i) {
      Change(fiber, *group, [&](machine::StoreTransaction& t) {
        t.Put(Column::kPrimary, std::to_string(100 + i), "v");
      });
      CHECK_OK((*store)->Flush(fiber));
    }
    int failures = 0;
    for (int read = 1; read <= kFiles; ++read) {
      reads_left = read;
      const auto view = group->Snapshot();
      const auto at = view->NewIterator(Column::kPrimary);
      int rows = 0;
      for (at->Seek(fiber, ""); at->Valid(); at->Next(fiber)) ++rows;
      EXPECT_TRUE(rows == kFiles || !at->status().ok()) << rows << " rows, read " << read;
      if (reads_left <= 0) ++failures;
    }
    EXPECT_GT(failures, 0);
  });
}

TEST_F(RocksExaminationTest, AFlippedBitIsDamage) {
  std::fstream file(table_, std::ios::in | std::ios::out | std::ios::binary);
  file.seekg(5000);
  const char was = static_cast<char>(file.get());
  file.seekp(5000);
  file.put(static_cast<char>(was ^ 1));
  file.close();
  EXPECT_TRUE(absl::IsDataLoss(RocksStore::Examine(options_)));
}

TEST_F(RocksExaminationTest, ADeviceThatGivesBackNothingSaysNothingOfTheStore) {
  files_->fails = [](const std::string&, uint64_t, uint64_t) { return true; };
  const absl::Status found = RocksStore::Examine(options_);
  EXPECT_TRUE(absl::IsUnavailable(found)) << found;
}

TEST_F(RocksExaminationTest, ADeviceThatFailsNowAndThenSaysNothingOfTheStore) {
  uint64_t reads = 0;
  files_->fails = [&](const std::string&, uint64_t, uint64_t) { return ++reads % 3 == 0; };
  const absl::Status found = RocksStore::Examine(options_);
  EXPECT_TRUE(found.ok() || absl::IsUnavailable(found)) << found;
}

TEST_F(RocksExaminationTest, APlaceThatADeviceHasLostIsDamage) {
  files_->fails = [&](const std::string& name, uint64_t from, uint64_t to) {
    return name == table_ && from <= 8300 && to > 8300;
  };
  const absl::Status found = RocksStore::Examine(options_);
  EXPECT_TRUE(absl::IsDataLoss(found)) << found;
  EXPECT_NE(found.ToString().find("at 8192"), std::string::npos) << found;
}

}  // namespace
}  // namespace lockstep::store
