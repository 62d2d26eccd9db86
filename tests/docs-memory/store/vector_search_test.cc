// When a find asks a vector index, and what it makes of the proposals.
#include "docs-memory/store/vector_search.h"

#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
// Document i lies at distance i. The index proposes the lowest ids, and gives up beyond all of
// them.
class VectorSearch : public CheckedStore, public VectorSearcher {
 protected:
  static constexpr int kCount = 60;

  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber&,
                                                         const VectorQuery& query) override {
    absl::StrAppend(&asked_, query.count, "/", query.breadth, " ");
    if (query.count > kCount) return std::nullopt;
    VectorCandidates candidates{{}, changed_};
    for (int i = 0; i < static_cast<int>(query.count); ++i)
      candidates.nearest.push_back(KeyOf(Value(i)));
    return candidates;
  }
  void Fill() {
    Operation insert = InsertOp("c", {});
    for (int i = 0; i < kCount; ++i)
      insert.documents.push_back(Document{{"_id", i}, {"n", i}, {"v", Value::Array({i, 1})}});
    Do(insert);
    Index(R"({"v": "vector:euclidean"})");
  }
  // Count and breadth of each search, the stage of the plan, and the ids.
  std::string Near(const std::string& filter, FindOptions options,
                   Metric metric = Metric::kEuclidean) {
    if (options.near.empty()) options.near = Json(R"({"v": [0, 1]})");
    options.metric = metric;
    const auto indexed = std::make_shared<ReadState>(state());
    indexed->vectors = this;
    asked_.clear();
    const auto cursor = Cursor::Open(fiber(), indexed, "c", Json(filter), options, kStart);
    if (!cursor.ok()) return cursor.status().ToString();
    const Document explained = (*cursor)->Explain();
    EXPECT_THAT(ToJson(explained), HasSubstr("in_memory"));
    std::string text = asked_ + std::string(FindField(*explained.Find("plan"), "stage")->string());
    while (const auto found = (*cursor)->Next(fiber()).value())
      text += " " + ToText(*found->document.Find("_id"));
    return text;
  }

  std::string asked_;
  std::vector<std::string> changed_;
};

TEST_F(VectorSearch, TheIndexIsAskedOnlyIfItFitsTheFind) {
  Live([&] {
    Fill();
    EXPECT_EQ(Near("{}", {.skip = 1, .limit = 2, .no_scan = true}), "11/256 vector 1 2");
    EXPECT_EQ(Near("{}", {.limit = 1, .exact = true}), "scan 0");
    EXPECT_EQ(Near("{}", {.limit = 1, .hint = "$natural"}), "scan 0");
    EXPECT_EQ(Near("{}", {.limit = 1}, Metric::kCosine), "scan 0");
    EXPECT_EQ(Near("{}", {.near = Json(R"({"w": [0, 1]})"), .limit = 1}), "scan");
    EXPECT_EQ(Near(R"({"n": 5})", {}), "scan 5");
    EXPECT_EQ(Near(R"({"n": 5})", {.limit = 1'000'001}), "scan 5");
    EXPECT_EQ(Near(R"({"n": 5})", {.limit = 1'000'000}), "1000008/2000016 scan 5");
    EXPECT_THAT(Near("{}", {.no_scan = true}), HasSubstr("E_NO_INDEX"));
    EXPECT_THAT(Near("{}", {.near = Json(R"({"v": [1]})")}), HasSubstr("'v'"));
    EXPECT_EQ(
        Ids("{}", {.near = Json(R"({"v": [0, 1]})"), .metric = Metric::kEuclidean, .limit = 1}),
        "0");
  });
}

TEST_F(VectorSearch, ItWidensUntilEnoughMatchOrTheFiltersIndexIsFaster) {
  Live([&] {
    Fill();
    const FindOptions one{.limit = 1, .candidates = 20};
    EXPECT_EQ(Near(R"({"n": 8})", one), "9/20 vector 8");
    EXPECT_EQ(Near(R"({"n": 9})", one), "9/20 36/72 vector 9");
    EXPECT_EQ(Near(R"({"n": 50})", one), "9/20 36/72 144/288 scan 50");
    EXPECT_EQ(Near(R"({"_id": {"$lt": 19}})", one), "index 0");
    EXPECT_EQ(Near(R"({"_id": {"$lt": 20}})", one), "9/20 vector 0");
  });
}

TEST_F(VectorSearch, ChangedDocumentsAreComparedAsTheyAreNow) {
  Live([&] {
    Fill();
    Set(8, R"({"v": [99, 1]})");
    Set(50, R"({"v": [0, 1]})");
    changed_ = {KeyOf(Value(8)), KeyOf(Value(50))};
    EXPECT_EQ(Near(R"({"n": {"$in": [8, 9]}})", {.limit = 1}), "9/256 36/256 vector 9");
    EXPECT_EQ(Near(R"({"n": {"$gt": 0}})", {.limit = 1}), "9/256 vector 50");
  });
}

}  // namespace
}  // namespace lockstep::docs
