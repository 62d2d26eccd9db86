// Each form that MongoDB's manual documents for filters and projections: what is understood, and
// what the others are told.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "docs-memory/bson/error.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/shape.h"
#include "docs-memory/update/update.h"
#include "tests/docs-memory/json.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

const std::vector<Document>& Shelf() {
  static const std::vector<Document> all = {
      Json(R"({"_id": 1, "n": 54, "s": "abc", "tags": ["red", "big"], "dim": [14, 21],
               "parts": [{"w": "A", "qty": 5}, {"w": "C", "qty": 15}]})"),
      Json(R"({"_id": 2, "n": 20.0, "s": "abd", "tags": ["red"], "spent": 5, "budget": 4})"),
      Json(R"({"_id": 3, "n": {"$binary": {"base64": "Zg==", "subType": "00"}}, "s": 7,
               "price.usd": 45, "parts": [{"w": "A", "qty": 60}]})"),
      Json(R"({"_id": 4, "n": -1, "s": null, "dim": 14, "spent": 1, "budget": 4})"),
      Json(R"({"_id": 5, "n": 5000000000, "s": "ab\ncd"})")};
  return all;
}

// The ids of what matches, or the error.
std::string Found(const Document& filter) {
  const auto parsed = Filter::Parse(filter.view());
  if (!parsed.ok()) return std::string(parsed.status().message());
  std::string ids;
  for (const Document& document : Shelf()) {
    if (parsed->Matches(document.view())) ids += ToText(*document.Find("_id"));
  }
  return ids;
}

Document Of(const char* field, const Document& condition) {
  return Document{{field, Value(condition)}};
}

TEST(ManualFilters, TakeTypesByNumberByNameAndInLists) {
  EXPECT_EQ(Found(Of("s", {{"$type", 2}})), "125");
  EXPECT_EQ(Found(Of("s", {{"$type", "string"}})), "125");
  EXPECT_EQ(Found(Of("s", {{"$type", Value::Array({Value("number"), Value(10)})}})), "34");
  EXPECT_EQ(Found(Of("dim", {{"$type", "array"}})), "1");
  EXPECT_THAT(Found(Of("s", {{"$type", "text"}})), HasSubstr("does not know this type"));
}

TEST(ManualFilters, TakeAPatternBesideOtherConditions) {
  EXPECT_EQ(Found(Of("s", {{"$regex", "^ab"}, {"$ne", "abd"}})), "15");
  EXPECT_EQ(Found(Of("s", {{"$regex", Value::Regex("^AB", "i")},
                           {"$nin", Value::Array({Value("abc")})}})),
            "25");
  EXPECT_EQ(Found(Of("s", {{"$options", "m"}, {"$regex", "^cd"}, {"$exists", true}})), "5");
  EXPECT_EQ(Found(Of("s", {{"$not", Value(Document{{"$regex", "^ab"}})}})), "34");
}

TEST(ManualFilters, TestBits) {
  const auto bits = [](const char* op, const Value& mask) { return Found(Of("n", {{op, mask}})); };
  const Value one_and_five = Value::Array({Value(1), Value(5)});
  EXPECT_EQ(bits("$bitsAllSet", one_and_five), "134");
  EXPECT_EQ(bits("$bitsAllSet", Value(50)), "14");
  EXPECT_EQ(bits("$bitsAllSet", Value::Binary(0, "0")), "14") << "0x30";
  EXPECT_EQ(bits("$bitsAnySet", one_and_five), "134");
  EXPECT_EQ(bits("$bitsAllClear", one_and_five), "25");
  EXPECT_EQ(bits("$bitsAnyClear", Value(int64_t{1} << 32)), "123");
  EXPECT_EQ(bits("$bitsAllSet", Value::Array({Value(200)})), "4") << "negative ones go on";
  EXPECT_THAT(bits("$bitsAllSet", Value(-1)), HasSubstr("needs a mask"));
  EXPECT_THAT(bits("$bitsSet", Value(1)), HasSubstr("$bitsAllSet"));
}

TEST(ManualFilters, CompareFieldsAndNamesThatNoPathLeadsTo) {
  EXPECT_EQ(Found(Json(R"({"$expr": {"$gt": ["$spent", "$budget"]}})")), "2");
  EXPECT_EQ(Found(Json(R"({"$expr": {"$gt": [{"$getField": "price.usd"}, 40]}})")), "3");
  EXPECT_EQ(Found(Json(R"({"$expr": {"$eq": ["$parts.w", ["A", "C"]]}})")), "1");
  EXPECT_EQ(Found(Json(R"({"$expr": {"$eq": [{"$literal": "$s"}, "$s"]}})")), "");
  EXPECT_EQ(Found(Json(R"({"$expr": {"$gt": [{"$subtract": ["$spent", "$budget"]}, 0]}})")), "2");
  EXPECT_THAT(Found(Json(R"({"$expr": {"$plus": [1]}})")),
              HasSubstr("no such expression operator"));
  EXPECT_THAT(Found(Json(R"({"$schema": "x"})")), HasSubstr("$getField"));
}

