// The rules of pipelines that the comparison with mingo cannot see: BSON's types, the order of
// fields, errors and limits. JSON is written with ' for ".
#include <gtest/gtest.h>

#include <string>

#include "docs-memory/bson/error.h"
#include "tests/docs-memory/json.h"
#include "tests/docs-memory/pipelines.h"

namespace lockstep::docs {
namespace {

Document Quoted(std::string text) {
  std::replace(text.begin(), text.end(), '\'', '"');
  return Json(text);
}

// `expected` is the results without brackets, or an error code.
void ExpectResults(const std::string& documents, const std::string& stages,
                   const std::string& expected, const PipelineLimits& limits = {}) {
  const auto results =
      RunPipeline(Quoted("{'c': [" + documents + "], 'pipeline': [" + stages + "]}"), limits);
  const std::string got =
      results.ok() ? ToCanonicalJson({{"r", *results}}) : std::string(CodeOf(results.status()));
  const std::string wanted =
      expected.starts_with("E_") ? expected : ToCanonicalJson(Quoted("{'r': [" + expected + "]}"));
  EXPECT_EQ(got, wanted) << stages.substr(0, 400) << "\n" << results.status();
}

struct ValueCase final {
  const char* expression;
  const char* expected;
};

void ExpectValues(std::initializer_list<ValueCase> cases) {
  for (const ValueCase& one : cases) {
    const std::string expected = one.expected;
    ExpectResults("{'d': {'$date': '2024-01-31T23:30:00Z'}, 'price': {'$numberDecimal': '2.50'}}",
                  "{'$project': {'v': " + std::string(one.expression) + "}}",
                  expected.starts_with("E_") ? expected : "{'v': " + expected + "}");
  }
}

std::string Times(int count, const std::string& text) {
  std::string all;
  while (count-- > 0) all += text;
  return all;
}

TEST(Expressions, WidenNumbersInsteadOfOverflowing) {
  ExpectValues({
      {"{'$add': [2147483647, 1]}", "2147483648"},
      {"{'$add': [9223372036854775807, 1]}", "9223372036854775808.0"},
      {"{'$subtract': [-2147483648, 1]}", "-2147483649"},
      {"{'$abs': -2147483648}", "2147483648"},
      {"{'$mod': [-9223372036854775808, -1]}", "{'$numberLong': '0'}"},
      {"{'$divide': [4, 2]}", "2.0"},
      {"{'$pow': [2, 62]}", "4611686018427387904"},
      {"{'$pow': [2, -1]}", "0.5"},
      {"{'$sum': [1e16, 1.0, -1e16, 'x']}", "1.0"},
      {"{'$max': ['$no', -1, null]}", "-1"},
      {"{'$avg': []}", "null"},
      {"[{'$stdDevPop': [1, 3]}, {'$stdDevSamp': [1]}]", "[1.0, null]"},
      {"[{'$round': 2.5}, {'$round': -3.5}, {'$round': [2.675, 2]}]", "[2.0, -4.0, 2.67]"},
      {"[{'$round': [1250, -2]}, {'$trunc': [-1.99, 1]}]", "[1200, -1.9]"},
      {"[{'$ceil': 1e-300}, {'$floor': 1e300}]", "[1.0, 1e300]"},
  });
}

TEST(Expressions, KeepDecimalsExact) {
  ExpectValues({
      {"{'$sum': ['$price', '$price', 1]}", "{'$numberDecimal': '6.00'}"},
      {"{'$toString': {'$divide': ['$price', 2]}}", "'1.25'"},
      {"{'$toString': {'$divide': [{'$toDecimal': 2}, -3]}}",
       "'-0.6666666666666666666666666666666667'"},
      {"{'$toString': {'$mod': ['$price', 2]}}", "'0.50'"},
      {"{'$toString': {'$round': '$price'}}", "'2'"},
      {"{'$toDouble': {'$toDecimal': '0.1'}}", "0.1"},
      {"{'$toDouble': {'$toDecimal': '1E-6000'}}", "0.0"},
      {"{'$toString': {'$toDouble': {'$toDecimal': '1E6000'}}}", "'Infinity'"},
  });
}

TEST(Expressions, FollowTheCalendar) {
  ExpectValues({
      {"{'$toString': {'$dateAdd': {'startDate': '$d', 'unit': 'month', 'amount': 1}}}",
       "'2024-02-29T23:30:00.000Z'"},
      {"{'$year': {'$dateSubtract': {'startDate': '$d', 'unit': 'quarter', 'amount': 8}}}", "2022"},
      {"{'$month': {'date': '$d', 'timezone': '+01:00'}}", "2"},
      {"{'$month': {'date': '$d', 'timezone': 'Europe/Bern'}}", "E_TYPE"},
      {"{'$dateTrunc': {'date': '$d', 'unit': 'week', 'startOfWeek': 'Mon'}}",
       "{'$date': '2024-01-29T00:00:00Z'}"},
      {"{'$dateDiff': {'startDate': '$d', 'endDate': {'$toDate': '2024-02-01'}, 'unit': 'month'}}",
       "{'$numberLong': '1'}"},
      {"{'$dateToString': {'date': {'$toDate': '2021-01-03'}, 'format': '%G-%V-%u %U %%'}}",
       "'2020-53-7 01 %'"},
      {"{'$toString': {'$subtract': ['$$NOW', 1001]}}", "'1969-12-31T23:59:59.999Z'"},
      {"{'$add': ['$d', 9223372036854775807]}", "E_TYPE"},
  });
}

TEST(Expressions, CountCharactersAndTellMissingFromNull) {
  ExpectValues({
      {"[{'$substrCP': ['añ😀b', 1, 2]}, {'$indexOfCP': ['añ😀b', 'b']}]", "['ñ😀', 3]"},
      {"{'$trim': {'input': 'éèaé', 'chars': 'é'}}", "'èa'"},
      {"{'$substrBytes': ['é', 0, 1]}", "E_TYPE"},
      {"[{'$eq': ['$no', null]}, {'$lt': ['$no', null]}, {'$not': ''}]", "[false, true, false]"},
      {"[{'a': '$no'}, '$no', {'$type': {'$first': [[]]}}]", "[{}, null, 'missing']"},
      {"{'$convert': {'input': '1x', 'to': 'int', 'onError': -1}}", "-1"},
      {"{'$let': {'vars': {'a': 1, 'b': {'$let': {'vars': {'a': 2}, 'in': '$$a'}}}, 'in': ['$$a', "
       "'$$b']}}",
       "[1, 2]"},
      {"{'$map': {'input': [[1, 2]], 'in': {'$reduce': {'input': '$$this', 'initialValue': 0, "
       "'in': '$$this'}}}}",
       "[2]"},
      {"{'$cond': [true, 1, {'$divide': [1, 0]}]}", "1"},
      {"{'$divide': [1, 0]}", "E_TYPE"},
      {"{'$size': '$no'}", "E_TYPE"},
      {"{'$arrayToObject': [[['a\\u0000', 1]]]}", "E_TYPE"},
  });
}

TEST(Pipelines, ReshapeThroughArraysAndKeepTheOrderOfFields) {
  const std::string input = "{'_id': 1, 'a': [{'b': 1, 'c': 2}, 3, [{'c': 4}]], 'z': 0}";
  ExpectResults(input, "{'$project': {'n': '$z', 'z': 1, 'a.b': 1}}",
                "{'_id': 1, 'a': [{'b': 1}, [{}]], 'z': 0, 'n': 0}");
  ExpectResults(input, "{'$project': {'a': {'c': 0}, '_id': 0}}",
                "{'a': [{'b': 1}, 3, [{}]], 'z': 0}");
  ExpectResults(input, "{'$project': {'_id': 1}}", "{'_id': 1}");
  ExpectResults(input, "{'$set': {'a.c': '$z', 'z': '$$REMOVE', '_id': 2}}",
                "{'_id': 2, 'a': [{'b': 1, 'c': 0}, {'c': 0}, [{'c': 0}]]}");
}

TEST(Pipelines, HandleEmptyAndMissingValues) {
  const std::string input = "{'a': [1]}, {'a': []}, {'a': null}, {}, {'a': 1.0}";
  ExpectResults(input, "{'$unwind': '$a'}, {'$sortByCount': '$a'}", "{'_id': 1, 'count': 2}");
  ExpectResults(
      input,
      "{'$unwind': {'path': '$a', 'includeArrayIndex': 'i', 'preserveNullAndEmptyArrays': true}}",
      "{'a': 1, 'i': {'$numberLong': '0'}}, {'i': null}, {'a': null, 'i': null}, {'i': null}, "
      "{'a': 1.0, 'i': null}");
  ExpectResults("{}, {'a': null}",
                "{'$group': {'_id': '$a', 'p': {'$push': '$a'}, 'f': {'$first': '$a'}}}",
                "{'_id': null, 'p': [null], 'f': null}");
  ExpectResults("", "{'$facet': {'n': [{'$count': 'n'}]}}", "{'n': []}");
  ExpectResults(input,
                "{'$lookup': {'from': 'c', 'localField': 'a', 'foreignField': 'a', 'pipeline': "
                "[{'$count': 'n'}], 'as': 'j'}}, {'$sortByCount': '$j.n'}",
                "{'_id': [2], 'count': 5}");
}

TEST(Pipelines, RefuseBadSyntaxWithoutAnyDocument) {
  for (const char* stages :
       {"{}", "{'$out': 'x'}", "{'$limit': 0}", "{'$skip': 1, '$limit': 1}", "{'$unwind': 'a'}",
        "{'$group': {'n': {'$sum': 1}}}", "{'$group': {'_id': 1, 'n': '$a'}}",
        "{'$count': 'a\\u0000'}", "{'$sort': {}}", "{'$lookup': {'from': 'c', 'as': 'a'}}",
        "{'$set': {'a': '$$b'}}", "{'$set': {'a': {'$eq': [1]}}}",
        "{'$set': {'a': {'$map': {'input': [], 'in': 1, 'typo': 1}}}}",
        "{'$skip': 0}, {'$match': {'$text': {'$search': 'a'}}}",
        "{'$match': {'a': {'$elemMatch': {'b': 1, '$expr': true}}}}"})
    ExpectResults("", stages, "E_QUERY");
  ExpectResults("", "{'$project': {'a': 1, 'b': 0}}", "E_PROJECTION");
  ExpectResults("", "{'$set': {'a.b': 1, 'a': 0}}", "E_PROJECTION");
}

TEST(Pipelines, HoldOnlyWhatTheyNeedAndStopAtTheirLimits) {
  const std::string many =
      "{'$project': {'a': {'$range': [0, 100]}, 'b': {'$range': [0, 100]}}}, {'$unwind': '$a'}, "
      "{'$unwind': '$b'}, ";
  const PipelineLimits small{.memory_bytes = 10'000};
  ExpectResults("{}", many + "{'$sort': {'a': -1}}, {'$skip': 2}, {'$limit': 1}",
                "{'a': 99, 'b': 2}", small);
  ExpectResults("{}", many + "{'$facet': {'f': [{'$count': 'n'}]}}", "{'f': [{'n': 10000}]}",
                small);
  for (const char* holder :
       {"{'$sort': {'a': 1}}", "{'$group': {'_id': '$$ROOT'}}",
        "{'$group': {'_id': 1, 'p': {'$push': '$a'}}}", "{'$facet': {'f': []}}"})
    ExpectResults("{}", many + holder, "E_QUERY_LIMIT", small);
  const PipelineLimits brief{.work_steps = 5000};
  ExpectResults("{}", many + "{'$limit': 1}", "{'a': 0, 'b': 0}", brief);
  ExpectResults("{}", many + "{'$count': 'n'}", "E_QUERY_LIMIT", brief);
  ExpectResults("{}", "{'$match': {'$expr': {'$range': [0, 1e15]}}}", "E_QUERY_LIMIT", brief);
  ExpectValues({
      {"{'$reduce': {'input': {'$range': [0, 99]}, 'initialValue': 'a', 'in': {'$concat': "
       "['$$value', '$$value']}}}",
       "E_DOC_TOO_LARGE"},
      {"{'$reduce': {'input': {'$range': [0, 999]}, 'initialValue': 1, 'in': ['$$value']}}",
       "E_DOC_TOO_DEEP"},
  });
}

TEST(Pipelines, FitTheStackAtTheGreatestNesting) {
  const auto nested = [](int lookups, int operators) {
    return Times(lookups, "{'$lookup': {'from': 'c', 'as': 'j', 'pipeline': [") + "{'$set': {'" +
           Times(99, "a.") + "a': " + Times(operators, "{'$abs': ") + "1" +
           Times(operators + 2, "}") + Times(lookups, "]}}") + ", {'$count': 'n'}";
  };
  ExpectResults("{}", nested(8, 63), "{'n': 1}");
  ExpectResults("{}", nested(9, 1), "E_QUERY");
  ExpectResults("{}", nested(1, 64), "E_QUERY");
  ExpectResults("{}", Times(999, "{'$skip': 0}, ") + "{'$skip': 0}", "{}");
  ExpectResults("{}", Times(1000, "{'$skip': 0}, ") + "{'$skip': 0}", "E_QUERY");
  ExpectResults("{}", Times(200, "{'$project': {'a': '$$ROOT'}}, ") + "{'$skip': 0}",
                "E_DOC_TOO_DEEP");
}

}  // namespace
}  // namespace lockstep::docs
