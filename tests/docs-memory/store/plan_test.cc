// Whatever index answers, the answer is that of a walk over all documents, in the same order.
#include <gtest/gtest.h>

#include "framework/base/random.h"
#include "tests/docs-memory/store/device.h"

namespace lockstep::docs {
namespace {

std::string Pick(base::SequentialRandom& random, const std::vector<std::string>& all) {
  return all[random.Below(all.size())];
}

std::string RandomValue(base::SequentialRandom& random) {
  return Pick(random,
              {"1", "2", "2.5", "null", "\"x\"", "\"xy\"", "[]", "[1, 2]", "[2, \"x\"]",
               "{\"c\": 1}", "true", "{\"$numberDecimal\": \"2\"}", "[{\"c\": 1}, {\"c\": 2}]"});
}

std::string RandomDocument(base::SequentialRandom& random, int id) {
  std::string text = "{\"_id\": " + std::to_string(id);
  if (random.Below(5) != 0) text += ", \"a\": " + RandomValue(random);
  // (Two arrays in one index are refused.)
  if (random.Below(4) != 0) text += ", \"b\": " + Pick(random, {"1", "2", "3", "\"x\"", "null"});
  return text + "}";
}

std::string RandomCondition(base::SequentialRandom& random) {
  const std::string field = Pick(random, {"a", "b", "a.c", "_id", "a.0"});
  const std::string op = Pick(random, {"$eq", "$gt", "$gte", "$lt", "$lte", "$ne"});
  switch (random.Below(6)) {
    case 0:
      return "\"" + field + "\": {\"$in\": [" + RandomValue(random) + ", " + RandomValue(random) +
             "]}";
    case 1:
      return "\"" + field + "\": {\"" + op + "\": " + RandomValue(random) +
             ", \"$lt\": " + RandomValue(random) + "}";
    case 2:
      return "\"" + field + "\": {\"$regex\": \"^x\"}";
    case 3:
      return "\"$or\": [{\"a\": " + RandomValue(random) + "}, {\"b\": " + RandomValue(random) +
             "}]";
    default:
      return "\"" + field + "\": {\"" + op + "\": " + RandomValue(random) + "}";
  }
}

TEST(Plans, GiveWhatAWalkOverEverythingGives) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    base::SequentialRandom random(7);
    Collection c(store, "c");
    for (const char* fields : {R"({"a": 1})", R"({"b": -1})", R"({"b": 1, "a": -1})",
                               R"({"a": 1, "b": 1})", R"({"a.c": 1})"}) {
      ASSERT_TRUE(c.CreateIndex(fiber, Json(fields)).ok());
    }
    const char* const parts[] = {R"({"a": {"$gte": 1, "$lt": 3}})", R"({"a": "x"})",
                                 R"({"b": {"$lte": 2}, "a": {"$exists": true}})"};
    for (const char* only : parts) {
      ASSERT_TRUE(
          c.CreateIndex(fiber, Json(R"({"b": 1, "a": -1})"), {.name = only, .only = Json(only)})
              .ok());
    }
    std::vector<Document> all;
    for (int i = 0; i < 150; ++i) all.push_back(Json(RandomDocument(random, i)));
    ASSERT_TRUE(c.InsertMany(fiber, all).ok());
    const std::vector<std::string> sorts{"{}",
                                         R"({"a": 1})",
                                         R"({"b": -1})",
                                         R"({"b": 1, "a": -1})",
                                         R"({"b": -1, "a": 1})",
                                         R"({"_id": -1})"};
    int indexed = 0;
    for (int i = 0; i < 600; ++i) {
      std::string filter = "{" + RandomCondition(random);
      if (random.Below(2) == 0) filter += ", \"$and\": [{" + RandomCondition(random) + "}]";
      filter += "}";
      FindOptions options;
      options.sort = Json(Pick(random, sorts));
      // Without an order, any is right.
      const bool ordered = !options.sort.empty();
      options.limit = ordered ? static_cast<int64_t>(random.Below(4) * 5) : 0;
      options.skip = ordered ? static_cast<int64_t>(random.Below(3)) : 0;
      FindOptions walk = options;
      walk.hint = "$natural";
      if (!ordered) options.sort = walk.sort = Json(R"({"_id": 1})");
      SCOPED_TRACE(filter + " sort " + ToJson(options.sort));
      ASSERT_EQ(IdsOf(fiber, store, filter, options), IdsOf(fiber, store, filter, walk));
      const auto explained = c.Explain(fiber, Json(filter), options);
      indexed += ToText(*FindField(*explained->Find("plan"), "stage")) != "\"scan\"";
    }
    EXPECT_GT(indexed, 200);
  });
}

