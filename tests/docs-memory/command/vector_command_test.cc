// Vector indexes in a real store: plans, threads, files and encryption.
#include <cstdint>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "docs-memory/bson/error.h"
#include "framework/base/check.h"
#include "framework/base/random.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {
namespace {

class VectorCommand : public CommandTest {
 protected:
  static constexpr int kDocuments = 1500;

  static Value VectorFor(int seed, size_t length = 6) {
    base::SequentialRandom random(static_cast<uint64_t>(seed));
    std::vector<float> vector(length);
    for (float& component : vector) component = static_cast<float>(random.Below(20'000)) - 10'000;
    return VectorOf(vector);
  }

  void Fill() {
    std::vector<Document> documents(kDocuments);
    for (int i = 0; i < kDocuments; ++i)
      documents[static_cast<size_t>(i)] = {{"_id", i}, {"kind", i % 4}, {"v", VectorFor(i)}};
    CHECK_OK(c().InsertMany(documents).status());
    AwaitIndex();
  }
  void AwaitIndex() { Done(R"({"createIndexes": "c", "indexes": [{"key": {"v": "vector"}}]})"); }

  void Close() {
    commands_.reset();
    store_.reset();
  }
  void Open(const BlockingOptions& options = {}) {
    store_ = BlockingStore::Open(directory_, options).value();
    commands_ = std::make_unique<CommandRunner>(*store_, CommandOptions());
  }

  static FindOptions Near(int seed) { return {.near = {{"v", VectorFor(seed)}}, .limit = 10}; }

  // Checks that the find returns what an exact one does, and returns the stage of its plan.
  std::string CheckedStage(FindOptions options, const std::string& filter = "{}") {
    const std::string stage = At(c().Explain(Json(filter), options).value(), "plan.stage");
    const auto found = c().Find(Json(filter), options).value().All().value();
    options.exact = true;
    EXPECT_TRUE(found == c().Find(Json(filter), options).value().All().value()) << filter;
    EXPECT_FALSE(found.empty());
    return stage.substr(1, stage.size() - 2);
  }

  std::filesystem::path GraphPath() const {
    return std::filesystem::directory_iterator(directory_ + "/vectors")->path();
  }
};

TEST_F(VectorCommand, UsesTheIndexOnlyWhereItHelps) {
  Fill();
  EXPECT_EQ(CheckedStage(Near(-1)), "vector");
  EXPECT_EQ(CheckedStage(Near(-1), R"({"kind": 1})"), "vector");
  EXPECT_EQ(CheckedStage(Near(-1), R"({"_id": {"$gt": 500}})"), "vector");
  EXPECT_EQ(CheckedStage(Near(-1), R"({"_id": {"$lt": 50}})"), "index");
  EXPECT_EQ(CheckedStage(Near(-1), R"({"_id": {"$mod": [500, 0]}})"), "scan");
  const std::string explain = R"({"explain": {"find": "c", "near": {"v": [1, 2, 3, 4, 5, 6]})";
  EXPECT_EQ(At(Done(explain + R"(, "limit": 1, "noScan": true}})"), "plan.scans.0.index"),
            "\"v_vector\"");
  for (const char* rest :
       {"}}", R"(, "limit": 1, "exact": true}})", R"(, "limit": 1, "metric": "dot"}})"})
    EXPECT_EQ(At(Done(explain + rest), "plan.stage"), "\"scan\"");
  EXPECT_EQ(Refused(R"({"find": "c", "near": {"v": [1, 2]}, "limit": 1})"), "E_QUERY v");
  EXPECT_EQ(c().Count({{"v", VectorFor(3)}}).value(), 1u);
}

TEST_F(VectorCommand, AGuestSearchesTheIndexOfItsHost) {
  Fill();
  commands_.reset();
  const auto host = std::move(store_);
  Open();
  CHECK_OK(c().InsertOne({{"v", VectorFor(-1)}}).status());
  EXPECT_EQ(CheckedStage(Near(-1)), "vector");
  Close();
}

TEST_F(VectorCommand, HasAnIndexForEachMetric) {
  Fill();
  for (const auto& [kind, metric] :
       {std::pair("vector:dot", Metric::kDot), {"vector:euclidean", Metric::kEuclidean}}) {
    CHECK_OK(c().CreateIndex({{"v", kind}}));
    FindOptions options = Near(-2);
    options.metric = metric;
    options.skip = 5;
    EXPECT_EQ(CheckedStage(options), "vector");
  }
  EXPECT_EQ(At(Done(R"({"listIndexes": "c"})"), "cursor.firstBatch.1.key.v"), "\"vector:dot\"");
  EXPECT_EQ(CodeOf(c().CreateIndex({{"w", "vector"}}, {.unique = true})), "E_INDEX");
  EXPECT_EQ(CodeOf(c().CreateIndex({{"w", "vector"}, {"kind", 1}})), "E_INDEX");
}

TEST_F(VectorCommand, ToleratesCopiesAndValuesThatAreNoVectors) {
  CHECK_OK(c().InsertMany(std::vector<Document>(200, {{"v", VectorFor(7)}})).status());
  Done(R"({"insert": "c", "documents": [{}, {"v": "x"}, {"v": [1]}, {"v": [0, 0, 0, 0, 0, 0]},
      {"v": [1e300, 0, 0, 0, 0, 0]}, {"v": [{"$numberDouble": "NaN"}, 0, 0, 0, 0, 0]}]})");
  Fill();
  for (int seed = 0; seed < 10; ++seed) EXPECT_EQ(CheckedStage(Near(seed)), "vector");
}

// Enough vectors change that the graph wears out and is replaced meanwhile.
TEST_F(VectorCommand, ThreadsFindTheirOwnWritesAtOnce) {
  Fill();
  const auto move_and_find = [&](int first) {
    for (int id = first; id < 900; id += 2) {
      CHECK_OK(c().ReplaceOne({{"_id", id}}, {{"v", VectorFor(id + kDocuments)}},
                              {.durability = Durability::kAsync})
                   .status());
      ASSERT_EQ(c().FindOne({}, Near(id + kDocuments)).value()->document.Find("_id")->int32(), id);
    }
  };
  std::thread other(move_and_find, 0);
  move_and_find(1);
  other.join();
  AwaitIndex();
  EXPECT_EQ(CheckedStage(Near(5)), "vector");
}

TEST_F(VectorCommand, SurvivesAStaleOrDamagedFileAndRemovesItWhenDropped) {
  Fill();
  for (const bool damages : {false, true}) {
    Close();
    if (damages) std::fstream(GraphPath()).seekp(5000) << "damage";
    Open();
    const int fresh = kDocuments + int{damages};
    CHECK_OK(c().DeleteMany({{"kind", 1}}).status());
    CHECK_OK(c().InsertOne({{"v", VectorFor(fresh)}}).status());
    CheckedStage(Near(fresh));  // while it loads
    AwaitIndex();
    for (const int seed : {1, 2, fresh}) EXPECT_EQ(CheckedStage(Near(seed)), "vector");
  }
  CHECK_OK(c().DropIndex("v_vector"));
  EXPECT_EQ(CheckedStage(Near(1)), "scan");
  Close();
  EXPECT_TRUE(std::filesystem::is_empty(directory_ + "/vectors"));
}

TEST_F(VectorCommand, SealsTheGraphOfAnEncryptedStoreAndLoadsItAgain) {
  const BlockingOptions sealed{.store = {}, .passphrase = "secret", .passphrase_cost = {16, 1, 1}};
  const auto file_bytes = [&] {
    return (std::ostringstream() << std::ifstream(GraphPath()).rdbuf()).str();
  };
  const std::string zeros(16, '\0');  // the levels of nodes, in a plain file
  Fill();
  Close();
  EXPECT_NE(file_bytes().find(zeros), std::string::npos);
  std::filesystem::remove_all(directory_);
  Open(sealed);
  Fill();
  Close();
  const std::string saved = file_bytes();
  EXPECT_EQ(saved.find(zeros), std::string::npos);
  Open(sealed);
  AwaitIndex();
  EXPECT_EQ(CheckedStage(Near(1)), "vector");
  Close();
  EXPECT_TRUE(file_bytes() == saved) << "the graph was built and sealed again";
  CHECK_OK(BlockingStore::Rekey(directory_, sealed));
  EXPECT_TRUE(std::filesystem::is_empty(directory_ + "/vectors"));
}

}  // namespace
}  // namespace lockstep::docs
