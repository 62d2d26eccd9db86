// Extended JSON, files of documents, and dates as text.
#include <bit>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/json_cursor.h"
#include "docs-memory/bson/json_documents.h"
#include "docs-memory/bson/parse.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/piecewise_text.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

// [line, document] for each document, and [line] for each refusal.
Terms ReadStream(JsonSource& source, bool goes_on) {
  JsonDocuments reader(source, goes_on);
  for (Terms read;;) {
    const Term next = reader.Next();
    if (next == Term()) return read;
    read.push_back(Term::Array(Where({static_cast<int32_t>(reader.line()), next}, &Term::exists)));
    if (next.is_refusal() && (!goes_on || !reader.GoOn())) return read;
  }
}

void CheckBrokenLayout(Trial& trial) {
  const Term layout = trial.Draw(
      R"(['[{}` {}`', [[1, {}], [1]]] | ['[{},`]`', [[1, {}], [1]]] | ['{}, {}', [[1, {}], [1]]] | ['\uff01{}', [[1]]] | )"
      R"(['{\n}\nx\n{}', [[1, {}], [3]]] | ['{\n{}', [[1], [2, {}]]] | ['{\n {}', [[1]]] | ['{\n', [[1]]] | ['[]\n[{}]', [[2, {}]]])");
  const std::string text = layout["0"].text();
  PiecewiseText source(trial, text);
  trial.Same("documents of a broken file", Term::Array(ReadStream(source, /*goes_on=*/true)),
             layout["1"]);
}

}  // namespace

void CheckJsonRoundTrip(Trial& trial) {
  const Term drawn = trial.Draw("{'a': <value>, 'b': <rare>, 'n': <wide-number>}");
  const double real = std::bit_cast<double>(trial.Bits());
  const Document document = drawn.With("r", real)
                                .With("s", std::string(1, static_cast<char>(trial.Below(128))))
                                .document();
  trial.Same("canonical JSON", FromJson(ToCanonicalJson(document)), document);
  trial.Same("relaxed JSON", Order(FromJson("\xEF\xBB\xBF \r\n" + ToJson(document)), document), 0);
  const std::string name = trial.Draw("<json-type> | '$gt'").text();
  trial.Same("field that JSON changes",
             FieldThatJsonChanges({{"$date", Value::Array({document, Document{{name, 1}}})}}),
             name == "$gt" ? "" : name);
  const auto damaged = FromJson(trial.DamageBytes(ToJson(document)));
  trial.Same("damaged JSON", damaged,
             damaged.ok() ? ParseDocument(damaged->view()) : Term::Refusal("E_BSON"));
}

void CheckJsonSpelling(Trial& trial) {
  const std::pair<const char*, Term> spellings[] = {
      {"[2147483647, 2147483648, -2147483648, -2147483649]",
       Term::Array({INT32_MAX, int64_t{INT32_MAX} + 1, INT32_MIN, int64_t{INT32_MIN} - 1})},
      {"[9223372036854775808, 1E+2, -0.5e-1, 0e9, true, false, null]",
       Term::Array({0x1p63, 100.0, -0.05, 0.0, true, false, {}})},
      {R"('\/\b\f\n\r\t\\\u007f\u0080\u07FF\u0800\ud7ff\ue000\uffff\ud800\udc00\udbff\udfff')",
       "/\b\f\n\r\t\\\x7f\xC2\x80\u07FF\u0800\ud7ff\ue000\uffff\U00010000\U0010FFFF"},
      {"{'$binary': 'YQ==', '$type': '5'}", Value::Binary(5, "a")},
      {"{'$uuid': '61616161-6262-6363-6464-656565656565'}", Value::Binary(4, "aaaabbccddeeeeee")},
      {"{'$options': 'xi', '$regex': 'a'}", Value::Regex("a", "ix")},
      {"{'$timestamp': {'i': 0, 't': 1}}", Value::Timestamp(uint64_t{1} << 32)},
      {"{'$date': '1970-01-01t23:59:60z'} | {'$date': '1970-01-02 00:00Z'} | {'$date': 86400000}",
       Value::Date(86'400'000)}};
  const auto [pattern, value] = trial.Pick(spellings);
  trial.Same("meaning of JSON", ValueFromJson(trial.Text(pattern)), value);
  trial.Same("bad JSON",
             ValueFromJson(trial.Text("<bad-json> | {'a': [<bad-json>, 1]} | ` ``'\n'`")),
             Term::Refusal("E_BSON"));
  const std::string printed = trial.Text(
      "[ 0.000001, 1e-07, 1e+17, 10000000000000000.0, -0.0, {  }, [  ] ] | { '$date' : "
      "'1970-01-01T00:00:00`.001`Z' } | "
      "{ '$date' : { '$numberLong' : '253402300800000' } } | { '$date' : { '$numberLong' : '-1' } "
      "}");
  trial.Same("relaxed JSON", Term(ValueFromJson(printed)).Show(), printed);
}

void CheckJsonStream(Trial& trial) {
  const bool is_array = trial.OneIn(2);
  const bool goes_on = trial.OneIn(2);
  std::string text = is_array ? "[" : "";
  Terms expected;
  for (int32_t line = 1; line <= 4; ++line) {
    const bool is_bad = goes_on && line > 1 && trial.OneIn(3);
    const std::string json =
        trial.Text(is_bad ? "{'a': 1e400} | {'a': | x | {'a': 'b" : "<object>");
    expected.push_back(Term::Array(Where({line, FromJson(json)}, &Term::exists)));
    absl::StrAppend(&text, trial.Text("`\xEF\xBB\xBF``\x1E``\t`"), json,
                    !is_array  ? ""
                    : line < 4 ? ","
                               : "]");
    text += trial.Text("\n | \r | \r\n");
  }
  PiecewiseText source(trial, text);
  trial.Same("documents of a file", Term::Array(ReadStream(source, goes_on)),
             Term::Array(expected));
  PiecewiseText failing(trial, std::string_view(text).substr(0, trial.Below(text.size())),
                        /*fails=*/true);
  const Terms partial = ReadStream(failing, goes_on);
  trial.Expect(!partial.empty() && !partial.back()["1"].exists(),
               "a failed read looks like the end of a file");
  CheckBrokenLayout(trial);

  PiecewiseText rounded(
      trial,
      R"({"a": [9223372036854775808, 9223372036854775809, 0.1, {"$date": "2024-01-01T00:00:00.0001Z"}]})");
  JsonDocuments reader(rounded);
  trial.Expect(reader.Next().ok() && reader.inexact() == 2, "rounded values are miscounted");
}

void CheckDateText(Trial& trial) {
  const std::string text =
      trial.DrawFallibly("'<calendar-day>T<time><offset>' | !'<day>`x`'").text();
  const auto date = ParseDate(text);
  if (!trial.Parsed(date.status())) return;
  trial.Same("date", Value::Date(date->ms), ModelDate(text));
  trial.Same("loss of digits", date->is_cut,
             absl::StrContains(text, "1234") || absl::StrContains(text, "12304"));
}

}  // namespace lockstep::docs::queries
