// Cursors: batches of bounded size, many threads, watches that wait, and ends.
#include <thread>

#include "docs-memory/bson/error.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {
namespace {

class CursorTest : public CommandTest {
 protected:
  CursorTest() : CommandTest({.cursors = {3, std::chrono::minutes(10)}}) {}
  void Insert(int count, size_t bytes = 1) {
    std::vector<Document> documents;
    documents.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i)
      documents.push_back(Document{{"_id", i}, {"text", std::string(bytes, 'x')}});
    ASSERT_TRUE(c().InsertMany(std::move(documents)).ok());
  }
  Document More(const Document& reply, const std::string& fields = "") {
    return Done("{\"getMore\": " + At(reply, "cursor.id") + ", \"collection\": \"c\"" + fields +
                "}");
  }
  static size_t Size(const Document& reply, const char* batch) {
    return CountElements(*FindField(*reply.Find("cursor"), batch));
  }
};

TEST_F(CursorTest, BatchesHaveAsManyDocumentsAsAskedFor) {
  Insert(5);
  const Document first = Done(R"({"find": "c", "batchSize": 2, "sort": {"_id": 1}})");
  EXPECT_EQ(Size(first, "firstBatch"), 2u);
  ASSERT_TRUE(c().DeleteMany({}).ok());
  const Document second = More(first, R"(, "batchSize": 2)");
  EXPECT_EQ(At(second, "cursor.nextBatch.1._id"), "3") << "as it was when it was opened";
  const Document third = More(second, R"(, "batchSize": 1)");
  EXPECT_EQ(At(third, "cursor.nextBatch.0._id"), "4");
  EXPECT_EQ(At(third, "cursor.id"), "0") << "it ends with the last document";
  EXPECT_EQ(Refused("{\"getMore\": " + At(first, "cursor.id") + "}"), "E_CURSOR getMore");
}

TEST_F(CursorTest, RepliesStayBelowSixteenMegabytes) {
  Insert(5, 6 << 20);
  Document reply = Done(R"({"find": "c", "sort": {"_id": 1}})");
  EXPECT_EQ(Size(reply, "firstBatch"), 2u);
  EXPECT_LT(reply.bytes().size(), (size_t{16} << 20) + 1000);
  reply = More(reply);
  EXPECT_EQ(At(reply, "cursor.nextBatch.0._id"), "2");
  reply = More(reply);
  EXPECT_EQ(Size(reply, "nextBatch"), 1u);
  EXPECT_EQ(At(reply, "cursor.id"), "0");
}

TEST_F(CursorTest, ThereAreOnlySoManyAndTheyCanBeEnded) {
  Insert(5);
  const std::string open = R"({"find": "c", "batchSize": 1})";
  const std::string first = At(Done(open), "cursor.id");
  Done(open);
  Done(open);
  EXPECT_EQ(Refused(open), "E_CURSOR");
  Done(R"({"find": "c"})");  // needs none
  EXPECT_EQ(Size(Done(R"({"find": "c", "batchSize": 1, "singleBatch": true})"), "firstBatch"), 1u);
  Done("{\"killCursors\": \"c\", \"cursors\": [" + first + "]}");
  Done(open);
}

TEST_F(CursorTest, KillCursorsTellsWhichWereThere) {
  Insert(5);
  const std::string cursor = At(Done(R"({"find": "c", "batchSize": 1})"), "cursor.id");
  const std::string command = "{\"killCursors\": \"c\", \"cursors\": [" + cursor + ", 99]}";
  const Document killed = Done(command);
  EXPECT_EQ(At(killed, "cursorsKilled"), "[ " + cursor + " ]");
  EXPECT_EQ(At(killed, "cursorsNotFound"), "[ 99 ]");
  EXPECT_EQ(At(Done(command), "cursorsKilled"), "[  ]");
  EXPECT_EQ(At(Done(R"({"status": 1})"), "cursors"), "0");
}

TEST(CursorTableTest, EndsWhatNobodyUses) {
  CursorTable cursors({10, std::chrono::milliseconds(20)});
  const auto batch = cursors.Open("c", SourceOf(std::vector<Document>(3)), {1, 1000});
  ASSERT_TRUE(batch.ok() && batch->cursor != 0);
  EXPECT_EQ(cursors.count(), 1u);
  const auto begin = std::chrono::steady_clock::now();
  while (cursors.count() > 0) cursors.EndIdle();
  EXPECT_GE(std::chrono::steady_clock::now() - begin, std::chrono::milliseconds(15));
  EXPECT_EQ(CodeOf(cursors.Next(batch->cursor, {1, 1000}).status()), "E_CURSOR");
}