TEST(ManualFilters, TakeCommentsAndSchemas) {
  EXPECT_EQ(Found(Json(R"({"n": {"$mod": [2, 0]}, "$comment": "Even ones."})")), "125");
  EXPECT_EQ(Found(Json(R"({"$jsonSchema": {"required": ["dim"], "properties":
                           {"dim": {"bsonType": "array"}}}})")),
            "1");
  EXPECT_EQ(Found(Json(R"({"$nor": [{"$jsonSchema": {"required": ["spent"]}}]})")), "135");
}

TEST(ManualFilters, SayWhatThereIsInsteadOfWhatThereIsNot) {
  for (const char* filter :
       {R"({"loc": {"$geoWithin": {"$box": []}}})", R"({"loc": {"$near": [1, 2]}})"})
    EXPECT_THAT(Found(Json(filter)), HasSubstr("of a field there are $eq"));
  for (const char* filter : {R"({"$where": "this.a"})", R"({"$rand": {}})", R"({"$natural": 1})"})
    EXPECT_THAT(Found(Json(filter)), HasSubstr("of a document there are $and"));
}

// (A hub of the version before would say something else of what a hub keeps.)
TEST(ManualFilters, OfHubsAreThoseThatAllHubsKnow) {
  for (const char* filter : {R"({"n": {"$bitsAllSet": 1}})", R"({"$comment": "x"})",
                             R"({"$expr": {"$eq": [1, 1]}})", R"({"$jsonSchema": {}})"}) {
    EXPECT_TRUE(Filter::Parse(Json(filter).view()).ok()) << filter;
    EXPECT_FALSE(Filter::Parse(Json(filter).view(), FilterWords::kPortable).ok()) << filter;
  }
}

// What the first document of the shelf looks like, or the error.
std::string Shown(const std::string& projection, const std::string& filter = "{}") {
  const auto parsed = Projection::Parse(Json(projection).view());
  if (!parsed.ok()) return std::string(parsed.status().message());
  const auto asked = Filter::Parse(Json(filter).view());
  if (const absl::Status fits = parsed->CheckFilter(*asked); !fits.ok())
    return std::string(fits.message());
  const auto shaped = parsed->Apply(Shelf()[0], *asked);
  return shaped.ok() ? ToJson(*shaped) : std::string(shaped.status().message());
}

TEST(ManualProjections, PickTheElementThatWasFound) {
  EXPECT_EQ(Shown(R"({"dim.$": 1})", R"({"dim": {"$gte": 15}})"),
            ToJson(Json(R"({"_id": 1, "dim": [21]})")));
  EXPECT_EQ(Shown(R"({"_id": 0, "parts.$": 1, "n": 1})", R"({"parts.qty": {"$gt": 10}})"),
            ToJson(Json(R"({"n": 54, "parts": [{"w": "C", "qty": 15}]})")));
  EXPECT_EQ(Shown(R"({"parts.$": 1})", R"({"parts": {"$elemMatch": {"w": "A", "qty": 5}}})"),
            ToJson(Json(R"({"_id": 1, "parts": [{"w": "A", "qty": 5}]})")));
  EXPECT_EQ(Shown(R"({"s.$": 1})", R"({"s": "abc"})"), ToJson(Json(R"({"_id": 1, "s": "abc"})")))
      << "no array";
  EXPECT_THAT(Shown(R"({"dim.$": 1})", R"({"n": 54})"), HasSubstr("says nothing of the array"));
  EXPECT_THAT(Shown(R"({"dim.$": 1})", R"({"dim": {"$size": 2}})"), HasSubstr("no element"));
  EXPECT_THAT(Shown(R"({"dim.$": 0})", R"({"dim": 14})"), HasSubstr("can only be kept"));
  EXPECT_THAT(Shown(R"({"dim.$": 1, "parts.$": 1})", R"({"dim": 14})"), HasSubstr("has one $"));
}

TEST(ManualProjections, MayBeNestedAsTheDocumentIs) {
  EXPECT_EQ(Shown(R"({"parts": {"w": 1}, "_id": 0})"), Shown(R"({"parts.w": 1, "_id": 0})"));
  EXPECT_EQ(Shown(R"({"parts": {"w": 0}, "tags": 0})"), Shown(R"({"parts.w": 0, "tags": 0})"));
  EXPECT_THAT(Shown(R"({"parts": {"w": 1}, "tags": 0})"), HasSubstr("mixed"));
  EXPECT_THAT(Shown(R"({"score": {"$meta": "textScore"}})"), HasSubstr("there are 1, 0"));
  EXPECT_THAT(Shown(R"({"n": "$s"})"), HasSubstr("there are 1, 0"));
}

TEST(ManualUpdates, SayWhatThereIs) {
  const auto update = Update::Parse(Json(R"({"$pushAll": {"a": [1]}})").view());
  EXPECT_THAT(std::string(update.status().message()), HasSubstr("there are $set"));
}

}  // namespace
}  // namespace lockstep::docs
