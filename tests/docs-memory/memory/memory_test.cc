// The commands of agent memory on a real store.
#include "tests/docs-memory/memory/memory_test.h"

#include <gmock/gmock.h>

#include <thread>

#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/index_cache.h"
#include "docs-memory/memory/index_saver.h"
#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/periods.h"
#include "docs-memory/memory/recall.h"
#include "docs-memory/memory/segment.h"
#include "docs-memory/memory/wording.h"
#include "docs-memory/store/derived_rows.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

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
      {"Ann lives in Bern", "Ann has moved to Rome", "contradicts"},
      {"Lunch is at 12:30", "Lunch is at 1", "contradicts"},
      {"Bob swims", "Bob quit swimming", "contradicts"},
      {"Closed ticket 7", "Closed ticket 8", ""},
      {"Build 7 is green", "Build 8 is green", ""},
      {"Ann was born in 1990", "Ann was born in Bern", ""},
      {"Ann lived in Bern", "Ann lives in Rome", ""},
      {"Does Bob swim?", "Bob does not swim", "similar"},
      {"The patch works for Linux", "The patch works for BSD", ""},
      {"Pass -r to sort", "Pass -R to sort", "similar"},
      {"It draws 5 mW", "It draws 5 MW", "similar"},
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

TEST_F(MemoryTest, OneThresholdSeparatesAnswersFromStrayWords) {
  Put("w", "I enjoy long hikes");
  Put("c", "My commute takes an hour");
  Put("y", "Saw a film", {{"at", InDays(-1)}});
  const auto answer = [&](const char* query) {
    return Ids({{"query", query}, {"threshold", 0.3}, {"timeZone", "UTC"}, {"limit", 1}});
  };
  EXPECT_EQ(answer("How long is the Danube?") + answer("Who directed the film Alien?"), "");
  EXPECT_EQ(answer("How long is my commute?") + answer("What happened yesterday?"), "cy");
  EXPECT_EQ(Ids({{"query", "How long is the Danube?"}, {"minScore", 0.8}}), "w");
  for (const char* query : {"When was the last time I saw a film?", "Which film one day ago?"})
    EXPECT_EQ(Ids({{"query", query}, {"threshold", 0.7}, {"timeZone", "UTC"}}), "y") << query;
}

TEST_F(MemoryTest, AWeekdayIsTheNearestOneInTheTenseOfTheQuestion) {
  const auto noon = [](int day) { return Value::Date(day * memory::kDayMs + memory::kDayMs / 2); };
  for (const int day : {6, 13, 14, 20, 21})  // day 6 is Wednesday, 7 January 1970
    Put(std::to_string(day), "Lunch at table " + std::to_string(day), {{"at", noon(day)}});
  const auto answer = [&](const char* query) {
    return Ids({{"query", query}, {"now", noon(16)}, {"timeZone", "UTC"}, {"limit", 1}});
  };
  EXPECT_EQ(answer("Where did I have lunch on Wednesday?"), "13");
  EXPECT_EQ(answer("On Wednesday, who came to lunch?"), "13");
  EXPECT_EQ(answer("Where will I have lunch on Wednesday?"), "20");
  EXPECT_EQ(answer("Where was lunch on Wednesday, 7 January?"), "6");
}

TEST_F(MemoryTest, TheStrongerEvidenceDecidesBetweenWordsAndVectors) {
  // Some models give all texts a large common component.
  for (const int bias : {0, 20}) {
    const std::string user = std::to_string(bias);
    const auto put = [&](int axis, const std::string& text, int nearness) {
      std::vector<Value> vector(32, 0);
      vector[0] = bias;
      vector[1] = nearness;
      vector[static_cast<size_t>(axis)] = 8;
      Do("remember", {{"text", text}, {"user", user}, {"vector", BuildArray(vector)}});
    };
    put(2, "Cannot swim", 6);
    put(3, "Nice printer", 0);
    for (int axis = 4; axis < 32; ++axis) put(axis, "Invoice x" + std::to_string(axis), 1);
    Do("remember", {{"text", "Kayak"}, {"user", user}});
    std::vector<Value> query{bias, 10};
    query.resize(32, 0);
    const auto result = [&](const char* words, const std::string& rank) {
      return At(Do("recall", {{"query", words}, {"user", user}, {"vector", BuildArray(query)}}),
                "results." + rank + ".text");
    };
    EXPECT_EQ(result("Plan a nice boat trip", "0"), "\"Cannot swim\"") << bias;
    EXPECT_EQ(result("invoice x17", "0"), "\"Invoice x17\"") << bias;
    EXPECT_EQ(result("Plan a short kayak trip down some wild river", "1"), "\"Kayak\"") << bias;
  }
}

