// The store on real files that fail as those of real systems do.
#include "framework/store/plain_files.h"

#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/base/mutant_on.h"
#include "framework/base/status_macros.h"
#include "framework/store/metadata_files.h"
#include "framework/store/mutants.h"
#include "framework/store/rocks_store.h"
#include "framework/store/unchanged_files.h"
#include "tests/faults/failing_files.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

using machine::Column;
using machine::OrderedStore;

std::unique_ptr<OrderedStore> OpenStore(Fiber& fiber, const RocksStoreOptions& options) {
  auto store = RocksStore::Open(fiber, options);
  CHECK_OK(store.status());
  return *std::move(store);
}

void PutOne(Fiber& fiber, OrderedStore& store, size_t bytes) {
  Change(fiber, *store.Group(GroupId(1)), [&](machine::StoreTransaction& t) {
    t.Put(Column::kPrimary, "k", std::string(bytes, 'v'));
  });
}

// All that the scrubber does in so many passes.
absl::Status Scrub(Fiber& fiber, OrderedStore& store, int passes) {
  for (int pass = 0; pass < passes; ++pass) {
    std::string name;
    do {
      RETURN_IF_ERROR(store.VerifyNextFile(fiber, &name).status());
    } while (!name.empty());
  }
  return store.health();
}

// After a rename on btrfs, RocksDB syncs the file and not its directory (env/io_posix.cc).
class FilesLikeBtrfs final : public rocksdb::FileSystemWrapper {
 public:
  FilesLikeBtrfs() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FilesLikeBtrfs"; }
  rocksdb::IOStatus NewDirectory(const std::string&, const rocksdb::IOOptions&,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 rocksdb::IODebugContext*) override {
    *directory = std::make_unique<Directory>();
    return rocksdb::IOStatus::OK();
  }

 private:
  struct Directory final : rocksdb::FSDirectory {
    rocksdb::IOStatus Fsync(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
      return rocksdb::IOStatus::OK();
    }
    rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                          rocksdb::IODebugContext* debug,
                                          const rocksdb::DirFsyncOptions& why) override {
      if (why.reason != rocksdb::DirFsyncOptions::kFileRenamed) return Fsync(options, debug);
      return rocksdb::FileSystem::Default()->FileExists(why.renamed_new_name, options, debug);
    }
  };
};

class PlainFilesTest : public ::testing::Test {
 protected:
  PlainFilesTest() {
    options_.env = rocksdb::Env::Default();
    options_.path = FreshDirectory();
  }

  RocksStoreOptions options_;
  faults::FailingFiles faults_{::testing::TempDir()};
};

TEST_F(PlainFilesTest, NoOptionsFileReachesTheDisk) {
  RunInFiber([&](Fiber& fiber) {
    for (const RocksProfile profile : {RocksProfile::kProduction, RocksProfile::kLight}) {
      options_.profile = profile;
      const auto store = OpenStore(fiber, options_);
      for (const auto& file : std::filesystem::directory_iterator(options_.path))
        EXPECT_FALSE(file.path().filename().string().starts_with("OPTIONS")) << file.path();
    }
  });
}

TEST_F(PlainFilesTest, OnBtrfsTheSyncOfARenameDoesNotNeedTheFile) {
  const auto btrfs = rocksdb::NewCompositeEnv(std::make_shared<FilesLikeBtrfs>());
  const auto plain = WithPlainErrors(*btrfs);
  std::unique_ptr<rocksdb::FSDirectory> directory;
  ASSERT_TRUE(plain->GetFileSystem()->NewDirectory(options_.path, {}, &directory, nullptr).ok());
  const rocksdb::DirFsyncOptions renamed(options_.path + "/OPTIONS-000007");
  EXPECT_TRUE(directory->FsyncWithDirOptions({}, nullptr, renamed).ok());
}

