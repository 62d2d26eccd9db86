// What finds and pipelines return, and how many rows they read for it.
#include "docs-memory/store/aggregation.h"
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
class Finding : public CheckedStore {
 protected:
  std::string Explained(const std::string& filter, const FindOptions& options = {}) {
    return ToJson(c().Explain(fiber(), Json(filter), options).value());
  }
  int ReadsOf(const std::function<void()>& call) {
    const int before = rows_.reads;
    call();
    return rows_.reads - before;
  }
  // How many documents of `from` each document of "d" is joined with.
  std::string Joined(const std::string& from, const std::string& field) {
    const Document lookup{
        {"$lookup",
         Document{{"from", from}, {"localField", "_id"}, {"foreignField", field}, {"as", "j"}}}};
    const auto results = Aggregate(store_->state(), "d", {lookup}, kStart).value();
    std::string counts;
    for (;;) {
      const auto next = results->Next(fiber());
      if (!next.ok()) return std::string(CodeOf(next.status()));
      if (!*next) return counts;
      counts += std::to_string(CountElements(*(*next)->Find("j")));
    }
  }
};

TEST_F(Finding, AMissingCollectionIsEmpty) {
  Live([&] {
    EXPECT_EQ(TextOf(fiber(), *store_, Value(1)), "nothing");
    EXPECT_TRUE(History(1).empty());
    EXPECT_THAT(Explained("{}"), HasSubstr("nothing"));
    EXPECT_THAT(c().Find(fiber(), {}, {.skip = -1}).status().ToString(), HasSubstr("skip"));
    EXPECT_THAT(c().Find(fiber(), {}, {.limit = -1}).status().ToString(), HasSubstr("limit"));
  });
}

TEST_F(Finding, RangesAndUnionsAreWalkedInBothDirections) {
  Live([&] {
    Do(InsertOp("c", Numbered(9)));
    Index(R"({"n": 1})");
    Set(8, R"({"m": 1})");
    Index(R"({"m": 1})");
    for (const std::string field : {"_id", "n"}) {
      const FindOptions down{.sort = Document{{field, -1}}};
      const std::string points = "{\"" + field + R"(": {"$in": [1, 3, 5, 77]}})";
      const std::string range = "{\"" + field + R"(": {"$gte": 2, "$lt": 5}})";
      EXPECT_EQ(Ids(points, {.sort = Document{{field, 1}}}), "1 3 5");
      EXPECT_EQ(Ids(points, down), "5 3 1");
      EXPECT_EQ(Ids(range, down), "4 3 2");
      EXPECT_THAT(Explained(range),
                  HasSubstr(R"("keys_examined" : 3, "docs_examined" : 3, "returned" : 3)"));
    }
    std::vector<std::string> branches{R"({"_id": 3})", R"({"_id": {"$lt": 2}})", R"({"m": 1})",
                                      R"({"n": {"$in": [1, 3, 4]}})"};
    do {
      const std::string filter = absl::StrCat(R"({"$or": [)", branches[0], ",", branches[1], ",",
                                              branches[2], ",", branches[3], "]}");
      EXPECT_EQ(Ids(filter, {.sort = Json(R"({"x": 1})"), .no_scan = true}), "0 1 3 4 8") << filter;
    } while (std::next_permutation(branches.begin(), branches.end()));
    EXPECT_THAT(Explained(R"({"$or": [{"n": 8}, {"m": 1}]})"),
                HasSubstr(R"("docs_examined" : 1,)"));
    EXPECT_EQ(Ids("{}", {.sort = Json(R"({"x": -1})"), .skip = 1, .limit = 2}), "7 6");
    EXPECT_THAT(Explained("{}", {.sort = Json(R"({"x": 1})")}), HasSubstr("in_memory"));
    EXPECT_THAT(Explained("{}", {.as_of = 2}), HasSubstr("history"));
  });
}

TEST_F(Finding, FewDocumentsCostFewReads) {
  Live([&] {
    Do(InsertOp("c", Numbered(100)));
    Index(R"({"n": 1})");
    const Document range = Json(R"({"n": {"$gte": 0}})");
    EXPECT_LE(ReadsOf([&] { CHECK_OK(c().FindOne(fiber(), range).status()); }), 2);
    EXPECT_EQ(ReadsOf([&] { Ids(R"({"_id": {"$in": [1, 2, 3, 4]}})", {.limit = 2}); }), 2);
    EXPECT_LE(ReadsOf([&] { CHECK_OK(Try(DeleteOp("c", range, false))); }), 3);
  });
}

TEST_F(Finding, AFilterKnowsTheTime) {
  Live([&] {
    Do(InsertOp("c", {Document{{"_id", 1}, {"at", Value::Date(kStart)}}}));
    EXPECT_EQ(Ids(R"({"$expr": {"$eq": ["$at", "$$NOW"]}})"), "1");
  });
}