TEST_F(MemoryTest, TimeOrdersRecurrencesThatHaveEqualVectors) {
  Put("g", "My gym is FitX", {{"vector", Value::Array({1, 0, 0})}});
  for (int64_t week = 1; week <= 5; ++week) {
    Put(std::to_string(week), "Went to the gym with Bob",
        {{"at", InDays(-7 * week)}, {"vector", Value::Array({1, 2, 0})}});
  }
  const auto answer = [&](const char* query) {
    return Ids({{"query", query}, {"vector", Value::Array({1, 0, 0})}});
  };
  EXPECT_EQ(answer("When was I last at the gym?"), "g12345");
  EXPECT_EQ(answer("When was I first at the gym?"), "g54321");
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

TEST_F(MemoryTest, APurgeRefusesAnIdThatAnotherUserHasTaken) {
  const Document ann{{"user", "ann"}};
  Put("a", "tea", ann);
  Do("forget", {{"id", "a"}}, ann);
  Put("a", "coffee", {{"user", "bob"}});
  EXPECT_EQ(Code("forget", {{"id", "a"}, {"purge", true}}, ann), "E_COMMAND");
  EXPECT_EQ(Ids({{"user", "bob"}}), "a");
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

TEST_F(MemoryTest, AVectorOfZerosCountsAsNone) {
  const Value zeros = Value::Array({0, 0});
  const Value east = Value::Array({1, 0});
  // Its length binds no later vector.
  EXPECT_THAT(At(Put("a", "tea", {{"vector", Value::Array({0, 0, 0})}}), "warning"),
              testing::HasSubstr("all zeros"));
  Put("b", "rain", {{"vector", east}});
  ASSERT_TRUE(c().InsertOne({{"_id", "c"}, {"text", "snow"}, {"vector", zeros}}).ok());
  EXPECT_EQ(Ids({{"vector", east}}), "b");
  EXPECT_EQ(Ids({{"query", "tea"}, {"vector", zeros}}), "a");
  Do("revise", {{"id", "b"}, {"vector", zeros}, {"vectorModel", "m"}});
  EXPECT_EQ(FieldOf("b", "vectorModel"), "none");
  EXPECT_EQ(Ids({{"query", "tea"}, {"vector", east}}), "a");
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

TEST_F(MemoryTest, AMatchOnAnOutdatedFactBringsTheCurrentOneFirst) {
  Put("a", "Bob drives a Fiat", {{"key", "car"}, {"importance", 1}, {"tags", "old"}});
  Put("b", "Traded it for a Saab", {{"key", "car"}, {"importance", 0}});
  const Document question{{"query", "What does Bob drive?"}};
  EXPECT_EQ(Ids(question), "ba");
  EXPECT_EQ(Ids({{"query", "Fiat"}, {"weights", Document{{"importance", 100}}}}), "ba");
  EXPECT_EQ(Ids({{"query", "Fiat"}, {"tiers", "working"}}), "b");
  EXPECT_EQ(Ids({{"query", "Fiat"}, {"tags", "old"}}), "a");
  Put("c", "Only a bicycle these days");
  Do("link", {{"from", "c"}, {"to", "b"}, {"type", "supersedes"}});
  EXPECT_EQ(Ids({{"query", "Fiat"}, {"limit", 1}}), "c");
  EXPECT_THAT(At(Do("recall", question), "results.0.why"), HasSubstr("newer than the match a"));
  Do("link", {{"from", "a"}, {"to", "c"}, {"type", "supersedes"}});
  EXPECT_EQ(Ids(question), "a");
}

TEST_F(MemoryTest, OfEqualDatesTheLaterWriteOfAKeyWins) {
  for (const char* id : {"a", "c", "b"}) Put(id, id, {{"key", "k"}, {"at", Value::Date(0)}});
  Do("revise", {{"id", "a"}, {"trust", 1}});
  EXPECT_EQ(FieldOf("a", "supersededBy") + FieldOf("b", "supersededBy"), "\"b\"none");
}

TEST_F(MemoryTest, AGuessedContradictionLiftsTheNewerFactAndKeepsTheOlder) {
  Put("a", "Bob lives in Rome", {{"at", Value::Date(0)}});
  const Document question{{"query", "Where does Bob live?"}};
  const std::string score = At(Do("recall", question), "results.0.score");
  Put("b", "Bob moved to Graz with his whole family");
  EXPECT_EQ(Ids(question), "ba");
  EXPECT_EQ(At(Do("recall", question), "results.1.score"), score);
  EXPECT_EQ(Ids({{"query", "Bob in Rome"}}), "ab");
  EXPECT_EQ(Ids({{"query", "Where did Bob live in 1970?"}}), "ab");
  Do("revise", {{"id", "b"}, {"trust", 0.1}});
  EXPECT_EQ(Ids(question), "ab");
}

TEST_F(MemoryTest, SeparateFactsAreNeitherContradictionsNorRepeats) {
  for (int i = 0; i < 20; ++i) Put(std::to_string(i), "Closed ticket " + std::to_string(i));
  Put("a", "I live in Rome", {{"author", "Ann"}});
  Put("b", "I live in Graz", {{"author", "Bob"}});
  Put("c", "I live in Graz", {{"author", "Eve"}});
  Put("d", "The limit is 5", {{"key", "reads"}});
  Put("e", "The limit is 8", {{"key", "writes"}});
  // As an earlier release links them.
  Done(R"({"insert": "c.meta", "documents": [{"of": ["1", "2"], "type": "contradicts",
                                           "reason": "a number differs"}]})");
  EXPECT_EQ(At(Do("memorySummary", {}), "contradicted"), "0");
  EXPECT_EQ(Ids({{"query", "Graz"}}).size(), 2U);
}

