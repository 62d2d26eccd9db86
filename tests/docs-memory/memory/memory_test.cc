// The commands of agent memory on a real store.
#include <gmock/gmock.h>

#include <thread>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/wording.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

class MemoryTest : public CommandTest {
 protected:
  MemoryTest() : CommandTest({.durability = Durability::kAsync}) {}

  Document Try(const char* name, const Document& fields, const Document& more = {}) {
    DocumentBuilder command;
    command.Add(name, "c");
    command.AddAll(fields);
    command.AddAll(more);
    return commands_->Run(command.Build().view());
  }
  Document Do(const char* name, const Document& fields, const Document& more = {}) {
    Document reply = Try(name, fields, more);
    EXPECT_EQ(At(reply, "ok"), "1") << ToJson(reply);
    return reply;
  }
  std::string Code(const char* name, const Document& fields, const Document& more = {}) {
    return std::string(memory::StringField(Try(name, fields, more), "code"));
  }
  Document Put(const std::string& id, const std::string& text, const Document& more = {}) {
    return Do("remember", {{"id", id}, {"text", text}}, more);
  }
  // The ids of the results, joined.
  std::string Ids(const Document& fields, const char* name = "recall") {
    const Document reply = Do(name, fields);
    std::string ids;
    for (const Document& result : Fields(reply.view()).Documents("results"))
      ids += memory::StringField(result, "id");
    return ids;
  }
  std::string FieldOf(const char* id, const std::string& path) {
    return At(Do("searchMemories", {{"ids", id}}), "results.0." + path);
  }
  Value InDays(int64_t days) { return Value::Date(store_->now_ms() + days * memory::kDayMs); }
};

TEST(Wording, FindsWhatTheManualSays) {
  const char* const cases[][3] = {
      {"The cat is black.", "cat  is BLACK", "repeats"},
      {"Ann likes tea", "Ann doesn\u2019t like tea", "contradicts"},
      {"Ann has a dog", "Ann no longer has a dog", "contradicts"},
      {"The limit is 5", "The limit is 8", "contradicts"},
      {"Ann lives in Bern", "Ann now lives in New York", "contradicts"},
      {"Ann's birthday is in May", "Ann's birthday is tomorrow", "contradicts"},
      {"Ann is married to Bob", "Ann is married to Eve", "contradicts"},
      {"My favourite tea is sencha", "My favourite tea is assam", "contradicts"},
      {"Ann owes Bob", "Bob owes Ann", "similar"},
      {"Ann writes C++", "Ann writes C#", "similar"},
      {"It is -5 outside", "It is 5 outside", "similar"},
      {"Ann lives in Bern", "Bob lives in Oslo", ""},
      {"Ann likes tea", "Ann likes chess", ""},
      {"Ann is vegetarian", "Ann loves steak", ""},
      {"\U0001F44D", "\U0001F44E", ""},
  };
  for (const auto& [a, b, type] : cases) {
    EXPECT_EQ(memory::CompareWording(a, b).value_or(memory::Relation()).type, type) << a;
    EXPECT_EQ(memory::CompareWording(b, a).value_or(memory::Relation()).type, type) << b;
  }
}

TEST_F(MemoryTest, EachSignalCanDecide) {
  const Value old = InDays(-20);
  Put("w", "green tea", {{"at", old}});
  Put("v", "a hot drink", {{"at", old}, {"vector", Value::Array({1, 0})}});
  Put("i", "tea at noon", {{"at", old}, {"importance", 0.6}});
  Put("r", "tea for two");
  Put("t", "tea with milk", {{"at", old}, {"trust", 1}});
  for (const std::string signal : {"words", "vector", "importance", "recency", "trust"}) {
    EXPECT_EQ(Ids({{"query", "green tea"},
                   {"vector", Value::Array({1, 0})},
                   {"weights", Document{{signal, 100}}},
                   {"limit", 1}}),
              signal.substr(0, 1));
  }
}

TEST_F(MemoryTest, ScoresByTheFormulaAndSaysWhy) {
  EXPECT_EQ(Ids({{"query", "tea"}}), "");
  Put("a", "Ann drinks green tea", {{"at", Value::Date(0)}, {"importance", 0.6}, {"trust", 0.3}});
  Put("b", "What does it do?");
  const Document reply = Do(
      "recall", {{"query", "What does \"Ann -drink?"}, {"now", Value::Date(14 * memory::kDayMs)}});
  EXPECT_EQ(At(reply, "results.0.score"), "0.8088");  // (1 + 0.2 * 0.6 + 0.1 / 3 + 0.2 * 0.3) / 1.5
  EXPECT_EQ(At(reply, "results.0.why"),
            "\"matches 'ann', 'drink'; importance 0.60; trust 0.30; 14 days old; working tier\"");
  EXPECT_EQ(At(reply, "results.1"), "none");
  EXPECT_EQ(Ids({{"query", "tea"}, {"minScore", 0.9}}), "");
}

