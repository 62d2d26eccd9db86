// aggregate, transaction, and find with $expr, prefixes and highlights.
#include <string>
#include <vector>

#include "docs-memory/bson/json.h"
#include "docs-memory/query/computed_value.h"
#include "framework/base/check.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {
namespace {

class QueryCommand : public CommandTest {
 protected:
  void InsertNumbers(int count) {
    std::vector<Document> documents;
    while (count-- > 0) documents.push_back({{"_id", count}, {"n", count}, {"half", count / 2}});
    CHECK_OK(c().InsertMany(documents).status());
  }

  // The ids of the texts are their positions.
  void InsertTexts(const std::vector<std::string>& texts, const WordForm& form = {}) {
    CHECK_OK(c().CreateIndex({{"t", "text"}}, {.words = form}));
    int id = 0;
    for (const std::string& text : texts)
      CHECK_OK(c().InsertOne({{"_id", id++}, {"t", text}}).status());
  }

  std::vector<Document> Search(const std::string& search, const FindOptions& options) {
    return c().Find({{"$text", Document{{"$search", search}}}}, options).value().All().value();
  }

  // The best first. Also checks that a scan finds as many.
  std::string SearchIds(const std::string& search) {
    std::string ids;
    for (const Document& found : Search(search, {})) ids += ToText(*found.Find("_id"));
    EXPECT_EQ(Search(search, {.hint = "$natural"}).size(), ids.size()) << search;
    return ids;
  }

  // Hits are in brackets, and each passage ends with '|'.
  std::string Highlighted(const std::string& search) {
    const Document found = Search(search, {.projection = {{"_id", 1}}, .highlight = true}).at(0);
    std::string text;
    for (const Element& passage : ListElements(*found.Find("_highlights"))) {
      for (const Element& piece : ListElements(*FindField(passage.value, "texts"))) {
        const std::string value(FindField(piece.value, "value")->string());
        text += FindField(piece.value, "type")->string() == "hit" ? "[" + value + "]" : value;
      }
      text += '|';
    }
    return text;
  }
};

TEST_F(QueryCommand, AggregateUsesIndexesForMatchSortAndLookup) {
  InsertNumbers(1000);
  const std::string start = R"({"aggregate": "c", "workStepsMax": 500, "pipeline": )";
  const std::string commands[] = {
      start + R"([{"$match": {"n": {"$gt": 997}, "$expr": {"$mod": ["$n", 2]}}}]})",
      start + R"([{"$sort": {"n": -1}}, {"$limit": 1}]})", start + R"([{"$match": {"_id": 999}},
          {"$lookup": {"from": "c", "localField": "_id", "foreignField": "n", "as": "j"}},
          {"$replaceWith": {"$first": "$j"}}]})"};
  for (const std::string& command : commands) EXPECT_EQ(Refused(command), "E_QUERY_LIMIT");
  CHECK_OK(c().CreateIndex({{"n", 1}}));
  for (const std::string& command : commands)
    EXPECT_EQ(At(Done(command), "cursor.firstBatch.0.n"), "999");
}

TEST_F(QueryCommand, AggregateReadsOneSnapshotAcrossBatches) {
  InsertNumbers(10);
  const Document first = Done(R"({"aggregate": "c", "cursor": {"batchSize": 1}, "pipeline": [
      {"$lookup": {"from": "c", "localField": "half", "foreignField": "_id", "as": "j"}}]})");
  CHECK_OK(c().DeleteMany({}).status());
  EXPECT_EQ(At(Done(R"({"getMore": )" + At(first, "cursor.id") + "}"), "cursor.nextBatch.8.j.0.n"),
            "4");
}

TEST_F(QueryCommand, AFailingExpressionFailsTheCommandAndDeletesNothing) {
  InsertNumbers(3);
  EXPECT_EQ(Refused(R"({"delete": "c", "deletes": [{"limit": 0,
      "q": {"$nor": [{"$expr": {"$divide": [1, "$n"]}}]}}]})"),
            "E_TYPE $divide");
  EXPECT_EQ(At(Done(R"({"count": "c", "query": {"$expr": {"$year": "$$NOW"}}})"), "n"), "3");
}