TEST_F(MemoryTest, FindsTheAnswerThatFollowsAQuestionInItsThread) {
  const Document turn{{"thread", "t"}, {"at", Value::Date(0)}};
  Put("q", "Which instrument do you play?", turn);
  Put("x", "In another conversation", {{"thread", "u"}, {"at", Value::Date(0)}});
  Put("y", "Of another user", {{"thread", "t"}, {"at", Value::Date(0)}, {"user", "bob"}});
  Put("z", "The oboe", turn);
  Put("a", "How nice", turn);
  Do("revise", {{"id", "z"}, {"source", "an edit keeps the order"}});
  EXPECT_EQ(Ids({{"query", "instrument"}}), "qza");
  EXPECT_THAT(At(Do("recall", {{"query", "instrument"}}), "results.1.why"),
              HasSubstr("its thread"));
  EXPECT_EQ(Ids({{"query", "instrument"}, {"weights", Document{{"thread", 0}}}}), "q");
  Do("forget", {{"id", "q"}});
  EXPECT_EQ(Ids({{"query", "instrument"}}), "");
}

TEST_F(MemoryTest, PrefersTheAuthorAndTheDateThatTheQuestionNames) {
  Put("a", "I bought a very old lamp", {{"author", "Ann Berg"}, {"at", Value::Date(0)}});
  Put("b", "Ann, I bought shoes", {{"author", "Bob"}, {"at", Value::Date(40 * memory::kDayMs)}});
  EXPECT_EQ(Ids({{"query", "What did Ann buy?"}}), "ab");
  EXPECT_EQ(Ids({{"query", "Who buys?"}}), "ba");
  EXPECT_EQ(Ids({{"query", "What was bought in January 1970?"}}), "ab");
  EXPECT_EQ(Ids({{"query", "What happened yesterday?"}, {"now", Value::Date(41 * memory::kDayMs)}}),
            "b");
  Put("c", "The shop opened on 1 January 1970");
  EXPECT_EQ(Ids({{"query", "What opened on 1 January 1970?"}}), "ca");
}