TEST(Plans, UseTheIndexOfEqualityAndOrder) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    Collection c(store, "c");
    ASSERT_TRUE(c.CreateIndex(fiber, Json(R"({"agent": 1, "at": -1})")).ok());
    for (int i = 0; i < 300; ++i) {
      ASSERT_TRUE(
          c.InsertOne(fiber, Document{{"_id", Value(i)}, {"agent", Value(i % 3)}, {"at", Value(i)}})
              .ok());
    }
    FindOptions options;
    options.sort = Json(R"({"at": -1})");
    options.limit = 4;
    EXPECT_EQ(IdsOf(fiber, store, R"({"agent": 1})", options), "298 295 292 289");
    const auto explained = c.Explain(fiber, Json(R"({"agent": 1})"), options);
    EXPECT_EQ(ToText(*FindField(*explained->Find("stats"), "docs_examined")), "4");
    const auto up_to_zero = c.Explain(fiber, Json(R"({"agent": 0, "at": {"$lte": 0}})"), options);
    EXPECT_EQ(ToText(*FindField(*up_to_zero->Find("stats"), "docs_examined")), "1");
    options.no_scan = true;
    EXPECT_EQ(IdsOf(fiber, store, R"({"other": 1})", options), "E_NO_INDEX");
  });
}

std::string IndexOf(Fiber& fiber, Store& store, const std::string& filter,
                    const FindOptions& options = {}) {
  const auto explained = Collection(store, "c").Explain(fiber, Json(filter), options);
  if (!explained.ok()) return std::string(CodeOf(explained.status()));
  const auto scan = FindField(*FindField(*explained->Find("plan"), "scans"), "0");
  return std::string(FindField(*scan, "index")->string());
}

TEST(PartialIndexes, AnswerWhatAsksForNoOtherDocuments) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    Collection c(store, "c");
    ASSERT_TRUE(
        c.CreateIndex(fiber, Json(R"({"at": 1})"),
                      {.name = "open", .only = Json(R"({"done": false, "n": {"$gte": 5}})")})
            .ok());
    struct Case final {
      const char* filter;
      const char* index;
    };
    for (const Case& one : {
             Case{R"({"done": false, "n": 5, "at": 1})", "open"},
             Case{R"({"done": false, "n": {"$gt": 5}})", "open"},
             Case{R"({"done": false, "n": {"$gte": 5.0}})", "open"},
             Case{R"({"done": false, "n": {"$in": [5, 7]}})", "open"},
             Case{R"({"$and": [{"done": false}, {"$and": [{"n": {"$gt": 7}}]}]})", "open"},
             Case{R"({"done": false, "n": {"$gte": 4}, "at": 1})", "_id_"},
             Case{R"({"done": false, "n": {"$in": [4, 7]}, "at": 1})", "_id_"},
             Case{R"({"done": false, "n": {"$lte": 9}, "at": 1})", "_id_"},
             Case{R"({"done": false, "n": "x", "at": 1})", "_id_"},
             Case{R"({"done": {"$ne": true}, "n": 5, "at": 1})", "_id_"},
             Case{R"({"n": 5, "at": 1})", "_id_"},
         }) {
      EXPECT_EQ(IndexOf(fiber, store, one.filter), one.index) << one.filter;
    }
    FindOptions by_index;
    by_index.hint = "open";
    EXPECT_EQ(IndexOf(fiber, store, R"({"at": 1})", by_index), "E_INDEX");
    EXPECT_EQ(
        CodeOf(c.CreateIndex(fiber, Json(R"({"at": 1})"), {.only = Json(R"({"n": {"$ne": 1}})")})),
        "E_INDEX");
    EXPECT_EQ(CodeOf(c.CreateIndex(fiber, Json(R"({"at": 1})"),
                                   {.sparse = true, .only = Json(R"({"n": 1})")})),
              "E_INDEX");
  });
}

