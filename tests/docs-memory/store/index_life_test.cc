// Indexes are created, built beside writes, fail, are rebuilt and are dropped.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
class IndexLife : public CheckedStore {
 protected:
  IndexDefinition First() { return c().Indexes().at(0); }
  void Rebuild() {
    Do(IndexOp(Kind::kRebuildIndex, "c", "i"));
    AwaitIndexes();
  }
  const IndexOptions unique_{.name = "i", .unique = true};
  const Operation build_ = IndexOp(Kind::kBuildIndex, "c", "i");
};

TEST_F(IndexLife, AFailedIndexHasNoRowsUntilItIsRebuilt) {
  Live([&] {
    Do(InsertOp("c", Numbered(4)));
    Do(InsertOp("d", Numbered(9)));
    Set(3, R"({"n": 0})");
    Index(R"({"n": 1})", unique_);
    EXPECT_EQ(First().state, IndexState::kFailed);
    EXPECT_EQ(First().build_cursor, KeyOf(Value(3)));
    const uint32_t failed_id = First().id;
    Index(R"({"n": 1})", unique_);
    EXPECT_NE(First().id, failed_id) << "creating it again builds it again";
    EXPECT_EQ(Do(build_).sequence, 0u);
    Set(3, R"({"n": ")" + std::string(3000, 'x') + "\"}");
    Rebuild();
    EXPECT_EQ(First().state, IndexState::kFailed);
    EXPECT_TRUE(Rows(Column::kIndex).empty());
    Delete(3);
    Set(0, R"({"n": [7, 8]})");
    Rebuild();
    EXPECT_TRUE(First().multikey);
    EXPECT_EQ(Ids("{}", {.hint = "i"}), "1 2 0");
    EXPECT_EQ(Do(*CreateIndexOp("c", Json(R"({"n": 1})"), unique_)).sequence, 0u);
    Index(R"({"m": 1})");
    Do(IndexOp(Kind::kDropIndex, "c", "i"));
    EXPECT_EQ(Rows(Column::kIndex).size(), 3u);
  });
}

TEST_F(IndexLife, APipelineUpdateWithANamedTimeZoneIsIndexed) {
  Live([&] {
    Do(InsertOp("c", {Json(R"({"_id": 1, "at": {"$date": "2024-07-01T10:00:00Z"}})")}));
    Index(R"({"n": 1})", unique_);
    const Document update = Json(R"({"$pipeline": [
        {"$set": {"n": {"$hour": {"date": "$at", "timezone": "Europe/Berlin"}}}}]})");
    Do(UpdateOp("c", {}, update, true));
    EXPECT_EQ(Ids(R"({"n": 12})", {.hint = "i"}), "1");
  });
}

TEST_F(IndexLife, WritesBeforeTheBuildAreIndexedOnce) {
  Live([&] {
    Do(InsertOp("c", Numbered(3)));
    Set(0, R"({"t": "red fox"})");
    DoTogether({*CreateIndexOp("c", Json(R"({"n": 1})"), unique_),
                *CreateIndexOp("c", Json(R"({"t": "text"})"), {}),
                SetOp(1, R"({"t": "red hen"})")});
    EXPECT_EQ(First().state, IndexState::kReady);
    EXPECT_EQ(Ids(R"({"$text": {"$search": "red"}})"), "0 1");
  });
}

TEST_F(IndexLife, ADuplicateInALaterChunkFailsTheIndex) {
  Live([&] {
    std::vector<Document> documents = Numbered(kBuildChunk);
    documents.push_back(Json(R"({"_id": 5000, "n": 0})"));
    const Sequence before = Do(InsertOp("c", documents)).sequence;
    Index(R"({"n": 1})", unique_);
    EXPECT_EQ(sequence(), before + 3) << "the creation and two chunks";
    EXPECT_EQ(First().state, IndexState::kFailed);
    EXPECT_TRUE(Rows(Column::kIndex).empty());
  });
}

TEST_F(IndexLife, MisfitsAreCountedOnBothSidesOfTheBuildCursor) {
  Live([&] {
    std::vector<Document> documents = Numbered(kBuildChunk);
    documents.push_back(Json(R"({"_id": 5000, "n": [1], "m": [1]})"));
    Do(InsertOp("c", documents));
    Do(Enable());
    const Operation create = *CreateIndexOp("c", Json(R"({"n": 1, "m": 1})"), {.name = "i"});
    DoTogether({create, build_, SetOp(5000, R"({"m": 1})"), SetOp(1, R"({"n": [1]})"),
                PullOp(999, {Remote(5, R"({"_id": 999, "n": [1], "m": [1]})")})});
    EXPECT_EQ(First().misfits, 1);
    EXPECT_EQ(Do(create).sequence, 0u);
    Delete(999);
    EXPECT_TRUE(First().multikey);
  });
}

TEST_F(IndexLife, ACollectionHasUpTo64) {
  Live([&] {
    EXPECT_TRUE(c().Indexes().empty());
    EXPECT_EQ(Code(IndexOp(Kind::kDropIndex, "c", "i")), "E_INDEX");
    Index(R"({"n": 1})");
    Index(R"({"m": 1})");
    Insert(R"({"_id": 1, "n": [1, 2], "m": [1, 2]})");
    for (const IndexDefinition& index : c().Indexes()) EXPECT_TRUE(index.multikey);
    for (size_t i = 2; i <= kIndexesMax; ++i)
      EXPECT_EQ(Code(*CreateIndexOp("c", Document{{absl::StrCat("f", i), 1}}, {})),
                i < kIndexesMax ? "OK" : "E_INDEX");
    AwaitIndexes();
  });
}

TEST_F(IndexLife, OnlyUniqueIndexesHaveViolations) {
  Live([&] {
    EXPECT_TRUE(c().Violations(fiber()).value().empty());
    Index(R"({"n": 1})", unique_);
    Index(R"({"m": 1})");
    Index(R"({"t": "text"})");
    Do(InsertOp("c", Numbered(3)));
    Set(1, R"({"t": ")" + std::string(3000, ' ') + "\"}");
    Delete(0);
    EXPECT_TRUE(c().Violations(fiber()).value().empty());
    MustEnable(fiber(), *store_);
    Do(PullOp(5, {Remote(5, R"({"_id": 5, "n": 1})")}));
    EXPECT_EQ(c().Violations(fiber()).value().size(), 2u);
    Set(5, R"({"m": 1})");
    EXPECT_THAT(LossWith(Column::kPrimary, DocumentKey(1, KeyOf(Value(5))), {},
                         [&](const ReadStateRef& at) {
                           return ReadViolations(fiber(), *at, "c", 9).status();
                         }),
                HasSubstr("without a document"));
  });
}

TEST_F(IndexLife, AFailedIndexNamesADuplicate) {
  Live([&] {
    Do(InsertOp("c", Numbered(4)));
    Set(2, R"({"n": 0})");
    Index(R"({"n": 1})", unique_);
    EXPECT_EQ(First().build_cursor, KeyOf(Value(2)));
  });
}

}  // namespace
}  // namespace lockstep::docs