TEST_F(MemoryTest, LongRepliesDoNotBuryAShortFact) {
  for (int turn = 0; turn < 8; ++turn) {
    const std::string name = std::to_string(turn);
    Put("u" + name,
        turn == 4 ? "The wedding budget is 9000 euros. Any advice?"
                  : "Any advice on t" + name + "?",
        {{"thread", "t"}, {"author", "user"}});
    std::string reply = "Plan the wedding early.";
    for (int word = 0; word < 300; ++word) reply += " w" + name + "x" + std::to_string(word);
    Put("a" + name, reply, {{"thread", "t"}, {"author", "assistant"}});
  }
  EXPECT_EQ(Ids({{"query", "What is the wedding budget?"}, {"limit", 1}}), "u4");
}

TEST_F(MemoryTest, AQuestionAboutOneselfPrefersTheFirstPerson) {
  Put("u", "I set aside 9000 euros as the budget");
  Put("a", "A budget needs a reserve");
  EXPECT_EQ(Ids({{"query", "What is my budget?"}}), "ua");
  EXPECT_EQ(Ids({{"query", "which budget do i have"}}), "ua");
  EXPECT_EQ(Ids({{"query", "What is a budget?"}}), "au");
  EXPECT_EQ(Ids({{"query", "What did you advise for my budget?"}}), "au");
}

TEST_F(MemoryTest, TheTopicCountsMoreThanTheWordsThatFrameAQuestion) {
  Put("t", "Ann booked the ferry for Friday");
  Put("f", "Nobody mentioned it");
  EXPECT_EQ(Ids({{"query", "Who mentioned a ferry?"}}), "tf");
}

TEST_F(MemoryTest, AgeAloneDoesNotOutweighABetterMatch) {
  Put("o", "Ann drinks green tea daily", {{"at", InDays(-40)}});
  Put("n", "Bob drinks green tea at noon", {{"at", InDays(-29)}});
  EXPECT_EQ(Ids({{"query", "green tea"}}), "on");
  Do("revise", {{"id", "o"}, {"tier", "archive"}});
  EXPECT_EQ(Ids({{"query", "green tea"}}), "no");
}

TEST_F(MemoryTest, FindsADerivationAfterTheWordItself) {
  Put("a", "Ann is allergic to peanuts");
  Put("c", "The shop on the corner");
  EXPECT_THAT(At(Do("recall", {{"query", "allergies"}}), "results.0.why"),
              HasSubstr("matches 'allergies'"));
  EXPECT_EQ(Ids({{"query", "corn"}}), "");
  Put("b", "Bob has an allergy");
  EXPECT_EQ(Ids({{"query", "allergies"}}), "ba");
  Do("forget", {{"id", "b"}});
  EXPECT_EQ(Ids({{"query", "allergies"}}), "a");
}

TEST_F(MemoryTest, GuessesInflectionsOnlyOutsideEnglish) {
  Put("d", "Meine Bilder h\u00e4ngen im Flur");
  Put("n", "Huset ligger ved sj\u00f8en, og hunden sover");
  Put("e", "The flower is red");
  EXPECT_EQ(Ids({{"query", "Bild"}}) + Ids({{"query", "hund"}}) + Ids({{"query", "flow"}}), "dn");
  EXPECT_THAT(At(Do("recall", {{"query", "Bild"}}), "results.0.why"), HasSubstr("matches 'bild'"));
}

TEST_F(MemoryTest, RecencyCountsLessForAQuestionAboutThePast) {
  Put("o", "Ann drinks green tea daily", {{"at", InDays(-400)}});
  Put("n", "Ann drinks green tea at noon");
  EXPECT_EQ(Ids({{"query", "What does Ann drink?"}}), "no");
  EXPECT_EQ(Ids({{"query", "What did Ann drink?"}}), "on");
}

TEST_F(MemoryTest, TellsLanguagesApartByTheirSymbols) {
  Put("p", "The backend is written in C++20");
  Put("s", "The frontend uses C#.");
  Put("c", "The driver is in C");
  EXPECT_EQ(Ids({{"query", "c++"}}), "p");
  EXPECT_EQ(Ids({{"query", "What is in C#?"}}), "s");
  EXPECT_THAT(At(Do("recall", {{"query", "C#"}}), "results.0.why"), HasSubstr("matches 'c#'"));
  EXPECT_EQ(Ids({{"query", "C or C++"}}).size(), 3U);
}

