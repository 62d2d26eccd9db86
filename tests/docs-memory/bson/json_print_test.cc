#include <bson/bson.h>

#include "absl/strings/str_replace.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/parse.h"
#include "tests/docs-memory/bson/arbitrary.h"

namespace lockstep::docs {
namespace {

Document StoredOf(const Value& value) {
  const auto stored = Canonicalize(Document{{"a", value}}, {});
  RC_PRE(stored.ok());
  return *stored;
}

RC_GTEST_PROP(Json, ReadsBackEqualInItsCanonicalForm, (const Value& value)) {
  const Document stored = StoredOf(value);
  RC_PRE(FieldThatJsonChanges(stored).empty());
  const auto back = FromJson(ToCanonicalJson(stored));
  RC_ASSERT(back.ok());
  RC_ASSERT(*back == stored);
}

// Integers may be of another width then, and nothing else changes.
RC_GTEST_PROP(Json, ReadsBackWithEqualValuesInItsRelaxedForm, (const Value& value)) {
  const Document stored = StoredOf(value);
  const auto back = FromJson(ToJson(stored));
  RC_ASSERT(back.ok());
  RC_ASSERT(ToJson(*back) == ToJson(stored));
}

// Programs compare what earlier versions printed, with libbson. Only doubles and far dates differ.
RC_GTEST_PROP(Json, LooksAsLibbsonWritesIt, (const Value& value)) {
  const Document stored = StoredOf(value);
  const std::string canonical = ToCanonicalJson(stored);
  RC_PRE(canonical.find("$numberDouble") == std::string::npos);
  bson_t bson;
  RC_ASSERT(bson_init_static(&bson, reinterpret_cast<const uint8_t*>(stored.bytes().data()),
                             stored.bytes().size()));
  char* const theirs = bson_as_canonical_extended_json(&bson, nullptr);
  RC_ASSERT(theirs != nullptr);
  const std::string text = theirs;
  bson_free(theirs);
  // Newer versions of libbson put one space into an empty array or document.
  const auto narrowed = [](const std::string& json) {
    return absl::StrReplaceAll(json, {{"[  ]", "[ ]"}, {"{  }", "{ }"}});
  };
  RC_ASSERT(narrowed(canonical) == narrowed(text));
}

TEST(Json, PrintsEmptyArraysAndDocumentsWithTwoSpaces) {
  EXPECT_EQ(ToCanonicalJson(*FromJson(R"({"a":[],"b":{}})")), R"({ "a" : [  ], "b" : {  } })");
}

TEST(Json, ShowsTypesThatValuesAreRarelyOf) {
  constexpr char kText[] =
      R"({ "a" : { "$code" : "f", "$scope" : { } }, "b" : { "$code" : "\"" }, "c" : { "$symbol" : "s" }, )"
      R"("d" : { "$dbPointer" : { "$ref" : "x.y", "$id" : { "$oid" : "5f0000000000000000000001" } } }, )"
      R"("e" : { "$binary" : { "base64" : "YWJj", "subType" : "02" } }, "f" : {  }, "g" : [  ] })";
  const auto document = FromJson(kText);
  ASSERT_TRUE(document.ok()) << document.status();
  EXPECT_EQ(ToCanonicalJson(*document), kText);
  EXPECT_TRUE(ParseDocument(document->bytes()).ok());
}

TEST(Json, HasTheShortestDigitsThatReadBackEqual) {
  EXPECT_EQ(ToText(Value(19.99)), "19.99");
  EXPECT_EQ(ToText(Value(0.2)), "0.2");
  EXPECT_EQ(ToText(Value(5.0)), "5.0");
  EXPECT_EQ(ToText(Value(-0.0)), "-0.0");
  EXPECT_EQ(ToText(Value(1e22)), "1e+22");
  EXPECT_EQ(ToText(Value(0.1 + 0.2)), "0.30000000000000004");
}

TEST(Json, HasDatesAsTextWhereTheSpecificationHas) {
  EXPECT_EQ(ToText(Value::Date(0)), R"({ "$date" : "1970-01-01T00:00:00Z" })");
  EXPECT_EQ(ToText(Value::Date(253'402'300'799'999)),
            R"({ "$date" : "9999-12-31T23:59:59.999Z" })");
  EXPECT_EQ(ToText(Value::Date(253'402'300'800'000)),
            R"({ "$date" : { "$numberLong" : "253402300800000" } })");
  EXPECT_EQ(ToText(Value::Date(-1)), R"({ "$date" : { "$numberLong" : "-1" } })");
}

TEST(Json, TellsWhatItCannotHold) {
  EXPECT_EQ(FieldThatJsonChanges({{"$date", 5}, {"a", Document{{"$type", 2}}}}), "");
  EXPECT_EQ(FieldThatJsonChanges({{"a", Value::Array({Document{{"$date", 5}}})}}), "$date");
}

TEST(Text, OfAValueIsJson) {
  EXPECT_EQ(ToText(Value("x")), "\"x\"");
  EXPECT_EQ(ToText(Value(5)), "5");
  EXPECT_EQ(ToText(Value()), "null");
  EXPECT_EQ(ToText(Value("\xff")), "\"\xEF\xBF\xBD\"");
}

}  // namespace
}  // namespace lockstep::docs