TEST(PartialIndexes, AreUniqueAndExpireWhereTheyReach) {
  Device device;
  device.options.maintenance_interval = Milliseconds(20);
  device.Live([](Fiber& fiber, Store& store) {
    Collection c(store, "c");
    const Document live = Json(R"({"live": true})");
    ASSERT_TRUE(c.CreateIndex(fiber, Json(R"({"name": 1})"), {.unique = true, .only = live}).ok());
    ASSERT_TRUE(
        c.CreateIndex(fiber, Json(R"({"at": 1})"), {.expire_after_seconds = 1, .only = live}).ok());
    ASSERT_TRUE(c.InsertOne(fiber, Json(R"({"_id": 1, "name": "x"})")).ok());
    ASSERT_TRUE(c.InsertOne(fiber, Json(R"({"_id": 2, "name": "x"})")).ok());
    ASSERT_TRUE(c.InsertOne(fiber, Json(R"({"_id": 3, "name": "x", "live": true})")).ok());
    EXPECT_EQ(CodeOf(c.InsertOne(fiber, Json(R"({"name": "x", "live": true})")).status()),
              "E_UNIQUE");
    EXPECT_EQ(CodeOf(c.UpdateOne(fiber, Json(R"({"_id": 1})"), Json(R"({"$set": {"live": true}})"))
                         .status()),
              "E_UNIQUE");
    const Value now = Value::Date(store.now_ms());
    ASSERT_TRUE(c.UpdateMany(fiber, {}, Document{{"$set", Document{{"at", now}}}}).ok());
    fiber.SleepFor(Milliseconds(1200));
    EXPECT_EQ(IdsOf(fiber, store, "{}"), "1 2");
    ASSERT_TRUE(store.Sync(fiber).ok());
    EXPECT_TRUE(VerifyStore(fiber, *store.state()).ok());
  });
}

TEST(Near, FindsTheNearestOfThoseThatMatch) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    Collection c(store, "c");
    ASSERT_TRUE(c.CreateIndex(fiber, Json(R"({"agent": 1})")).ok());
    for (int i = 0; i < 40; ++i) {
      const Value vector = VectorOf({static_cast<float>(i), 10});
      ASSERT_TRUE(
          c.InsertOne(fiber, Document{{"_id", Value(i)}, {"agent", Value(i % 2)}, {"v", vector}})
              .ok());
    }
    ASSERT_TRUE(c.InsertOne(fiber, Json(R"({"_id": 99, "agent": 1})")).ok());
    FindOptions options;
    options.near = Document{{"v", Value::Array({Value(10), Value(10)})}};
    options.metric = Metric::kEuclidean;
    options.limit = 5;
    EXPECT_EQ(IdsOf(fiber, store, "{}", options), "10 9 11 8 12");
    EXPECT_EQ(IdsOf(fiber, store, R"({"agent": 1})", options), "9 11 7 13 5");
    EXPECT_EQ(IndexOf(fiber, store, R"({"agent": 1})", options), "agent_1");
    options.skip = 3;
    options.limit = 1;
    options.with_meta = true;
    const auto fourth = c.FindOne(fiber, {}, options);
    ASSERT_TRUE(fourth.ok() && *fourth);
    EXPECT_EQ((*fourth)->score, -2 * 65536);
    EXPECT_EQ((*fourth)->document.Find("_score")->int64(), -2 * 65536);
    options = {};
    options.near = Document{{"v", Value::Array({Value(10), Value(10)})}};
    options.as_of = 10;
    EXPECT_EQ(IdsOf(fiber, store, R"({"_id": {"$gte": 5}})", options), "6 5")
        << "the past has its nearest, too";
    options.sort = Json(R"({"v": 1})");
    EXPECT_EQ(IdsOf(fiber, store, "{}", options), "E_QUERY");
  });
}

}  // namespace
}  // namespace lockstep::docs