TEST_F(MemoryTest, AChineseWordBeatsItsCharactersInAnotherOrder) {
  Put("a", "我下个月要去上海出差参加产品发布会");
  Put("b", "海上有船");
  EXPECT_EQ(Ids({{"query", "上海"}}), "ab");
}

TEST_F(MemoryTest, ReadsImportanceAndTrustThatAnImportGivesAsText) {
  const char* const cases[][2] = {{"0.9", "0.9"},  {" .25 ", "0.25"}, {"1", "1.0"},
                                  {"High", "0.8"}, {"low", "0.2"},    {"medium", "0.5"},
                                  {"7", "0.5"},    {"", "0.5"},       {"[1]", "0.5"}};
  for (const auto& [text, value] : cases) {
    const std::string id = std::string("id") + text;
    ASSERT_TRUE(
        c().InsertOne({{"_id", id}, {"text", "tea " + id}, {"importance", text}, {"trust", text}})
            .ok());
    EXPECT_EQ(FieldOf(id.c_str(), "importance"), value) << text;
    EXPECT_EQ(FieldOf(id.c_str(), "trust"), value) << text;
  }
  EXPECT_EQ(Ids({{"limit", 2}}), "id1id0.9");
}

TEST_F(MemoryTest, AWholeWordWithoutSpacesBeatsOneOfItsCharacters) {
  Put("a", "私は東京に住んでいます");
  Put("b", "京都");
  EXPECT_EQ(Ids({{"query", "東京"}, {"limit", 1}}), "a");
}

TEST(Periods, ReadsTheDatesThatTheManualLists) {
  const int64_t wednesday = ParseDate("2024-03-13T12:00Z")->ms;
  const char* const cases[][2] = {{"on 3 May, 2023", "2023-05-03+1"},
                                  {"May 3rd 2023?", "2023-05-03+1"},
                                  {"the 3rd of Feb", "2024-02-03+1"},
                                  {"in February", "2024-02-01+29"},
                                  {"last May", "2023-05-01+31"},
                                  {"2023-05-03T10:00Z", "2023-05-03+1"},
                                  {"in 2020", "2020-01-01+366"},
                                  {"last week", "2024-03-04+7"},
                                  {"last Friday", "2024-03-08+1"},
                                  {"the day before yesterday", "2024-03-11+1"},
                                  {"the day after tomorrow", "2024-03-15+1"},
                                  {"three months ago", "2023-12-01+31"},
                                  {"what did I do today", "2024-03-13+1"},
                                  {"what to cook today", ""},
                                  {"May I ask June?", ""},
                                  {"port 2048", ""},
                                  {"30 February 2023", ""},
                                  {"ago", ""},
                                  {"my last name", ""}};
  for (const auto& [question, expected] : cases) {
    const auto periods = memory::FindPeriods(question, wednesday).periods;
    std::string found;
    if (!periods.empty()) {
      AppendDateText(periods[0].begin_ms, found);
      found = found.substr(0, 10) + "+" +
              std::to_string((periods[0].end_ms - periods[0].begin_ms) / memory::kDayMs);
    }
    EXPECT_EQ(found, expected) << question;
  }
}

TEST_F(MemoryTest, AQuestionWithoutATopicGetsTheMostImportantMemories) {
  Put("a", "Allergic to nuts", {{"user", "ann"}, {"importance", 0.9}, {"at", InDays(-400)}});
  Put("b", "Knows a joke", {{"user", "ann"}, {"vector", Value::Array({1})}});
  for (const char* query : {"What do you know about me?", "Who am I?", "Tell me all about Ann"})
    EXPECT_EQ(Ids({{"query", query}, {"user", "ann"}, {"vector", Value::Array({1})}}), "ab")
        << query;
  EXPECT_EQ(Ids({{"query", "What do you know about nuts?"}}), "a");
  EXPECT_EQ(Ids({{"query", "What do you know about Mars?"}}), "");
}