TEST_F(MemoryTest, KeepsTheBudgetInCodePoints) {
  Put("a", "äöü", {{"importance", 1}});
  Put("b", "a text that is too long", {{"importance", 0.8}});
  Put("c", "ok");
  EXPECT_EQ(Ids({{"maxChars", 5}}), "ac");
  const Document cut = Do("recall", {{"maxChars", 2}});
  EXPECT_EQ(At(cut, "results.0.text"), "\"äö\"");
  EXPECT_EQ(At(cut, "results.0.truncated"), "true");
  EXPECT_EQ(At(cut, "omitted"), "2");
}

TEST_F(MemoryTest, LooksPastManyRepeatsInPlainDocuments) {
  ASSERT_TRUE(
      c().InsertMany(std::vector<Document>(300, {{"text", "tea"}, {"importance", "high"}})).ok());
  ASSERT_TRUE(c().InsertOne({{"text", Value::Array({"tea"})}}).ok());
  EXPECT_THAT(At(Do("recall", {{"query", "tea"}}), "results.0.why"), HasSubstr("300 times"));
  Put("z", "tea with much milk", {{"vector", Value::Array({1})}});
  EXPECT_EQ(At(Do("recall", {{"query", "tea"}}), "results.1.id"), "\"z\"");
  const Document both =
      Do("recall", {{"query", "tea"}, {"vector", Value::Array({1})}, {"limit", 1}});
  EXPECT_THAT(At(both, "results.0.why"), HasSubstr("matches 'tea'; cosine 1.00"));
}

TEST_F(MemoryTest, PromotesAndFadesWithoutRewritingTheMemory) {
  const std::string rev = At(Put("a", "tea", {{"at", InDays(-31)}}), "rev");
  EXPECT_EQ(Ids({{"tiers", "archive"}, {"touch", true}}), "a");
  EXPECT_EQ(Ids({{"tiers", "working"}, {"touch", true}}), "a");
  EXPECT_EQ(Ids({{"tiers", "working"}, {"touch", true}}), "a");
  EXPECT_EQ(Ids({{"tiers", "long-term"}, {"now", InDays(364)}}), "a");
  EXPECT_EQ(Ids({{"tiers", "long-term"}, {"now", InDays(366)}}), "");
  EXPECT_EQ(FieldOf("a", "rev"), rev);
  Do("revise", {{"id", "a"}, {"tier", "long-term"}});
  EXPECT_EQ(Ids({{"tiers", "long-term"}, {"now", Value::Date(INT64_MAX)}}), "a");
}

TEST_F(MemoryTest, TheNewestOfAKeySupersedes) {
  Put("a", "home: Bern", {{"key", "city"}});
  EXPECT_EQ(At(Put("b", "moved to Oslo", {{"key", "city"}}), "related.0.type"), "\"contradicts\"");
  Put("c", "home is Rome", {{"key", "city"}});
  Put("d", "Lima", {{"key", "city"}, {"user", "bob"}});
  EXPECT_EQ(Ids({{"query", "home"}}), "ca");
  EXPECT_THAT(At(Do("recall", {{"query", "Rome"}}), "results.0.why"),
              testing::EndsWith("tier; supersedes a, b\""));
  Do("forget", {{"id", "c"}});
  EXPECT_EQ(FieldOf("a", "supersededBy"), "\"b\"");
  EXPECT_EQ(FieldOf("b", "supersededBy"), "none");
}

TEST_F(MemoryTest, LinksFollowRevisions) {
  Put("a", "Ann likes tea");
  Put("b", "Ann never likes tea", {{"detect", false}});
  EXPECT_EQ(At(Do("tidyMemories", {}), "linked"), "1");
  Do("link", {{"from", "b"}, {"to", "a"}, {"type", "contradicts"}, {"remove", true}});
  EXPECT_EQ(At(Do("tidyMemories", {}), "linked"), "0");
  EXPECT_EQ(At(Do("memorySummary", {}), "contradicted"), "0");
  EXPECT_EQ(At(Do("revise", {{"id", "b"}, {"text", "ann likes tea."}}), "related.0.type"),
            "\"repeats\"");
  EXPECT_EQ(Ids({}).size(), 1U);
  EXPECT_EQ(Ids({}, "searchMemories").size(), 2U);
  ASSERT_TRUE(c().ReplaceOne({{"_id", "b"}}, {{"text", "chess"}}).ok());
  EXPECT_EQ(Ids({}).size(), 2U);
  EXPECT_EQ(At(Do("tidyMemories", {}), "unlinked"), "1");
  Do("link", {{"from", "a"}, {"to", "b"}, {"type", "supersedes"}});
  EXPECT_EQ(Ids({{"tiers", "archive"}}), "b");
}