TEST_F(PlainFilesTest, WithoutDirectReadsNothingIsDamaged) {
  RunInFiber([&](Fiber& fiber) {
    const auto store = OpenStore(fiber, options_);
    PutOne(fiber, *store, 5000);
    ASSERT_TRUE(store->Flush(fiber).ok());
    for (const char* rule : {"direct * EINVAL", "direct * EOPNOTSUPP"}) {
      faults_.Set(rule);
      EXPECT_TRUE(Scrub(fiber, *store, 10).ok());
    }
    mutant::Plant(mutant::kM270DirectReadsDemanded);
    EXPECT_TRUE(absl::IsDataLoss(Scrub(fiber, *store, 10))) << "or nothing is proved here";
    mutant::Plant(mutant::Id::kNone);
  });
}

TEST_F(PlainFilesTest, WhatThisProcessMayNotReadIsNotDamaged) {
  RunInFiber([&](Fiber& fiber) {
    const auto store = OpenStore(fiber, options_);
    PutOne(fiber, *store, 5000);
    ASSERT_TRUE(store->Flush(fiber).ok());
    for (const char* error : {"EMFILE", "EACCES", "ESTALE", "EPERM"}) {
      faults_.Set(absl::StrCat("open ", options_.path, "/*.sst ", error));
      EXPECT_TRUE(Scrub(fiber, *store, 10).ok()) << error;
    }
    // A device that is gone takes everything with it.
    faults_.Set(absl::StrCat("read ", options_.path, "/* EIO"));
    EXPECT_TRUE(Scrub(fiber, *store, 10).ok());
    // A sector that is lost does not.
    faults_.Set(absl::StrCat("read ", options_.path, "/*.sst EIO"));
    EXPECT_TRUE(absl::IsDataLoss(Scrub(fiber, *store, 10)));
  });
}

TEST_F(PlainFilesTest, ALostTableIsDamageAlsoIfTheManifestIsLostWithIt) {
  for (const char* other : {"MANIFEST-*", "CURRENT"}) {
    options_.path = FreshDirectory();
    RunInFiber([&](Fiber& fiber) {
      const auto store = OpenStore(fiber, options_);
      PutOne(fiber, *store, 5000);
      ASSERT_TRUE(store->Flush(fiber).ok());
      faults_.Set(absl::StrCat("read ", options_.path, "/*.sst EIO\nread ", options_.path, "/",
                               other, " EIO"));
      EXPECT_TRUE(absl::IsDataLoss(Scrub(fiber, *store, 10))) << other;
    });
  }
}

// RocksDB says that a file is not there if this process may not look: a CURRENT that is gone from
// among tables would be damage.
TEST_F(PlainFilesTest, WhatThisProcessMayNotLookAtIsNotGone) {
  if (geteuid() != 0) GTEST_SKIP() << "needs to become somebody else";
  std::string directory = ::testing::TempDir() + "lockstep-owner-XXXXXX";
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  options_.path = directory + "/state";
  RunInFiber([&](Fiber& fiber) {
    {
      const auto store = OpenStore(fiber, options_);
      PutOne(fiber, *store, 5000);
      ASSERT_TRUE(store->Flush(fiber).ok());
    }
    ASSERT_EQ(chmod(directory.c_str(), 0755), 0);
    ASSERT_EQ(chmod(options_.path.c_str(), 0744), 0);  // names can be read, and nothing else
    ASSERT_EQ(seteuid(65534), 0);
    const absl::Status refused = RocksStore::Open(fiber, options_).status();
    ASSERT_EQ(seteuid(0), 0);
    EXPECT_TRUE(absl::IsUnavailable(refused)) << refused;
    EXPECT_TRUE(RocksStore::Open(fiber, options_).ok());
  });
  std::filesystem::remove_all(directory);
}

TEST_F(PlainFilesTest, AQuotaIsAFullDisk) {
  RunInFiber([&](Fiber& fiber) {
    for (const char* error : {"ENOSPC", "EDQUOT", "EFBIG"}) {
      for (const char* call : {"open", "write", "sync"}) {
        faults_.Set("");
        options_.path = FreshDirectory();
        const auto store = OpenStore(fiber, options_);
        PutOne(fiber, *store, 5000);
        faults_.Set(absl::StrCat(call, " ", options_.path, "/*.sst ", error));
        EXPECT_FALSE(store->Flush(fiber).ok());
        EXPECT_TRUE(absl::IsResourceExhausted(store->health())) << store->health();
      }
    }
  });
}