TEST_F(Finding, DistinctValuesAreSortedAndArraysAreOpened) {
  Live([&] {
    Do(InsertOp("c", {Json(R"({"n": [3, 1]})"), Json(R"({"n": 2})"), Json(R"({"n": 3})"), Id(1)}));
    const std::vector<Value> values = c().Distinct(fiber(), "n").value();
    std::string text;
    for (const Value& value : values) text += ToText(value);
    EXPECT_EQ(text, "123");
  });
}

TEST_F(Finding, AllWordsWithAPrefixRankAsOne) {
  Live([&] {
    Index(R"({"t": "text"})");
    Insert(R"({"_id": 1, "t": "cart dog owl owl"})");
    Insert(R"({"_id": 2, "t": "car cat dog dog"})");
    const auto ranked = [&](const char* words) {
      const auto cursor =
          c().Find(fiber(), Document{{"$text", Document{{"$search", words}}}}).value();
      std::string text;
      while (const auto found = cursor->Next(fiber()).value())
        absl::StrAppend(&text, ToText(*found->document.Find("_id")), ":", found->score, " ");
      return text;
    };
    EXPECT_EQ(ranked("ca*"), ranked("dog"));
    EXPECT_EQ(ranked("ca* cat"), ranked("dog"));
    EXPECT_EQ(ranked("car"), ranked("cat"));
  });
}

TEST_F(Finding, HighlightsComeFromTheWholeDocument) {
  Live([&] {
    Index(R"({"t": "text"})");
    Insert(R"({"_id": 1, "t": "red fox", "_highlights": 5})");
    EXPECT_EQ(Ids("{}", {.highlight = true}), "E_QUERY");
    const Document filter = Json(R"({"_highlights": 5, "$text": {"$search": "fox"}})");
    const auto shown = [&](const FindOptions& options) {
      return c().FindOne(fiber(), filter, options).value().value().document;
    };
    const Document whole = shown({.highlight = true});
    const Value highlights(whole.Find("_highlights_").value());
    EXPECT_THAT(ToText(highlights), HasSubstr("fox"));
    EXPECT_EQ(ToJson(shown({.projection = Id(1), .highlight = true})),
              ToJson(Document{{"_id", 1}, {"_highlights", highlights}}));
  });
}

TEST_F(Finding, ALookupUsesAnIndexOrReadsTheCollectionOnce) {
  Live([&] {
    Do(InsertOp("c", Numbered(50)));
    Do(InsertOp("d", Numbered(3)));
    EXPECT_EQ(Joined("missing", "n"), "000");
    EXPECT_LT(ReadsOf([&] { EXPECT_EQ(Joined("c", "_id"), "111"); }), 20);
    // None of these can answer the lookup.
    Index(R"({"m": 1})");
    Index(R"({"n": "text"})");
    Index(R"({"n": "vector"})");
    Index(R"({"n": 1})", {.name = "partial", .only = Json(R"({"m": 1})")});
    Set(9, R"({"n": 8})");
    Index(R"({"n": 1})", {.name = "failed", .unique = true});
    Index(R"({"n": 1, "m": 1})");
    Do(Enable());
    Do(PullOp(77, {Remote(5, R"({"_id": 77, "n": [9], "m": [9]})")}));
    EXPECT_LT(ReadsOf([&] { EXPECT_EQ(Joined("c", "n"), "111"); }), 70);
    Delete(77);
    EXPECT_LT(ReadsOf([&] { EXPECT_EQ(Joined("c", "n"), "111"); }), 20);
    const auto none = Aggregate(store_->state(), "c", {Json(R"({"$match": {"x": 1}})")}, kStart,
                                {.work_steps = 100})
                          .value();
    EXPECT_EQ(CodeOf(none->Next(fiber()).status()), "E_QUERY_LIMIT");
  });
}

TEST_F(Finding, SeveralRangesOfAnIndexComeInItsOrder) {
  Live([&] {
    Do(InsertOp("c", Numbered(6)));
    Index(R"({"n": 1})", {.name = "n"});
    const std::string filter = R"({"n": {"$in": [5, 1, 3]}})";
    EXPECT_EQ(Ids(filter, {.hint = "n"}), "1 3 5");
    EXPECT_EQ(Ids(filter, {.sort = Json(R"({"n": -1})"), .hint = "n"}), "5 3 1");
  });
}

TEST_F(Finding, ASearchAddsNoFieldUnasked) {
  Live([&] {
    Index(R"({"t": "text"})");
    Insert(R"({"_id": 1, "t": "fox"})");
    const auto found = c().FindOne(fiber(), Json(R"({"$text": {"$search": "fox"}})")).value();
    EXPECT_EQ(CountElements(found.value().document.ref()), 2u);
  });
}

}  // namespace
}  // namespace lockstep::docs