TEST_F(MemoryTest, ImportedDatesCountInEveryForm) {
  const Value dates[] = {Value::Date(0),
                         "2001-01-01",
                         1'100'000'000,
                         "2010-01-01T12:00:00+09:00",
                         "2010-01-01 04:00:00.123456",
                         int64_t{1'500'000'000'000}};
  std::string ids;
  for (const Value& at : dates) {
    const std::string id = std::to_string(ids.size());
    ASSERT_TRUE(c().InsertOne({{"_id", id}, {"text", id}, {"key", "k"}, {"at", at}}).ok());
    ids.insert(0, id);
    EXPECT_EQ(Ids({{"query", "0"}, {"limit", 1}}), id);
  }
  EXPECT_EQ(Ids({}, "searchMemories"), ids);
  EXPECT_THAT(FieldOf("3", "at"), HasSubstr("2010-01-01T03:00:00Z"));
}

TEST_F(MemoryTest, ImportedIdsWorkAsText) {
  const Value uuid = Value::Binary(4, "0123456789012345");
  const std::pair<Value, std::string> ids[] = {
      {uuid, "30313233-3435-3637-3839-303132333435"},
      {uuid, memory::IdText(uuid)},
      {Value::ObjectId("012345678901"), "303132333435363738393031"},
      {7, "7"}};
  for (const auto& [id, text] : ids) {
    ASSERT_TRUE(c().InsertOne({{"_id", id}, {"text", "tea"}}).ok());
    Do("revise", {{"id", text}, {"source", "s"}});
    EXPECT_EQ(FieldOf(text.c_str(), "source"), "\"s\"");
    EXPECT_EQ(At(Do("forget", {{"id", text}}), "n"), "1");
  }
  ASSERT_TRUE(c().InsertOne({{"_id", 8}, {"text", "tea"}}).ok());
  Put("8", "coffee");
  for (const char* count : {"1", "0"}) EXPECT_EQ(At(Do("forget", {{"id", "8"}}), "n"), count);
}

TEST_F(MemoryTest, ComparesOnlyVectorsOfOneModel) {
  const Value two = Value::Array({1, 0});
  const Value three = Value::Array({1, 0, 0});
  Put("a", "tea", {{"vector", two}, {"vectorModel", "x"}});
  Put("b", "chess", {{"vector", two}, {"vectorModel", "y"}});
  Put("c", "golf", {{"vector", three}, {"vectorModel", "z"}});
  EXPECT_EQ(Ids({{"vector", two}, {"vectorModel", "y"}}), "b");
  EXPECT_EQ(Ids({{"vector", three}, {"vectorModel", "z"}}), "c");
  const Document reply = Do("recall", {{"query", "tea"}, {"vector", two}, {"vectorModel", "new"}});
  EXPECT_THAT(At(reply, "results.0.why"), HasSubstr("matches 'tea'; importance"));
  EXPECT_EQ(Code("remember", {{"text", "t"}, {"vector", three}, {"vectorModel", "x"}}), "E_QUERY");
  Do("revise", {{"id", "a"}, {"text", "coffee"}});
  EXPECT_EQ(FieldOf("a", "vectorModel"), "none");
}

TEST_F(MemoryTest, FindsARareFilterMatchAndARecentUseAmongManyCandidates) {
  Put("a", "tea with much milk", {{"tags", "rare"}, {"at", InDays(-50)}});
  std::vector<Document> many(1700, {{"text", "tea"}});
  many[0] = {{"_id", "b"}, {"text", "chess one"}, {"at", InDays(-40)}};
  many[1] = {{"_id", "c"}, {"text", "chess two"}, {"at", InDays(-50)}};
  ASSERT_TRUE(c().InsertMany(many).ok());
  EXPECT_EQ(Ids({{"query", "tea"}, {"tags", "rare"}, {"minScore", 0.6}}), "a");
  EXPECT_EQ(Ids({{"query", "te*"}, {"tags", "rare"}}, "searchMemories"), "a");
  EXPECT_EQ(Ids({{"query", "chess -one"}}, "searchMemories"), "c");
  EXPECT_EQ(Ids({{"query", "chess"}, {"skip", 1}}, "searchMemories"), "c");
  EXPECT_EQ(Ids({{"query", "two"}, {"touch", true}}), "c");
  EXPECT_EQ(Ids({{"query", "chess"}, {"limit", 1}}), "c");
}