uint64_t SizeOfManifest(const std::string& path) {
  std::string name;
  std::getline(std::ifstream(path + "/CURRENT"), name);
  return std::filesystem::file_size(absl::StrCat(path, "/", name));
}

// What the system dropped of it would be damage when it is read again.
TEST_F(PlainFilesTest, AManifestThatCouldNotBeSyncedEndsWhereItIsDurable) {
  // Any other store compacts its first file, which would add to the manifest at some moment.
  options_.embedded = true;
  options_.path = FreshDirectory();
  RunInFiber([&](Fiber& fiber) {
    const auto store = OpenStore(fiber, options_);
    PutOne(fiber, *store, 5000);
    ASSERT_TRUE(store->Flush(fiber).ok());
    const uint64_t durable = SizeOfManifest(options_.path);
    PutOne(fiber, *store, 5000);
    faults_.Set(absl::StrCat("sync ", options_.path, "/MANIFEST-* ENOSPC"));
    EXPECT_FALSE(store->Flush(fiber).ok());
    EXPECT_EQ(SizeOfManifest(options_.path), durable);
    faults_.Set("");
  });
  RunInFiber([&](Fiber& fiber) { EXPECT_TRUE(RocksStore::Open(fiber, options_).ok()); });
}

TEST_F(PlainFilesTest, WritingOutAheadOfTimeIsAHint) {
  RunInFiber([&](Fiber& fiber) {
    const auto store = OpenStore(fiber, options_);
    faults_.Set("range_sync * EPERM\nallocate * EOPNOTSUPP");
    std::string large;
    for (uint64_t i = 0; large.size() < (size_t{4} << 20); ++i) {
      absl::StrAppend(&large, base::Checksum64(large.substr(large.size() / 2, 64), i));
    }
    Change(fiber, *store->Group(GroupId(1)),
           [&](machine::StoreTransaction& t) { t.Put(Column::kPrimary, "k", large); });
    EXPECT_TRUE(store->Flush(fiber).ok()) << store->health();
  });
}

// Sealed with a checksum alone: who reads what does not matter here.
class TestCipher final : public runtime::Cipher {
 public:
  uint32_t current_key() const override { return 1; }
  std::unique_ptr<const runtime::StreamCipher> Stream(
      const runtime::SealedStreamId&) const override {
    return std::make_unique<Pieces>();
  }

 private:
  class Pieces final : public runtime::StreamCipher {
   public:
    void Seal(uint64_t piece, std::string_view associated, std::string_view plain,
              std::string* out) const override {
      absl::StrAppend(out, absl::string_view(plain.data(), plain.size()),
                      Tag(piece, associated, plain));
    }
    bool Open(uint64_t piece, std::string_view associated, std::string_view sealed,
              std::string* out) const override {
      const std::string_view plain = sealed.substr(0, sealed.size() - runtime::kSealBytes);
      if (Tag(piece, associated, plain) != sealed.substr(plain.size())) return false;
      out->append(plain);
      return true;
    }

   private:
    static std::string Tag(uint64_t piece, std::string_view associated, std::string_view plain) {
      const uint64_t sum = base::Checksum64(plain, base::Checksum64(associated, piece));
      return absl::StrCat(absl::Hex(sum, absl::kZeroPad16));
    }
  };
};