// Documents, and then a failure.
class FailingSource final : public DocumentSource {
 public:
  absl::StatusOr<std::optional<Document>> Next(std::chrono::milliseconds) override {
    if (left_-- > 0) return std::optional<Document>(Document());
    return absl::DataLossError("a damaged block");
  }

 private:
  int left_ = 2;
};

TEST(CursorTableTest, WhatWasReadBeforeAFailureIsNotLost) {
  CursorTable cursors({10, std::chrono::minutes(1)});
  const auto batch = cursors.Open("c", std::make_unique<FailingSource>(), {10, 1000});
  ASSERT_TRUE(batch.ok()) << batch.status();
  EXPECT_EQ(CountElements({Type::kArray, batch->documents}), 2u);
  EXPECT_TRUE(absl::IsDataLoss(cursors.Next(batch->cursor, {10, 1000}).status()));
  EXPECT_EQ(cursors.count(), 0u);
}

TEST_F(CursorTest, AWatchWaitsAndGoesOnWhereItWas) {
  Insert(1);
  const Document watch = Done(R"({"watch": "c"})");
  EXPECT_EQ(At(watch, "cursor.firstBatch"), "[  ]");
  EXPECT_EQ(At(More(watch, R"(, "maxTimeMS": 1)"), "cursor.nextBatch"), "[  ]");
  std::thread writer([&] {
    EXPECT_TRUE(store_->collection("other").InsertOne(Json("{}")).ok());
    EXPECT_TRUE(store_->collection("c").InsertMany({Json(R"({"_id": 7})"), Json("{}")}).ok());
  });
  const Document changed = More(watch, R"(, "maxTimeMS": 30000, "batchSize": 1)");
  writer.join();
  EXPECT_EQ(At(changed, "cursor.nextBatch.0.op"), "\"put\"");
  EXPECT_EQ(At(changed, "cursor.nextBatch.0.id"), "7");
  // Another watch goes on behind what the first one has told.
  const Document later = Done(R"({"watch": "c", "after": )" + At(changed, "cursor.after") + "}");
  EXPECT_EQ(Size(More(later), "nextBatch"), 1u);
  EXPECT_EQ(Refused(R"({"watch": "c", "filter": {"$what": 1}})").substr(0, 7), "E_QUERY");
}

TEST_F(CursorTest, ACursorIsForOneThreadAtATime) {
  const std::string id = At(Done(R"({"watch": "c"})"), "cursor.id");
  const std::string more = "{\"getMore\": " + id + ", \"maxTimeMS\": 20000}";
  std::thread waiting([&] {
    Document reply = Run(more);
    while (At(reply, "code") == "\"E_CURSOR\"") reply = Run(more);  // the other one was first
    EXPECT_EQ(At(reply, "cursor.nextBatch.0.id"), "1");
  });
  std::string second;
  while (second != "\"E_CURSOR\"") {  // the other thread has it now
    const Document reply = Run("{\"getMore\": " + id + ", \"maxTimeMS\": 0}");
    second = At(reply, "code");
  }
  ASSERT_TRUE(c().InsertOne({{"_id", 1}}).ok());
  waiting.join();
}

TEST_F(CursorTest, EndingTheWaitsOfAStoreEndsAWatchsWait) {
  const std::string id = At(Done(R"({"watch": "c"})"), "cursor.id");
  std::thread ending([&] { store_->EndWaits(); });
  EXPECT_EQ(At(Done("{\"getMore\": " + id + ", \"maxTimeMS\": 600000}"), "cursor.nextBatch"),
            "[  ]");
  ending.join();
}

TEST_F(CursorTest, ManyThreadsRunCommandsAtOnce) {
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&, t] {
      const std::string mine = "{\"t\": " + std::to_string(t) + "}";
      for (int i = 0; i < 25; ++i) {
        Done(R"({"insert": "c", "durability": "async", "documents": [)" + mine + "]}");
        EXPECT_EQ(At(Done(R"({"count": "c", "query": )" + mine + "}"), "n"), std::to_string(i + 1));
        const Document found = Run(R"({"find": "c", "batchSize": 1, "filter": )" + mine + "}");
        if (At(found, "ok") == "1" && At(found, "cursor.id") != "0") {
          Done("{\"killCursors\": \"c\", \"cursors\": [" + At(found, "cursor.id") + "]}");
        }
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(*c().Count(), 100u);
}

TEST_F(CursorTest, ASingleBatchReportsTheFailureThatCutsItShort) {
  Done(R"({"insert": "d", "documents": [{"_id": 1, "n": 1}, {"_id": 2, "n": 0}]})");
  const std::string find =
      R"({"find": "d", "filter": {"$expr": {"$divide": [1, "$n"]}}, "singleBatch": true})";
  EXPECT_EQ(Refused(find), "E_TYPE $divide");
}

}  // namespace
}  // namespace lockstep::docs
