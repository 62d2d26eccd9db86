#include "docs-memory/bson/json.h"

#include <charconv>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "tests/docs-memory/bson/arbitrary.h"

namespace lockstep::docs {
namespace {

// What is stored for a value of JSON: `ToCanonicalJson`, without the document around it.
std::string Read(const std::string& value) {
  const auto document = FromJson("{\"v\": " + value + "}");
  if (!document.ok()) return std::string(CodeOf(document.status()));
  const std::string text = ToCanonicalJson(*document);
  return text.substr(8, text.size() - 10);
}

std::string WhyNot(const std::string& json) {
  const auto document = FromJson(json);
  return document.ok() ? "taken" : std::string(document.status().message());
}

struct Case final {
  const char* json;
  const char* expected;
};
void PrintTo(const Case& one, std::ostream* out) { *out << one.json; }

class JsonValue : public testing::TestWithParam<Case> {};
TEST_P(JsonValue, IsStoredAsItSays) { EXPECT_EQ(Read(GetParam().json), GetParam().expected); }

INSTANTIATE_TEST_SUITE_P(
    Numbers, JsonValue,
    testing::Values(
        Case{"-0", R"({ "$numberInt" : "0" })"}, Case{"-0.0", R"({ "$numberDouble" : "-0.0" })"},
        Case{"2147483647", R"({ "$numberInt" : "2147483647" })"},
        Case{"2147483648", R"({ "$numberLong" : "2147483648" })"},
        Case{"-2147483649", R"({ "$numberLong" : "-2147483649" })"},
        Case{"9223372036854775807", R"({ "$numberLong" : "9223372036854775807" })"},
        Case{"9223372036854775808", R"({ "$numberDouble" : "9.223372036854776e+18" })"},
        Case{"-9223372036854775808", R"({ "$numberLong" : "-9223372036854775808" })"},
        Case{"-9223372036854775809", R"({ "$numberDouble" : "-9.223372036854776e+18" })"},
        Case{"18446744073709551616", R"({ "$numberDouble" : "1.8446744073709552e+19" })"},
        Case{"1500000000000000000000", R"({ "$numberDouble" : "1.5e+21" })"},
        Case{"19.99", R"({ "$numberDouble" : "19.99" })"},
        Case{"1e5", R"({ "$numberDouble" : "100000.0" })"},
        Case{"5e-324", R"({ "$numberDouble" : "5e-324" })"},
        Case{"NaN", R"({ "$numberDouble" : "NaN" })"},
        Case{"-Infinity", R"({ "$numberDouble" : "-Infinity" })"},
        Case{R"({"$numberDouble": "1.25"})", R"({ "$numberDouble" : "1.25" })"},
        Case{R"({"$numberDecimal": "1.50"})", R"({ "$numberDecimal" : "1.50" })"},
        // No double is near to these, and 0 is none of them.
        Case{"1e400", "E_BSON"}, Case{"-1e400", "E_BSON"}, Case{"1e-400", "E_BSON"},
        Case{"0e-400", R"({ "$numberDouble" : "0.0" })"},
        Case{R"({"$numberDouble": "1e400"})", "E_BSON"},
        Case{R"({"$numberInt": "2147483648"})", "E_BSON"},
        Case{R"({"$numberInt": "5 "})", "E_BSON"}, Case{R"({"$numberLong": 5})", "E_BSON"},
        Case{"01", "E_BSON"}, Case{"1.", "E_BSON"}, Case{".5", "E_BSON"}, Case{"+1", "E_BSON"},
        Case{"1,5", "E_BSON"}, Case{"0x1F", "E_BSON"}, Case{"1_000", "E_BSON"}));

INSTANTIATE_TEST_SUITE_P(
    Dates, JsonValue,
    testing::Values(Case{R"({"$date": "2024-05-06T07:08:09.123Z"})",
                         R"({ "$date" : { "$numberLong" : "1714979289123" } })"},
                    Case{R"({"$date": "2024-05-06T07:08:09.123+00:00"})",
                         R"({ "$date" : { "$numberLong" : "1714979289123" } })"},
                    Case{R"({"$date": "2024-05-06T09:08:09.123456+02:00"})",
                         R"({ "$date" : { "$numberLong" : "1714979289123" } })"},
                    Case{R"({"$date": "2024-05-06 01:38:09.123999-0530"})",
                         R"({ "$date" : { "$numberLong" : "1714979289123" } })"},
                    Case{R"({"$date": "2024-05-06t07:08z"})",
                         R"({ "$date" : { "$numberLong" : "1714979280000" } })"},
                    Case{R"({"$date": "1969-12-31T23:59:59.999Z"})",
                         R"({ "$date" : { "$numberLong" : "-1" } })"},
                    Case{R"({"$date": "2016-12-31T23:59:60Z"})",
                         R"({ "$date" : { "$numberLong" : "1483228800000" } })"},
                    Case{R"({"$date": "2017-01-01T01:59:60+02:00"})",
                         R"({ "$date" : { "$numberLong" : "1483228800000" } })"},
                    Case{R"({"$date": 5})", R"({ "$date" : { "$numberLong" : "5" } })"},
                    Case{R"({"$date": {"$numberLong": "-5"}})",
                         R"({ "$date" : { "$numberLong" : "-5" } })"},
                    Case{R"({"$date": "2024-02-30T07:08:09Z"})", "E_BSON"},
                    Case{R"({"$date": "2024-05-06T07:08:60Z"})", "E_BSON"},
                    Case{R"({"$date": "2024-05-06T24:00:00Z"})", "E_BSON"},
                    Case{R"({"$date": "2024-05-06"})", "E_BSON"},
                    Case{R"({"$date": "2024-05-06T07:08:09"})", "E_BSON"},
                    Case{R"({"$date": "2024-05-06T07:08:09.Z"})", "E_BSON"},
                    Case{R"({"$date": "2024-05-06T07:08:09Z "})", "E_BSON"},
                    Case{R"({"$date": "05/06/2024"})", "E_BSON"},
                    Case{R"({"$date": 5.5})", "E_BSON"}));

INSTANTIATE_TEST_SUITE_P(
    Types, JsonValue,
    testing::Values(
        Case{R"({"$oid": "5F0000000000000000000001"})",
             R"({ "$oid" : "5f0000000000000000000001" })"},
        Case{R"({"$oid": "zz0000000000000000000001"})", "E_BSON"},
        Case{R"({"$oid": "5f"})", "E_BSON"},
        Case{R"({"$uuid": "c8edabc3-f738-4ca3-b68d-ab92a91478a3"})",
             R"({ "$binary" : { "base64" : "yO2rw/c4TKO2jauSqRR4ow==", "subType" : "04" } })"},
        Case{R"({"$binary": {"subType": "0", "base64": "YWJj"}})",
             R"({ "$binary" : { "base64" : "YWJj", "subType" : "00" } })"},
        Case{R"({"$binary": "YWJj", "$type": "02"})",
             R"({ "$binary" : { "base64" : "YWJj", "subType" : "02" } })"},
        Case{R"({"$binary": {"base64": "Y", "subType": "00"}})", "E_BSON"},
        Case{R"({"$scope": {"a": 1}, "$code": "f"})",
             "{ \"$code\" : \"f\", \"$scope\" : { \"a\" : { \"$numberInt\" : \"1\" } } }"},
        Case{R"({"$regex": "a", "$options": "mi"})",
             R"({ "$regularExpression" : { "pattern" : "a", "options" : "im" } })"},
        Case{R"({"$timestamp": {"t": 4294967295, "i": 1}})",
             R"({ "$timestamp" : { "t" : 4294967295, "i" : 1 } })"},
        Case{R"({"$timestamp": {"t": 4294967296, "i": 1}})", "E_BSON"},
        // Query operators, and what is no type at all, stay documents.
        Case{R"({"$type": 2})", R"({ "$type" : { "$numberInt" : "2" } })"},
        Case{R"({"$type": ["bool", 2]})", R"({ "$type" : [ "bool", { "$numberInt" : "2" } ] })"},
        Case{R"({"$regex": "a", "$ne": "b"})", R"({ "$regex" : "a", "$ne" : "b" })"},
        Case{
            R"({"$regex": {"$regularExpression": {"pattern": "a", "options": ""}}, "$options": "i"})",
            R"({ "$regex" : { "$regularExpression" : { "pattern" : "a", "options" : "" } }, "$options" : "i" })"},
        Case{R"({"$ref": "c", "$id": "x", "more": true})",
             R"({ "$ref" : "c", "$id" : "x", "more" : true })"},
        // A type with more in its braces is neither.
        Case{R"({"$date": 5, "b": 1})", "E_BSON"}, Case{R"({"b": 1, "$date": 5})", "E_BSON"},
        Case{R"({"$date": 5, "$date": 6})", "E_BSON"}));

INSTANTIATE_TEST_SUITE_P(
    Strings, JsonValue,
    testing::Values(Case{R"("\u00e9\ud83d\ude00\/\u0000")", "\"\xC3\xA9\xF0\x9F\x98\x80/\\u0000\""},
                    Case{R"("\ud83d")", "E_BSON"}, Case{R"("\ude00\ud83d")", "E_BSON"},
                    Case{R"("\ud83d\u0041")", "E_BSON"}, Case{R"("\x41")", "E_BSON"},
                    Case{"\"a\tb\"", "E_BSON"}, Case{"\"a\nb\"", "E_BSON"},
                    Case{"\"\xE9t\xE9\"", "E_BSON"}, Case{"\"\xED\xA0\x80\"", "E_BSON"}));

TEST(FromJson, TakesExactlyOneDocument) {
  EXPECT_EQ(WhyNot("\xEF\xBB\xBF {\"a\": [1, {}]}\r\n"), "taken");
  for (const char* const json : {"",
                                 " ",
                                 "[]",
                                 R"([{"a": 1}])",
                                 "5",
                                 "null",
                                 R"("a")",
                                 R"({"a": 1}{"b": 2})",
                                 R"({"a": 1} x)",
                                 R"({"a": 1},)",
                                 R"({"a": 1)",
                                 R"({"a": 1,})",
                                 R"({"a": [1,]})",
                                 R"({"a" 1})",
                                 R"({"a": 1 "b": 2})",
                                 "{'a': 1}",
                                 "{a: 1}",
                                 R"({"a": 1} // b)",
                                 R"({"a\u0000b": 1})",
                                 R"({"a": tru})"}) {
    EXPECT_EQ(CodeOf(FromJson(json).status()), "E_BSON") << json;
  }
}

TEST(FromJson, SaysWhereAndWhatIsWrong) {
  EXPECT_EQ(WhyNot(""), "E_BSON: the text is empty; {} is a document without fields");
  EXPECT_EQ(
      WhyNot(R"({"a": None})"),
      "E_BSON: value {\"a\": None}: byte 7: 'None' stands where a value should be; this is how "
      "Python shows values: json.dumps() writes JSON");
  EXPECT_EQ(
      WhyNot("{\n \"d\": {\"$date\": \"2024-05-06\"}}"),
      "E_BSON: field 'd', value {\n \"d\": {\"$date\": \"2024-05-06\"}}: line 2, byte 30: "
      "\"2024-05-06\": the date has no time: write 2024-05-06T00:00:00Z if its day began then");
}

TEST(FromJson, KeepsFieldsThatAreThereTwice) {
  const auto document = FromJson(R"({"a": 1, "a": 2})");
  ASSERT_TRUE(document.ok());
  EXPECT_EQ(CountElements(document->ref()), 2u);
  EXPECT_EQ(CodeOf(Canonicalize(*document, {}).status()), "E_BSON_DUPLICATE_KEY");
}

std::string Nested(size_t depth) {
  std::string json;
  for (size_t i = 0; i < depth; ++i) json += "{\"a\":";
  return json + "1" + std::string(depth, '}');
}

TEST(FromJson, TakesAllThatMayBeStoredAndNoMore) {
  EXPECT_EQ(WhyNot(Nested(kParsedDepthMax)), "taken");
  EXPECT_EQ(CodeOf(FromJson(Nested(kParsedDepthMax + 1)).status()), "E_DOC_TOO_DEEP");
  EXPECT_EQ(CodeOf(FromJson(Nested(1'000'000)).status()), "E_DOC_TOO_DEEP");
  // {"a": "xxx..."}: 13 bytes around the text.
  const std::string text(kDocumentBytesHardMax - 13, 'x');
  EXPECT_EQ(WhyNot("{\"a\": \"" + text + "\"}"), "taken");
  EXPECT_EQ(CodeOf(FromJson("{\"a\": \"" + text + "x\"}").status()), "E_DOC_TOO_LARGE");
  EXPECT_EQ(CodeOf(FromJson("{\"a\": [\"" + text + text + "x\", \"" + text + "\"]}").status()),
            "E_DOC_TOO_LARGE");
}

TEST(FromJson, DropsADocumentOfEmptyContainersOnceItIsTooLarge) {
  const std::string field = '"' + std::string(kDocumentBytesHardMax / 4, 'x') + "\": [], ";
  std::string json = "{";
  for (int i = 0; i < 9; ++i) json += field;
  // A parser that was still building the document would refuse this value instead.
  json += R"("a": {"$oid": []}})";
  EXPECT_EQ(CodeOf(FromJson(json).status()), "E_DOC_TOO_LARGE");
}

TEST(ValueFromJson, TakesExactlyOneValue) {
  EXPECT_EQ(ToText(*ValueFromJson(" 5 ")), "5");
  EXPECT_EQ(ValueFromJson(R"({"$oid": "5f0000000000000000000001"})")->type(), Type::kObjectId);
  EXPECT_EQ(ToText(*ValueFromJson(R"({"a": [1]})")), R"({ "a" : [ 1 ] })");
  for (const char* const json : {"", "5, \"b\": 6", "5 6", "x", "007", "5}"})
    EXPECT_FALSE(ValueFromJson(json).ok()) << json;
}

TEST(FromJson, NamesNoFieldOfADocumentThatItHasDropped) {
  const std::string text = '"' + std::string(kDocumentBytesHardMax, 'x') + '"';
  const std::string json = R"({"a": )" + text + R"(, "b": [)" + text + ", 1e400]}";
  EXPECT_EQ(CodeOf(FromJson(json).status()), "E_DOC_TOO_LARGE");
}

}  // namespace
}  // namespace lockstep::docs