// Counts the documents that are read.
class CountingRows final : public machine::StoreView {
 public:
  explicit CountingRows(ReadStateRef state) : state_(std::move(state)) {}
  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    if (column == machine::Column::kPrimary) ++documents;
    return state_->view->Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    EXPECT_NE(column, machine::Column::kPrimary) << "scans the collection";
    return state_->view->NewIterator(column);
  }
  mutable int documents = 0;

 private:
  ReadStateRef state_;
};

TEST_F(MemoryTest, ReadsItsScopeOnceAndThenOnlyTheResults) {
  for (int i = 0; i < 60; ++i)
    Put(std::to_string(i), "note " + std::to_string(i),
        {{"user", i < 20 ? "ann" : "bob"}, {"agent", i < 10 ? "x" : "y"}, {"at", InDays(-i)}});
  auto cache = memory::NewIndexCache();
  const auto documents_read = [&](const memory::Scope& scope) {
    const auto rows = std::make_shared<CountingRows>(store_->state());
    const auto state = std::make_shared<ReadState>(*store_->state());
    state->view = rows;
    store_->Read([&](Fiber& fiber) {
      EXPECT_TRUE(memory::Recall(fiber, {state, "c", scope, store_->now_ms(), cache},
                                 {.query = "note", .budget = {2}})
                      .ok());
    });
    return rows->documents;
  };
  EXPECT_EQ(documents_read({.user = "ann"}), 22);
  EXPECT_EQ(documents_read({.agent = "x"}), 12);
  Put("new", "chess", {{"user", "ann"}});
  EXPECT_EQ(documents_read({.user = "ann"}), 2);
  cache = memory::NewIndexCache(/*bytes_max=*/0);
  EXPECT_EQ(documents_read({.agent = "x"}), 12);
  EXPECT_EQ(documents_read({.agent = "x"}), 2);
  EXPECT_EQ(documents_read({.user = "ann"}), 23);
  EXPECT_EQ(documents_read({.agent = "x"}), 12);
}

class StoredIndexTest : public MemoryTest {
 protected:
  void Fill() {
    Put("a", "chess");
    ASSERT_TRUE(c().InsertMany(std::vector<Document>(600, {{"text", "tea"}})).ok());
    Restart();
  }
  void Restart() {
    commands_.reset();
    store_.reset();
    store_ = BlockingStore::Open(directory_).value();
    commands_ = std::make_unique<CommandRunner>(*store_, CommandOptions());
  }
  void CorruptAPage() {
    const auto corrupt = [](Fiber& fiber, Store& store) {
      const ReadStateRef state = store.state();
      machine::Row row =
          state->view->ReadRows(fiber, machine::Column::kIndex, memory::SegmentRows::Prefix(), 1)
              ->front();
      row.value[1] ^= 1;
      EXPECT_TRUE(dynamic_cast<DerivedRows&>(store)
                      .WriteDerived(fiber, {{machine::Column::kIndex, row.key, row.value}})
                      .ok());
      return WriteResult();
    };
    ASSERT_TRUE(store_->OnStore(corrupt).ok());
  }
  std::string Verify() {
    absl::Status status;
    store_->Read(
        [&](Fiber& fiber) { status = memory::VerifySavedIndexes(fiber, *store_->state()); });
    return std::string(status.message());
  }
  std::string Secret() {
    std::string secret;
    store_->Read([&](Fiber& fiber) {
      secret = DerivedSecretIn(
          *store_->state()->view->Get(fiber, machine::Column::kSystem, DerivedSecretKey()));
    });
    return secret;
  }
  // By a reader without a cache, which must find `count` memories.
  int DocumentsRead(size_t count) {
    const auto state = std::make_shared<ReadState>(*store_->state());
    const auto rows = std::make_shared<CountingRows>(std::make_shared<ReadState>(*state));
    state->view = rows;
    store_->Read([&](Fiber& fiber) {
      EXPECT_EQ(
          memory::Recall(fiber, {state, "c", {}, store_->now_ms()}, {"chess"})->memories.size(),
          count);
    });
    return rows->documents;
  }
};