TEST_F(QueryCommand, TransactionCommitsOnlyIfItsReadsAreCurrent) {
  InsertNumbers(3);
  const auto transaction = [&] {
    return R"({"transaction": 1, "commands": [
        {"update": "c", "updates": [{"q": {"_id": 1}, "u": {"$inc": {"n": 1}}}]},
        {"delete": "c", "deletes": [{"q": {"_id": 2}, "limit": 1}]},
        {"insert": "log", "documents": [{"_id": "a"}]}],
      "reads": [{"collection": "log", "id": "a", "rev": null},
                {"collection": "c", "id": 0, "rev": )" +
           At(Done(R"({"get": "c", "id": 0})"), "rev") + "}]}";
  };
  const std::string stale = transaction();
  CHECK_OK(c().ReplaceOne({{"_id", 0}}, {}).status());
  EXPECT_EQ(Refused(stale), "E_REV_MISMATCH _id");
  const Document reply = Done(transaction());
  for (const char* count : {"nInserted", "nModified", "nDeleted"}) EXPECT_EQ(At(reply, count), "1");
  EXPECT_EQ(Refused(transaction()), "E_REV_MISMATCH _id");
  EXPECT_EQ(At(Done(R"({"get": "c", "id": 1})"), "document.n"), "2");
}

TEST_F(QueryCommand, TransactionWritesNothingIfAnyPartIsRefused) {
  InsertNumbers(1);
  const std::string start =
      R"({"transaction": 1, "commands": [{"insert": "new", "documents": [{}]})";
  EXPECT_EQ(Refused(start + R"(, {"insert": "c", "documents": [{"_id": 0}]}]})"),
            "E_DUPLICATE_ID _id");
  EXPECT_EQ(Refused(start + R"(, {"find": "c"}]})"), "E_COMMAND commands");
  EXPECT_EQ(Refused(start + R"(, {"insert": "c", "documents": [], "ordered": false}]})"),
            "E_COMMAND ordered");
  EXPECT_EQ(Refused(start + R"(], "reads": [{"collection": "c", "id": 0, "rev": 5}]})"),
            "E_COMMAND reads.rev");
  EXPECT_EQ(store_->state()->catalog->Find("new"), nullptr);
  EXPECT_EQ(At(Done(R"({"transaction": 1, "commands": []})"), "nInserted"), "0");
}

TEST_F(QueryCommand, AGuestRunsTransactionsAndPipelines) {
  const auto guest = BlockingStore::Open(directory_).value();
  const std::vector<Operation> once = {ExpectOp("c", Value(1), std::nullopt),
                                       InsertOp("c", {Document{{"_id", 1}}})};
  EXPECT_TRUE(guest->WriteBatch(once).ok());
  EXPECT_TRUE(absl::IsAborted(guest->WriteBatch(once).status()));
  const auto counted = guest->collection("c").Aggregate({Document{{"$count", "n"}}}).value().All();
  EXPECT_EQ(At(counted.value().at(0), "n"), "1");
}

TEST_F(QueryCommand, TextSearchTakesPrefixesAndExcludedPhrases) {
  InsertTexts({"green tea", "Team test", "tea, green", "steam"});
  EXPECT_EQ(SearchIds("TE*"), "102");
  EXPECT_EQ(SearchIds("te * **te**"), "");
  EXPECT_EQ(SearchIds("te* -gr*"), "1");
  EXPECT_EQ(SearchIds("tea -\"green tea\""), "2");
  EXPECT_EQ(SearchIds("te* \"green tea\""), "0");
}

TEST_F(QueryCommand, HighlightsShowTheOriginalTextAroundHits) {
  InsertTexts(
      {"<b>Running</b> in Zürich: tea, green  tea!", "x a b c d e f g h i j k l m n o p q r s x"},
      {true, true});
  EXPECT_EQ(SearchIds("running*"), "0");
  EXPECT_EQ(Highlighted("runs zur* \"green teas\""),
            "<b>[Running]</b> in [Zürich]: tea, [green  tea]!|");
  EXPECT_EQ(Highlighted("x"), "[x] a b c d e f g h|l m n o p q r s [x]|");
  EXPECT_EQ(Refused(R"({"find": "c", "highlight": true})"), "E_QUERY highlight");
}

}  // namespace
}  // namespace lockstep::docs
