// Several handles on one directory. tests/e2e/docs_share.py has real processes.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <future>

#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/blocking/offline_read.h"
#include "docs-memory/blocking/opening.h"
#include "docs-memory/blocking/store_directory.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/share/handshake.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "tests/docs-memory/json.h"

namespace lockstep::docs {
namespace {

class SharingTest : public testing::Test {
 protected:
  ~SharingTest() override { std::filesystem::remove_all(root_); }

  std::unique_ptr<BlockingStore> Open() const {
    auto store = BlockingStore::Open(directory_, options_);
    CHECK_OK(store.status());
    return *std::move(store);
  }
  static void Fill(BlockingStore& store, int count) {
    std::vector<Document> documents;
    documents.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i)
      documents.push_back({{"_id", i}, {"n", i % 7}, {"text", std::string(500, 'x')}});
    CHECK_OK(store.collection("c").InsertMany(std::move(documents)).status());
  }
  void Seal() {
    options_.passphrase = "correct horse";
    options_.passphrase_cost = {16, 1, 1};
  }
  std::string Socket() const { return "unix:" + directory_ + "/" + kSocketName; }

  const std::string root_ = testing::TempDir() + "sharing-" + std::to_string(getpid());
  std::string directory_ = root_ + "/store";
  BlockingOptions options_;
};

TEST_F(SharingTest, AGuestGetsTheSameResultsAndErrors) {
  const auto host = Open();
  const auto guest = Open();
  EXPECT_TRUE(host->is_host());
  EXPECT_FALSE(guest->is_host());
  Fill(*guest, 300);
  BlockingCollection ours = host->collection("c");
  BlockingCollection theirs = guest->collection("c");
  ASSERT_TRUE(theirs.CreateIndex({{"n", 1}}).ok());
  const Document filter = Json(R"({"n": {"$in": [1, 5]}})");
  const FindOptions descending{.sort = {{"n", -1}}};
  EXPECT_EQ(*theirs.Count(filter), 86u);
  EXPECT_EQ(*theirs.Find(filter, descending)->All(), *ours.Find(filter, descending)->All());
  EXPECT_EQ(*theirs.Explain(filter), *ours.Explain(filter));
  for (const Document& bad : {Document{{"_id", 1}}, Json(R"({"_id": [1]})")}) {
    EXPECT_FALSE(theirs.InsertOne(bad).ok());
    EXPECT_EQ(theirs.InsertOne(bad).status(), ours.InsertOne(bad).status());
  }
  EXPECT_EQ(CodeOf(theirs.InsertOne({{"text", "\xff"}}).status()), "E_BSON");
  EXPECT_EQ(CodeOf(guest->WriteBatch({}).status()), "E_BATCH");
}

TEST_F(SharingTest, AGuestsIteratorMovesLikeTheHosts) {
  const auto host = Open();
  const auto guest = Open();
  Fill(*host, 40);
  const auto walk = [](const BlockingStore& store) {
    std::vector<std::string> keys;
    const ReadStateRef state = store.state();
    store.Read([&](Fiber& fiber) {
      base::SequentialRandom random(1);
      const auto row = state->view->NewIterator(machine::Column::kHistory);
      for (int step = 0; step < 1000; ++step) {
        const uint64_t move = random.Below(row->Valid() ? 10 : 2);
        if (move == 0) row->Seek(fiber, OplogKey(random.Below(45)));
        if (move == 1) row->SeekBefore(fiber, OplogKey(random.Below(45)));
        if (move >= 2) move < 7 ? row->Next(fiber) : row->Previous(fiber);
        keys.emplace_back(row->Valid() ? row->key() : "end");
      }
    });
    return keys;
  };
  EXPECT_EQ(walk(*guest), walk(*host));
}

TEST_F(SharingTest, AGuestSearchesTheHostsVectorIndex) {
  const auto host = Open();
  const auto guest = Open();
  std::vector<Document> points(1500);
  for (int i = 0; Document & point : points) {
    point = {{"_id", i}, {"v", Value::Array({i % 40, i / 40})}};
    ++i;
  }
  ASSERT_TRUE(guest->collection("c").InsertMany(points).ok());
  ASSERT_TRUE(host->collection("c").CreateIndex({{"v", "vector:euclidean"}}).ok());
  const FindOptions near{
      .near = Json(R"({"v": [6.9, 2.1]})"), .metric = Metric::kEuclidean, .limit = 1};
  EXPECT_EQ(*guest->collection("c").Find({}, near)->All(), std::vector{points[87]});
  EXPECT_NE(ToJson(*guest->collection("c").Explain({}, near)).find("\"vector\""),
            std::string::npos);
}

TEST_F(SharingTest, WorkRunsAgainAfterATakeoverUnlessItHasWritten) {
  for (const bool writes : {false, true}) {
    auto host = Open();
    const auto guest = Open();
    int runs = 0;
    const absl::Status status = guest->Retrying([&] {
      ++runs;
      if (writes) Fill(*guest, 1);
      const ReadStateRef state = guest->state();
      host.reset();
      absl::Status read;
      guest->Read([&](Fiber& fiber) { read = VerifyStore(fiber, *state); });
      return read;
    });
    EXPECT_EQ(runs, writes ? 1 : 2);
    EXPECT_EQ(CodeOf(status), writes ? "E_HOST_CHANGED" : "");
  }
}

TEST_F(SharingTest, TheLargestDocumentPassesTheSocket) {
  const auto host = Open();
  const auto guest = Open();
  const Document large{{"_id", 1}, {"text", std::string(kDocumentBytesHardMax - 100, 'x')}};
  ASSERT_TRUE(guest->collection("c").InsertOne(large).ok());
  EXPECT_TRUE(*guest->collection("c").Find({})->All() == std::vector{large});
}

TEST_F(SharingTest, AGuestsOptionsApplyToItsOwnWrites) {
  const auto host = Open();
  options_.store.audit = true;
  options_.store.rules.bytes_max = 100;
  const auto guest = Open();
  const Document document{{"text", std::string(200, 'x')}};
  EXPECT_EQ(CodeOf(guest->collection("c").InsertOne(document).status()), "E_DOC_TOO_LARGE");
  EXPECT_TRUE(host->collection("c").InsertOne(document).ok());
  EXPECT_EQ(guest->state()->state.audit.count, 1u);
}

TEST_F(SharingTest, CursorsAndWatchesGoOnAfterATakeover) {
  auto host = Open();
  const auto guest = Open();
  Fill(*host, 200);
  std::vector<Document> rest = *host->collection("c").Find({}, {.skip = 1})->All();
  auto cursor = guest->collection("c").Find({});
  auto skipping = guest->collection("c").Find({}, {.skip = 1});
  BlockingWatch watch = guest->collection("c").WatchFromNow();
  ASSERT_TRUE(cursor->Next().ok() && skipping->Next().ok());
  ASSERT_TRUE(host->collection("c").DeleteOne({{"_id", 150}}).ok());
  ASSERT_TRUE(host->collection("c").UpdateMany({}, Json(R"({"$inc": {"n": 1}})")).ok());
  host.reset();
  EXPECT_EQ(*cursor->All(), rest);
  EXPECT_EQ(CodeOf(skipping->All().status()), "E_HOST_CHANGED");
  EXPECT_EQ(ToText(watch.Next(std::chrono::minutes(1))->value_or(ChangeEvent()).id), "150");
  EXPECT_TRUE(guest->is_host());
}

TEST_F(SharingTest, ManyCreateOneSealedStoreAtOnceBehindALongPath) {
  Seal();
  directory_ += std::string(200, 'd');
  std::vector<std::future<absl::Status>> writes(6);
  for (auto& write : writes)
    write = std::async(std::launch::async,
                       [&] { return Open()->collection("c").InsertOne({}).status(); });
  for (auto& write : writes) EXPECT_EQ(write.get(), absl::OkStatus());
  const auto host = Open();
  EXPECT_EQ(*Open()->collection("c").Count(), 6u);
  EXPECT_EQ(std::filesystem::status(directory_ + "/share").permissions(),
            std::filesystem::perms::owner_all);
}

TEST_F(SharingTest, AGuestOfASealedStoreMustProveTheKey) {
  Seal();
  const auto host = Open();
  EXPECT_EQ(CodeOf(BlockingStore::Rekey(directory_, options_)), "E_STORE_IN_USE");
  EXPECT_EQ(CodeOf(BlockingStore::Open(directory_).status()), "E_BAD_PASSPHRASE");
  options_.passphrase = "wrong";
  EXPECT_EQ(CodeOf(BlockingStore::Open(directory_, options_).status()), "E_BAD_PASSPHRASE");
  const auto join_without_key = [&](Fiber& fiber,
                                    runtime::Environment& environment) -> absl::Status {
    ASSIGN_OR_RETURN(auto stream, environment.network.Dial(fiber, Socket(), kNoDeadline));
    share::Channel channel(environment.scheduler, std::move(stream));
    ASSIGN_OR_RETURN(const auto greeting, share::ReadGreeting(fiber, channel, kNoDeadline));
    EXPECT_TRUE(absl::IsUnavailable(
        share::AnswerGreeting(fiber, channel, greeting, 1, nullptr, kNoDeadline)));
    return absl::OkStatus();
  };
  EXPECT_EQ(RunInDirectory(directory_, {}, join_without_key), absl::OkStatus());
}

TEST_F(SharingTest, AHostOfAnotherVersionIsNamed) {
  Open();
  const auto lock = LockForTool(directory_);
  auto opened =
      std::async(std::launch::async, [&] { return BlockingStore::Open(directory_).status(); });
  const auto greet = [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    ASSIGN_OR_RETURN(const auto listener, environment.network.Listen(Socket()));
    ASSIGN_OR_RETURN(auto stream, listener->Accept(fiber));
    share::Channel channel(environment.scheduler, std::move(stream));
    channel.Send(share::kProtocolVersion + 1, base::BigEndian64(4711));
    return channel.Receive(fiber).status();
  };
  EXPECT_TRUE(absl::IsUnavailable(RunInDirectory(directory_, {}, greet)));
  EXPECT_EQ(opened.get().message().find("E_VERSION: process 4711"), 0u);
}

TEST_F(SharingTest, AStoreOfANewerFormatIsRefused) {
  Open();
  const auto upgrade = [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    ASSIGN_OR_RETURN(
        const auto rows,
        store::RocksStore::Open(fiber, RowsOf(directory_ + "/rows", {}, environment, nullptr)));
    const auto group = rows->Group(kStoreGroup);
    auto transaction = group->Begin();
    transaction->Put(machine::Column::kSystem, "docs.format", "3");
    RETURN_IF_ERROR(group->Commit(fiber, std::move(transaction)));
    return rows->Flush(fiber);
  };
  ASSERT_EQ(RunInDirectory(directory_, {}, upgrade), absl::OkStatus());
  EXPECT_EQ(CodeOf(BlockingStore::Open(directory_).status()), "E_VERSION");
}

TEST_F(SharingTest, AGuestDoesNotTakeOverADirectoryThatWasMoved) {
  auto host = Open();
  const auto guest = Open();
  host.reset();
  std::filesystem::rename(directory_, root_ + "/moved");
  EXPECT_TRUE(absl::IsNotFound(guest->collection("c").Count().status()));
  EXPECT_TRUE(absl::IsNotFound(guest->Retrying([&] {
    EXPECT_TRUE(guest->state()->catalog->collections.empty());
    return absl::OkStatus();
  })));
}

TEST_F(SharingTest, AnOfflineReaderNeitherBlocksWritersNorNeedsItsFiles) {
  for (int file = 0; file < 3; ++file) ASSERT_TRUE(Open()->collection("c").InsertOne({}).ok());
  const auto read = [&](Fiber& fiber, const OfflineStore& store, const OfflineFacts&) {
    EXPECT_TRUE(Open()->collection("c").DeleteMany({}).ok());
    std::filesystem::remove_all(directory_ + "/rows");
    EXPECT_EQ(CountDocuments(fiber, store.state(), "c", {}, 0).value_or(0), 3u);
    return absl::OkStatus();
  };
  EXPECT_EQ(ReadOffline(directory_, {}, read), absl::OkStatus());
}

}  // namespace

}  // namespace lockstep::docs
