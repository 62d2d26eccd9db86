// Updates of some elements of an array: `$`, `$[]`, `$[name]`.
#include <gtest/gtest.h>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/update/update.h"
#include "framework/base/check.h"
#include "tests/docs-memory/json.h"

namespace lockstep::docs {
namespace {

struct ElementCase final {
  const char* document;
  const char* filter;  // what found the document
  const char* update;
  std::vector<std::string> array_filters;
  const char* expected;  // the document or the code
};

std::string Updated(const ElementCase& c) {
  std::vector<Document> array_filters;
  for (const std::string& filter : c.array_filters) array_filters.push_back(Json(filter));
  const auto update = Update::Parse(Json(c.update).view(), array_filters);
  if (!update.ok()) return std::string(CodeOf(update.status()));
  const auto filter = Filter::Parse(Json(c.filter).view());
  CHECK_OK(filter.status());
  CHECK(filter->Matches(Json(c.document).view())) << c.document << c.filter;
  const auto changed = update->Apply(Json(c.document), {0, false, &*filter});
  return changed.ok() ? ToJson(*changed) : std::string(CodeOf(changed.status()));
}

class ElementRules : public testing::TestWithParam<ElementCase> {};
TEST_P(ElementRules, Hold) {
  const std::string expected = GetParam().expected;
  EXPECT_EQ(Updated(GetParam()), expected[0] == '{' ? ToJson(Json(expected)) : expected)
      << GetParam().document << GetParam().filter << GetParam().update;
}

const ElementCase kElements[] = {
    // `$`: the element that the filter found
    {R"({"a": [1, 5, 9]})",
     R"({"a": {"$gte": 5}})",
     R"({"$set": {"a.$": 0}})",
     {},
     R"({"a": [1, 0, 9]})"},
    {R"({"a": [{"b": 1}, {"b": 2}]})",
     R"({"a.b": 2})",
     R"({"$inc": {"a.$.n": 1}})",
     {},
     R"({"a": [{"b": 1}, {"b": 2, "n": 1}]})"},
    {R"({"a": [{"b": 1, "c": 9}, {"b": 1, "c": 2}]})",
     R"({"a": {"$elemMatch": {"b": 1, "c": {"$lt": 5}}}})",
     R"({"$set": {"a.$.c": 0}})",
     {},
     R"({"a": [{"b": 1, "c": 9}, {"b": 1, "c": 0}]})"},
    {R"({"x": {"a": [1, 2]}})",
     R"({"$and": [{"x.a": 2}]})",
     R"({"$mul": {"x.a.$": 5}})",
     {},
     R"({"x": {"a": [1, 10]}})"},
    {R"({"a": [1, 2], "k": 7})", R"({"k": 7})", R"({"$set": {"a.$": 0}})", {}, "E_UPDATE"},
    {R"({"a": [1, 2]})", R"({"a": {"$ne": 5}})", R"({"$set": {"a.$": 0}})", {}, "E_UPDATE"},
    {R"({"a": [1, 2]})", R"({"a": {"$size": 2}})", R"({"$set": {"a.$": 0}})", {}, "E_UPDATE"},
    {R"({"a": 1})", R"({"a": 1})", R"({"$set": {"a.$": 0}})", {}, "E_PATH_TYPE"},
    {R"({"a": [1]})", R"({"a": 1})", R"({"$set": {"a.$.$": 0}})", {}, "E_UPDATE"},
    {R"({"a": [1]})", R"({"a": 1})", R"({"$set": {"$": 0}})", {}, "E_UPDATE"},
    // `$[]`: every one
    {R"({"a": [1, 2]})", R"({})", R"({"$inc": {"a.$[]": 1}})", {}, R"({"a": [2, 3]})"},
    {R"({"a": []})", R"({})", R"({"$inc": {"a.$[]": 1}})", {}, R"({"a": []})"},
    {R"({"a": [{"t": [1]}, {"t": [2, 3]}]})",
     R"({})",
     R"({"$inc": {"a.$[].t.$[]": 1}})",
     {},
     R"({"a": [{"t": [2]}, {"t": [3, 4]}]})"},
    {R"({"a": [{"t": [1]}, {"t": [2]}]})",
     R"({})",
     R"({"$push": {"a.$[].t": 0}})",
     {},
     R"({"a": [{"t": [1, 0]}, {"t": [2, 0]}]})"},
    {R"({"a": [1, "x"]})", R"({})", R"({"$inc": {"a.$[]": 1}})", {}, "E_TYPE"},
    {R"({"b": 1})", R"({})", R"({"$inc": {"a.$[]": 1}})", {}, "E_PATH_TYPE"},
    // `$[name]`: those of an array filter
    {R"({"a": [1, 5, 9]})",
     R"({})",
     R"({"$set": {"a.$[x]": 0}})",
     {R"({"x": {"$gt": 4}})"},
     R"({"a": [1, 0, 0]})"},
    {R"({"a": [{"b": 1}, {"b": 2}, 3]})",
     R"({})",
     R"({"$set": {"a.$[x].c": 0}})",
     {R"({"x.b": {"$gt": 1}})"},
     R"({"a": [{"b": 1}, {"b": 2, "c": 0}, 3]})"},
    {R"({"a": [{"b": 1}, {"b": 2}, {"b": 3}]})",
     R"({})",
     R"({"$unset": {"a.$[x]": ""}})",
     {R"({"$or": [{"x.b": 1}, {"x.b": 3}]})"},
     R"({"a": [null, {"b": 2}, null]})"},
    {R"({"a": [{"b": 1}, {"b": 2}]})",
     R"({})",
     R"({"$set": {"a.$[x].c": 1, "a.$[y].c": 2}})",
     {R"({"x.b": 1})", R"({"y.b": 2})"},
     R"({"a": [{"b": 1, "c": 1}, {"b": 2, "c": 2}]})"},
    {R"({"a": [{"b": 1}, {"b": 2}]})",
     R"({})",
     R"({"$set": {"a.$[x].c": 1, "a.$[y].c": 2}})",
     {R"({"x.b": 1})", R"({"y.b": {"$gt": 0}})"},
     "E_UPDATE_CONFLICT"},
    {R"({"a": [1]})",
     R"({})",
     R"({"$set": {"a.$[x]": 1, "a": 1}})",
     {R"({"x": 1})"},
     "E_UPDATE_CONFLICT"},
    {R"({"a": [1]})", R"({})", R"({"$set": {"a.$[x]": 1}})", {}, "E_UPDATE"},
    {R"({"a": [1]})", R"({})", R"({"$set": {"a": 1}})", {R"({"x": 1})"}, "E_UPDATE"},
    {R"({"a": [1]})", R"({})", R"({"$set": {"a.$[x]": 1}})", {R"({"x": 1, "y": 2})"}, "E_UPDATE"},
    {R"({"a": [1]})",
     R"({})",
     R"({"$set": {"a.$[x]": 1}})",
     {R"({"x": 1})", R"({"x": 2})"},
     "E_UPDATE"},
    {R"({"a": [1]})", R"({})", R"({"$set": {"a.$[x]": 1}})", {R"({"x": {"$foo": 1}})"}, "E_QUERY"},
    {R"({"a": [1]})", R"({})", R"({"$set": {"a.$[X]": 1}})", {R"({"X": 1})"}, "E_UPDATE"},
    // what has no elements
    {R"({"a": [1]})", R"({})", R"({"$rename": {"a.$[]": "b"}})", {}, "E_UPDATE"},
    {R"({"a": [1]})", R"({})", R"({"$rename": {"a": "b.$[]"}})", {}, "E_UPDATE"},
    {R"({"a": [1]})", R"({})", R"({"$setOnInsert": {"a.$[]": 1}})", {}, "E_UPDATE"},
    {R"({"a": [1]})", R"({})", R"({"$set": {"a.$x": 1}})", {}, "E_FIELD_NAME"},
};
INSTANTIATE_TEST_SUITE_P(All, ElementRules, testing::ValuesIn(kElements));

TEST(ElementRules, NoStepSeesWhatAnotherDid) {
  // (Else the element that is 2 after the first step would be counted once more.)
  const ElementCase c{R"({"a": [{"n": 1}, {"n": 2}]})",
                      R"({})",
                      R"({"$inc": {"a.$[x].n": 1}, "$set": {"a.$[y].m": 0}})",
                      {R"({"x.n": 1})", R"({"y.n": 2})"},
                      ""};
  EXPECT_EQ(Updated(c), R"({ "a" : [ { "n" : 2 }, { "n" : 2, "m" : 0 } ] })");
}

TEST(ArrayFilterBranches, MustBeDocuments) {
  EXPECT_EQ(Updated({R"({"a": [1]})", "{}", R"({"$set": {"a.$[x]": 0}})", {R"({"$or": [1]})"}, ""}),
            "E_QUERY");
}

}  // namespace
}  // namespace lockstep::docs
