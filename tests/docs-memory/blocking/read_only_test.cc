// A store on a read-only file system: a bind mount in a mount namespace of the test's own.
#include <gmock/gmock.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/blocking/offline_read.h"
#include "docs-memory/blocking/store_directory.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/command_runner.h"
#include "framework/base/check.h"
#include "tests/docs-memory/json.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

class ReadOnlyTest : public testing::Test {
 protected:
  void SetUp() override {
    std::filesystem::create_directories(root_ + "/writable");
    std::filesystem::create_directories(mount_);
    if (unshare(CLONE_NEWNS) != 0 ||
        mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0 ||
        mount((root_ + "/writable").c_str(), mount_.c_str(), nullptr, MS_BIND, nullptr) != 0 ||
        mount(nullptr, mount_.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr) != 0)
      GTEST_SKIP() << "this process may not mount";
  }
  void TearDown() override {
    umount2(mount_.c_str(), MNT_DETACH);
    std::filesystem::remove_all(root_);
  }

  static std::unique_ptr<BlockingStore> Open(const std::string& path,
                                             const BlockingOptions& options = {}) {
    auto store = BlockingStore::Open(path, options);
    CHECK_OK(store.status());
    return *std::move(store);
  }
  static void Insert(BlockingStore& store, int id) {
    CHECK_OK(store.collection("c").InsertOne({{"_id", id}, {"text", "green tea"}}).status());
  }
  static uint64_t Count(BlockingStore& store) {
    return store.collection("c").Count({{"text", "green tea"}}).value_or(0);
  }
  static void ExpectRefusesWrites(BlockingStore& store) {
    const absl::Status refusal = store.collection("c").InsertOne({{"_id", 99}}).status();
    EXPECT_TRUE(Is(refusal, ErrorCode::kReadOnly)) << refusal;
    EXPECT_THAT(std::string(refusal.message()), HasSubstr("read-only file system"));
    EXPECT_TRUE(Is(store.SyncOnce({}).status(), ErrorCode::kReadOnly));
    EXPECT_TRUE(Is(store.StartSync({}), ErrorCode::kReadOnly));
  }

  const std::string root_ = testing::TempDir() + "docs-read-only-" + std::to_string(getpid());
  const std::string mount_ = root_ + "/mount";
  const std::string writable_ = root_ + "/writable/store";
  const std::string read_only_ = mount_ + "/store";
};

TEST_F(ReadOnlyTest, ManyHandlesReadAndNoneWrites) {
  Insert(*Open(writable_), 1);
  const auto first = Open(read_only_);
  const auto second = Open(read_only_);
  EXPECT_EQ(Count(*first), 1U);
  EXPECT_EQ(Count(*second), 1U);
  ExpectRefusesWrites(*first);
  EXPECT_TRUE(first->Close().ok());
}

TEST_F(ReadOnlyTest, ThreadsReadWhatOnlyTheLogOfACopyHolds) {
  const auto writer = Open(writable_);
  for (int id = 0; id < 20; ++id) Insert(*writer, id);
  for (const char* part : {"/rows", "/docs"}) {
    std::filesystem::create_directories(root_ + "/writable/copy" + part);
    std::filesystem::copy(writable_ + part, root_ + "/writable/copy" + part,
                          std::filesystem::copy_options::recursive);
  }
  uint64_t replayed = 0;
  ASSERT_TRUE(ReadOffline(mount_ + "/copy", {},
                          [&](Fiber&, const OfflineStore& store, const OfflineFacts&) {
                            replayed = store.entries_replayed();
                            return absl::OkStatus();
                          })
                  .ok());
  EXPECT_GT(replayed, 0U);
  const auto copy = Open(mount_ + "/copy");
  const auto read = [&] { EXPECT_EQ(Count(*copy), 20U); };
  const std::jthread readers[] = {std::jthread(read), std::jthread(read), std::jthread(read)};
}

TEST_F(ReadOnlyTest, ReadsThroughAWriterOnAnotherMountAndAfterItHasGone) {
  auto writer = Open(writable_);
  const auto reader = Open(read_only_);
  Insert(*writer, 1);
  EXPECT_EQ(Count(*reader), 1U);
  ExpectRefusesWrites(*reader);
  writer.reset();
  EXPECT_EQ(Count(*reader), 1U);
  EXPECT_TRUE(LockForTool(writable_).ok()) << "the reader keeps a later writer out";
}

TEST_F(ReadOnlyTest, AnEncryptedStoreNeedsItsPassphrase) {
  BlockingOptions options;
  options.passphrase = "right";
  Insert(*Open(writable_, options), 1);
  EXPECT_EQ(Count(*Open(read_only_, options)), 1U);
  options.passphrase = "wrong";
  EXPECT_TRUE(Is(BlockingStore::Open(read_only_, options).status(), ErrorCode::kBadPassphrase));
}

TEST_F(ReadOnlyTest, ClosesOnAFullDiskWithoutSavingTheRecallIndex) {
  ASSERT_EQ(umount2(mount_.c_str(), MNT_DETACH), 0);
  ASSERT_EQ(mount("tmpfs", mount_.c_str(), "tmpfs", 0, "size=64m"), 0);
  BlockingOptions options;
  options.store.maintenance_interval = Seconds(3600);  // so the index is still due at the end
  const auto store = Open(mount_ + "/store", options);
  CommandRunner(*store, CommandOptions())
      .Run(Document{{"remember", "c"}, {"text", "chess"}}.view());
  CHECK_OK(store->collection("c")
               .InsertMany(std::vector<Document>(300, {{"text", "green tea"}}))
               .status());
  const auto flush = [](Fiber& fiber, Store& hosted) {
    CHECK_OK(hosted.RenewLog(fiber));
    return WriteResult();
  };
  CHECK_OK(store->OnStore(flush).status());
  for (std::ofstream filler(mount_ + "/filler"); filler;) filler << std::string(4096, 'x');
  EXPECT_EQ(store->Close(), absl::OkStatus());
}

TEST_F(ReadOnlyTest, RecallsImportedMemoriesWithoutBuildingIndexes) {
  Insert(*Open(writable_), 1);
  const auto store = Open(read_only_);
  CommandRunner commands(*store, {});
  const auto run = [&](const char* json) { return ToJson(commands.Run(Json(json).view())); };
  const std::string recalled = run(R"({"recall": "c", "query": "tea", "touch": true})");
  EXPECT_THAT(recalled, HasSubstr("green tea"));
  EXPECT_THAT(recalled, HasSubstr("uses were not counted"));
  EXPECT_THAT(run(R"({"searchMemories": "c", "query": "tea"})"), HasSubstr("E_READ_ONLY"));
  EXPECT_THAT(run(R"({"remember": "c", "text": "coffee"})"), HasSubstr("E_READ_ONLY"));
}

TEST_F(ReadOnlyTest, ADirectoryWithoutAStoreIsNotFound) {
  EXPECT_TRUE(absl::IsNotFound(BlockingStore::Open(mount_).status()));
}

}  // namespace
}  // namespace lockstep::docs