TEST_F(StoredIndexTest, ANewProcessReadsOnlyChangesAndResults) {
  Fill();
  EXPECT_EQ(DocumentsRead(1), 1);
  Put("b", "Bob plays chess on Sundays");
  EXPECT_EQ(DocumentsRead(2), 3);
  Do("forget", {{"id", "a"}, {"purge", true}});
  EXPECT_EQ(Ids({{"query", "chess"}}), "b");
  Restart();
  EXPECT_EQ(DocumentsRead(1), 1);
}

TEST_F(StoredIndexTest, OnlyAPurgeThatErasesSomethingDestroysTheSecret) {
  Fill();
  const std::string secret = Secret();
  Do("purge", {{"id", "absent"}});
  EXPECT_EQ(Secret(), secret);
  Restart();
  EXPECT_EQ(Secret(), secret);
  Do("purge", {{"id", "a"}});
  EXPECT_NE(Secret(), secret);
}

TEST_F(StoredIndexTest, ACorruptPageIsNotBelievedAndIsReplaced) {
  Fill();
  for (const std::string finder : {"host", "guest", "tidy"}) {
    SCOPED_TRACE(finder);
    CorruptAPage();
    EXPECT_THAT(Verify(), HasSubstr("the recall index of c is corrupt"));
    std::unique_ptr<BlockingStore> guest = BlockingStore::Open(directory_).value();
    commands_ =
        std::make_unique<CommandRunner>(finder == "guest" ? *guest : *store_, CommandOptions());
    if (finder == "tidy") {
      Do("tidyMemories", {{"filter", Document{{"_id", "absent"}}}});
    } else {
      EXPECT_EQ(Ids({{"query", "chess"}}), "a");
    }
    commands_.reset();
    guest.reset();
    Restart();
    EXPECT_EQ(Verify(), "");
    EXPECT_EQ(DocumentsRead(1), 1);
  }
}

TEST_F(MemoryTest, TheIndexFollowsPlainWritesAndServesOlderSnapshots) {
  const auto cache = memory::NewIndexCache();
  const auto count = [&](const ReadStateRef& state, const char* user, const char* query,
                         int days = 0) {
    size_t found = 0;
    const memory::MemoryView view{state, "c", {user}, InDays(days).ref().int64(), cache};
    store_->Read(
        [&](Fiber& fiber) { found = memory::Recall(fiber, view, {query})->memories.size(); });
    return found;
  };
  Put("a", "tea", {{"user", "ann"}, {"thread", "t"}, {"expiresAt", InDays(1)}});
  Put("b", "yes", {{"user", "ann"}, {"thread", "t"}});
  const ReadStateRef before = store_->state();
  EXPECT_EQ(count(before, "ann", "tea", 2), 0U);
  EXPECT_EQ(count(before, "bob", "chess"), 0U);
  // Often enough for the replaced versions to force a rebuild.
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(
        c().ReplaceOne({{"_id", "a"}}, {{"text", "chess"}, {"user", "bob"}, {"n", i}}).ok());
    ASSERT_EQ(count(store_->state(), "bob", "chess"), 1U);
  }
  EXPECT_EQ(count(store_->state(), "ann", "tea"), 0U);
  EXPECT_EQ(count(before, "ann", "tea"), 2U);
  EXPECT_EQ(count(before, "bob", "chess"), 0U);
}

TEST_F(MemoryTest, EachThreadRecallsWhatItJustRemembered) {
  const auto work = [&](int thread) {
    for (int i = 0; i < 50; ++i) {
      const std::string id = std::to_string(thread * 100 + i);
      const std::string user = std::to_string((thread + i) / 4);
      Put(id, id, {{"user", user}});
      EXPECT_EQ(Ids({{"query", id}, {"user", user}}), id);
      EXPECT_EQ(Ids({{"query", id}}), id);
    }
  };
  const std::jthread threads[] = {std::jthread(work, 1), std::jthread(work, 2),
                                  std::jthread(work, 3)};
}

}  // namespace

}  // namespace lockstep::docs
