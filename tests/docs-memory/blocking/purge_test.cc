// After a purge, no file of a store on a real disk has the text.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "docs-memory/blocking/blocking_store.h"
#include "framework/base/check.h"
#include "tests/docs-memory/json.h"

namespace lockstep::docs {
namespace {

// It sorts last, so it becomes the bound of an index's table in the manifest.
constexpr char kPurgedWord[] = "zzq8xk3vw9plm";

class PurgeTest : public testing::Test {
 protected:
  ~PurgeTest() override { std::filesystem::remove_all(directory_); }

  std::unique_ptr<BlockingStore> Open() {
    return BlockingStore::Open(directory_, options_).value();
  }

  static void Fill(BlockingStore& store) {
    BlockingCollection c = store.collection("c");
    CHECK_OK(c.CreateIndex(Json(R"({"t": "text"})")));
    CHECK_OK(c.CreateIndex(Json(R"({"t": 1})")));
    CHECK_OK(
        c.InsertMany({{{"_id", 1}, {"t", "kept"}}, {{"_id", 2}, {"t", kPurgedWord}}}).status());
  }

  std::string FilesWithTheWord() const {
    std::string names;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(directory_)) {
      if (!entry.is_regular_file()) continue;
      std::ifstream file(entry.path(), std::ios::binary);
      const std::string bytes(std::istreambuf_iterator<char>(file), {});
      if (bytes.find(kPurgedWord) != std::string::npos)
        names += entry.path().filename().string() + " ";
    }
    return names;
  }

  const std::string directory_ = testing::TempDir() + "docs-purge-" + std::to_string(getpid());
  BlockingOptions options_;
};

TEST_F(PurgeTest, ClearsTablesAndManifestWhileACursorGoesOn) {
  Fill(*Open());
  const auto store = Open();
  BlockingCollection c = store->collection("c");
  auto cursor = c.Find({}).value();
  ASSERT_TRUE(c.ReplaceOne({{"_id", 2}}, {{"t", "revised"}}).ok());
  ASSERT_NE(FilesWithTheWord().find("MANIFEST"), std::string::npos);
  ASSERT_EQ(c.Purge(Value(2)).status(), absl::OkStatus());
  EXPECT_EQ(FilesWithTheWord(), "");
  EXPECT_EQ(cursor.All().value().size(), 2u);
  EXPECT_EQ(c.Find({})->All().value().size(), 1u);
}

TEST_F(PurgeTest, ClearsRecycledSegmentsAndTheReceiptsOfGuests) {
  options_.store.log_segment_bytes = size_t{64} << 10;
  const auto host = Open();
  const auto writer = Open();
  const auto purger = Open();
  Fill(*host);
  for (int turn = 0; turn < 40; ++turn) {
    const Document update{{"$set", Document{{"pad", std::string(4000 + turn, 'x')}}}};
    ASSERT_TRUE(writer->collection("c").FindOneAndUpdate({{"_id", 2}}, update).ok());
  }
  ASSERT_TRUE(writer->collection("c").Get(Value(2)).value());
  ASSERT_EQ(purger->collection("c").Purge(Value(2)).status(), absl::OkStatus());
  EXPECT_EQ(FilesWithTheWord(), "");
  EXPECT_FALSE(writer->collection("c").Get(Value(2)).value());
}

TEST_F(PurgeTest, ACloseFinishesAnAsynchronousPurge) {
  const auto store = Open();
  Fill(*store);
  Operation purge = PurgeOp("c", Value(2));
  purge.options.durability = Durability::kAsync;
  ASSERT_TRUE(store->Write(purge).ok());
  ASSERT_TRUE(store->Close().ok());
  EXPECT_EQ(FilesWithTheWord(), "");
}

TEST_F(PurgeTest, AnEncryptedStoreGoesOn) {
  options_.passphrase = "open sesame";
  {
    const auto store = Open();
    Fill(*store);
    ASSERT_EQ(store->collection("c").Purge(Value(2)).status(), absl::OkStatus());
    ASSERT_TRUE(store->collection("c").InsertOne({{"_id", 3}}).ok());
  }
  EXPECT_EQ(Open()->collection("c").Find({})->All().value().size(), 2u);
}

}  // namespace
}  // namespace lockstep::docs