TEST_F(PlainFilesTest, SealedTablesAreReadPastTheCacheToo) {
  RunInFiber([&](Fiber& fiber) {
    const TestCipher cipher;
    options_.seal = {.cipher = &cipher, .high = 1, .low = 2};
    const auto store = OpenStore(fiber, options_);
    PutOne(fiber, *store, 50'000);
    ASSERT_TRUE(store->Flush(fiber).ok());
    EXPECT_TRUE(Scrub(fiber, *store, 10).ok()) << store->health();
  });
}

TEST_F(PlainFilesTest, ASealedStoreOpensWithACorruptIdentityAndLogFile) {
  RunInFiber([&](Fiber& fiber) {
    const TestCipher cipher;
    options_.seal = {.cipher = &cipher, .high = 1, .low = 2};
    ASSERT_TRUE(RocksStore::Open(fiber, options_).ok());
    const std::string garbage(100, 'x');
    ASSERT_TRUE(
        rocksdb::WriteStringToFile(rocksdb::Env::Default(), garbage, options_.path + "/IDENTITY")
            .ok());
    ASSERT_TRUE(
        rocksdb::WriteStringToFile(rocksdb::Env::Default(), garbage, options_.path + "/000099.log")
            .ok());
    EXPECT_EQ(RocksStore::Examine(options_), absl::OkStatus());
    EXPECT_EQ(RocksStore::Open(fiber, options_).status(), absl::OkStatus());
  });
}

TEST_F(PlainFilesTest, AManifestStaysUntilCurrentNamesANewerOne) {
  const auto env = WithGuardedMetadata(*rocksdb::Env::Default(), rocksdb::FileSystem::Default());
  ASSERT_TRUE(env->CreateDirIfMissing(options_.path).ok());
  const auto path = [&](const char* name) { return options_.path + "/" + name; };
  for (const char* name : {"MANIFEST-1", "MANIFEST-2", "MANIFEST-3", "next"})
    ASSERT_TRUE(rocksdb::WriteStringToFile(env.get(), "x", path(name)).ok());
  ASSERT_TRUE(env->DeleteFile(path("MANIFEST-1")).ok());
  EXPECT_TRUE(env->FileExists(path("MANIFEST-1")).ok());
  ASSERT_TRUE(env->GetFileSystem()->RenameFile(path("next"), path("CURRENT"), {}, nullptr).ok());
  ASSERT_TRUE(env->DeleteFile(path("MANIFEST-2")).ok());
  EXPECT_TRUE(env->FileExists(path("MANIFEST-1")).IsNotFound());
  EXPECT_TRUE(env->FileExists(path("MANIFEST-2")).IsNotFound());
}

TEST_F(PlainFilesTest, AReadOnlyDatabaseCannotRemoveATable) {
  const auto env = WithUnchangedFiles(*rocksdb::Env::Default());
  const std::string path = options_.path + ".sst";
  ASSERT_TRUE(rocksdb::WriteStringToFile(rocksdb::Env::Default(), "rows", path).ok());
  EXPECT_FALSE(env->DeleteFile(path).ok());
  EXPECT_FALSE(env->RenameFile(path, path + ".trash").ok());
  EXPECT_FALSE(env->Truncate(path, 0).ok());
  EXPECT_EQ(std::filesystem::file_size(path), 4u);
}

TEST_F(PlainFilesTest, DirectReadsNeedNoAlignment) {
  const std::unique_ptr<rocksdb::Env> env = WithPlainErrors(*rocksdb::Env::Default());
  const std::string path = options_.path + ".bytes";
  std::string bytes;
  while (bytes.size() < 10'000) absl::StrAppend(&bytes, bytes.size(), " ");
  ASSERT_TRUE(rocksdb::WriteStringToFile(env.get(), bytes, path, /*should_sync=*/true).ok());
  for (const char* rule : {"", "direct * EINVAL"}) {
    faults_.Set(rule);
    rocksdb::FileOptions direct;
    direct.use_direct_reads = true;
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    ASSERT_TRUE(env->GetFileSystem()->NewRandomAccessFile(path, direct, &file, nullptr).ok());
    std::string scratch(20'000, '\0');
    for (const uint64_t offset : {0, 1, 4095, 4096, 8191, 9999, 10'000, 20'000}) {
      for (const size_t size : {1, 5000, 20'000}) {
        rocksdb::Slice read;
        ASSERT_TRUE(file->Read(offset, size, {}, &read, scratch.data(), nullptr).ok());
        const std::string expected =
            offset < bytes.size() ? bytes.substr(static_cast<size_t>(offset), size) : "";
        EXPECT_EQ(read.ToString(), expected) << offset << " " << size;
      }
    }
  }
}

}  // namespace
}  // namespace lockstep::store