TEST_F(MemoryTest, NoCommandLeavesItsScope) {
  const Document bob{{"user", "bob"}};
  Put("a", "tea", {{"user", "ann"}, {"agent", "x"}});
  EXPECT_EQ(At(Put("b", "tea", bob), "related.0"), "none");
  Do("link", {{"from", "b"}, {"to", "a"}});
  EXPECT_EQ(At(Do("recall", bob), "results.0.links.0"), "none");
  EXPECT_EQ(Ids({{"user", "bob"}, {"filter", Document{{"user", "ann"}}}}), "");
  EXPECT_EQ(Ids({{"user", "ann"}, {"agent", "y"}}), "");
  EXPECT_EQ(Code("revise", {{"id", "a"}, {"text", "x"}}, bob), "NOT_FOUND");
  EXPECT_EQ(Code("link", {{"from", "b"}, {"to", "a"}}, bob), "NOT_FOUND");
  EXPECT_EQ(Code("memoryHistory", {{"id", "a"}}, bob), "NOT_FOUND");
  EXPECT_EQ(At(Do("forget", {{"id", "a"}}, bob), "n"), "0");
  EXPECT_EQ(At(Do("forget", {{"id", "a"}, {"purge", true}}, bob), "n"), "0");
  EXPECT_EQ(At(Do("forget", {{"id", Document{{"$ne", ""}}}}, bob), "n"), "0");
  EXPECT_EQ(At(Do("memorySummary", bob), "count"), "1");
  EXPECT_EQ(Ids({{"user", "ann"}}), "a");
}

TEST_F(MemoryTest, HistoryLastsUntilAPurge) {
  const Document first = Put("a", "tea", {{"vector", Value::Array({1})}});
  EXPECT_THAT(At(Do("revise", {{"id", "a"}, {"text", "coffee"}}), "warning"), HasSubstr("vector"));
  EXPECT_EQ(
      Code("revise", {{"id", "a"}, {"trust", 1}, {"expectRev", memory::StringField(first, "rev")}}),
      "E_REV_MISMATCH");
  Do("forget", {{"id", "a"}});
  EXPECT_EQ(At(Do("memoryHistory", {{"id", "a"}}), "versions.2.text"), "\"tea\"");
  EXPECT_EQ(At(Do("forget", {{"id", "a"}, {"purge", true}}), "n"), "1");
  EXPECT_EQ(Code("memoryHistory", {{"id", "a"}}), "NOT_FOUND");
}

TEST_F(MemoryTest, LinksExpireWithTheirMemory) {
  Put("a", "tea", {{"expiresAt", InDays(1)}});
  Put("b", "tea");
  Do("revise", {{"id", "a"}, {"expiresAt", InDays(3)}});
  for (const int64_t days : {2, 4}) {
    const memory::MemoryView later{store_->state(), "c", {}, InDays(days).ref().int64()};
    store_->Read([&](Fiber& fiber) {
      EXPECT_EQ(later.Find(fiber, {}, "tea", {})->size(), days == 2 ? 2U : 1U);
      EXPECT_EQ(later.FindMeta(fiber, {})->size(), days == 2 ? 1U : 0U);
    });
  }
}

TEST_F(MemoryTest, ConcurrentRevisionsKeepEachOthersFields) {
  Put("a", "tea");
  const auto revise = [&](const char* field) {
    for (int i = 0; i < 10; ++i)
      Do("revise", {{"id", "a"}, {field, std::to_string(i)}, {"durability", "sync"}});
  };
  std::thread other(revise, "source");
  revise("key");
  other.join();
  EXPECT_EQ(FieldOf("a", "source") + FieldOf("a", "key"), "\"9\"\"9\"");
}

TEST_F(MemoryTest, ImportedVectorsSetTheLength) {
  ASSERT_TRUE(
      c().InsertOne({{"_id", "a"}, {"text", "tea"}, {"vector", Value::Array({1, 2})}}).ok());
  EXPECT_EQ(Code("remember", {{"text", "x"}, {"vector", Value::Array({1})}}), "E_QUERY");
  EXPECT_EQ(Ids({{"vector", Value::Array({2, 1})}}), "a");
}

TEST_F(MemoryTest, RefusesBadInputAndStoresNothing) {
  Put("a", "tea", {{"vector", Value::Array({1, 2})}});
  const Document longer{{"vector", Value::Array({1, 2, 3})}};
  EXPECT_THAT(At(Try("remember", {{"text", "x"}}, longer), "message"),
              HasSubstr("has 3 numbers, but the vectors of this collection have 2"));
  EXPECT_EQ(Code("recall", longer), "E_QUERY");
  for (const char* bad :
       {R"({"importance": 5})", R"({"trust": NaN})", R"({"user": ""})", R"({"tags": [""]})",
        R"({"expiresAt": {"$date": "1970-01-01T00:00:00Z"}})"}) {
    EXPECT_EQ(Code("remember", {{"text", "x"}}, Json(bad)), "E_COMMAND") << bad;
  }
  for (const char* bad : {R"({"limit": 0})", R"({"tiers": "hot"})", R"({"weights": {"words": -1}})",
                          R"({"weights": {"importance": 0, "recency": 0, "trust": 0}})"}) {
    EXPECT_EQ(Code("recall", Json(bad)), "E_COMMAND") << bad;
  }
  EXPECT_EQ(Code("remember", {{"text", " "}}), "E_COMMAND");
  EXPECT_EQ(Code("remember", {{"text", std::string(65'537, 'x')}}), "E_COMMAND");
  EXPECT_EQ(Ids({}), "a");
}

}  // namespace

}  // namespace lockstep::docs
