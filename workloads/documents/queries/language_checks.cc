// Expressions, filters, projections and updates, against QueryModel.
#include <cstdint>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/expression.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/shape.h"
#include "docs-memory/update/diff.h"
#include "docs-memory/update/update.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

constexpr int kDocumentsPerQuery = 4;

// For input that the model does not know. The product must refuse it by a code, or give BSON.
void ExpectSound(Trial& trial, const Term& result) {
  trial.Expect(result.is_refusal() ? result.Show().starts_with("E_")
                                   : ParseDocument(Term::Array({result}).ref().bytes).ok(),
               "damaged input has a malformed result");
}

// Whichever charge of work fails, the evaluation must end with that failure.
void SweepCharges(Trial& trial, const Expression& expression, const Document& document) {
  for (size_t good = 0;; good += 1 + trial.Below(1 + good / 4)) {
    ExpressionContext context{WorkBudget(UINT64_MAX), QueryModel::kNowMs};
    size_t charges = 0;
    context.work.Every(
        0, [&](uint64_t) { return charges++ == good ? absl::CancelledError() : absl::OkStatus(); });
    const Term result = expression.Evaluate(document.view(), context);
    if (charges <= good ||
        !trial.Same("result after a cancellation", result, Term::Refusal("CANCELLED")))
      return;
  }
}

Term ApplyUpdate(const Term& request, const Term& document) {
  const auto update = Update::ParseWithPipeline(request["update"].document().view(),
                                                request["arrayFilters"].documents());
  if (!update.ok()) return Term::Of(update.status());
  const Filter filter = Filter::Parse(request["filter"].document().view()).value_or(Filter());
  return update->Apply(document.document(), {QueryModel::kNowMs, request["inserting"].is_true(),
                                             filter.empty() ? nullptr : &filter});
}

}  // namespace

void CheckExpression(Trial& trial) {
  const Term drawn = trial.DrawFallibly("<call>");
  const auto expression = Expression::Parse(drawn.ref());
  if (!trial.Parsed(expression.status())) return;
  const Document document = trial.Draw("<document>").document();
  QueryModel model;
  ExpressionContext context{WorkBudget(100'000), QueryModel::kNowMs};
  if (trial.OneIn(2)) {
    context.text_score = 98304;
    model.set_text_score(1.5);
  }
  trial.Same("value", expression->Evaluate(document.view(), context),
             model.Outcome(model.Evaluate(drawn, document)));
  trial.Expect(context.variables.empty(), "a variable outlives its expression");
  if (trial.OneIn(3)) SweepCharges(trial, *expression, document);
  ExpressionContext timeless{WorkBudget(1000)};
  const auto damaged = Expression::Parse(trial.Damage(drawn).ref());
  ExpectSound(trial, damaged.ok() ? damaged->Evaluate(document.view(), timeless)
                                  : Term::Of(damaged.status()));
}

void CheckFilter(Trial& trial) {
  const Term drawn =
      trial.DrawFallibly("<filter> | <filter> | {'<path>': <tests>} | {'$jsonSchema': <schema>}");
  const auto filter = Filter::Parse(drawn.ref().bytes);
  if (!trial.Parsed(filter.status())) return;
  const std::string json = drawn.Show();
  const auto uses = [&](const Term& op) { return absl::StrContains(json, op.text()); };
  trial.Same("portability", Filter::Parse(drawn.ref().bytes, FilterWords::kPortable).ok(),
             Where({"$expr", "$jsonSchema", "$comment", "$bits"}, uses).empty());
  const auto damaged = Filter::Parse(trial.Damage(drawn).document().view());
  QueryModel model;
  for (int i = 0; i < kDocumentsPerQuery; ++i) {
    const Document document = trial
                                  .Draw(i > 0 ? "<document>"
                                              : "{'a': <rare>, 'b': <regex>, 'n': <binary>, 'l': "
                                                "[<integer+>], 's': {'$symbol': <string>}}")
                                  .document();
    const Term expected = model.Outcome(model.Matches(drawn, document));
    trial.Same("match", filter->Test(document.view(), QueryModel::kNowMs), expected);
    if (expected.exists() && !uses("$$NOW"))
      trial.Same("match", filter->Matches(document.view()), expected);
    ExpressionContext context{WorkBudget(1000)};
    ExpectSound(
        trial, damaged.ok() ? damaged->Test(document.view(), context) : Term::Of(damaged.status()));
  }
}

// Parsing alone is cheap enough to reach the mistakes deep in the grammar.
void CheckSyntax(Trial& trial) {
  trial.Parsed(
      Pipeline::Parse(trial
                          .DrawFallibly("[{<stage>}] | [{<stage>}] | [{'$setWindowFields': "
                                        "{'sortBy': {'a': 1}, 'output': {'z': <windowed>}}}]")
                          .documents())
          .status());
  trial.Parsed(Update::Parse(Document{{"$set", Document{{"l.$[e]", 1}}}}.view(),
                             trial.DrawFallibly("<array-filters>").documents())
                   .status());
  const std::string name =
      trial.DrawFallibly("'a`zAZ09`' | 'z' | !'`a`{' | !'a:' | !'a@' | !'a_' | !'A'").text();
  trial.Parsed(ArrayFilters::Parse({Document{{name, 1}}}).status());
}

void CheckProjection(Trial& trial) {
  const Term drawn = trial.DrawFallibly("<projection>");
  const auto projection = Projection::Parse(drawn.ref().bytes);
  if (!trial.Parsed(projection.status())) return;
  const Term picking = trial.Draw("<picking> | <picking> | {'a': 1}");
  const Filter filter = Filter::Parse(picking.ref().bytes).value();
  trial.Same("use of $", projection->CheckFilter(filter).ok(),
             !drawn["l.$"].exists() || !picking["a"].exists());
  const auto damaged = Projection::Parse(trial.Damage(drawn).document().view());
  QueryModel model;
  for (int i = 0; i < kDocumentsPerQuery; ++i) {
    const Document document = trial.Draw("<document> | <document> | {`'l': <value>`}").document();
    trial.Same("projection", projection->Apply(document, filter),
               model.Outcome(model.Project(drawn, document, picking)));
    ExpectSound(trial, damaged.ok() ? damaged->Apply(document) : Term::Of(damaged.status()));
  }
}

void CheckUpdate(Trial& trial) {
  Term request = trial.Draw("{'filter': <picking>} | {'inserting': <bool>}");
  const Term update = trial.DrawFallibly("<update>");
  request = request.With("update", update);
  if (absl::StrContains(update.Show(), "$[e]"))
    request =
        request.With("arrayFilters", trial.has_mistake() ? trial.Draw("<array-filters>")
                                                         : trial.DrawFallibly("<array-filters>"));
  if (trial.has_mistake()) {
    trial.Parsed(Update::ParseWithPipeline(update.ref().bytes, request["arrayFilters"].documents())
                     .status());
    return;
  }
  trial.Same("kind of document", IsUpdate(update.document()), !update["$pipeline"].exists());
  QueryModel model;
  for (int i = 0; i < kDocumentsPerQuery; ++i) {
    const Term document = trial.Draw(i > 0 ? "<document>" : "{<fields>}");
    const Term found = ApplyUpdate(request, document);
    const Term expected = model.Outcome(model.Change(request, document));
    // It is not specified which of a stage's expressions fails first.
    if (!update["$pipeline"].exists() || !found.is_refusal() || !expected.is_refusal())
      trial.Same("update", found, expected);
    if (!absl::StrContains(update.Show(), "$range"))
      ExpectSound(trial, ApplyUpdate(trial.Damage(request), document));
  }
}

void CheckUpsert(Trial& trial) {
  const Term value = trial.Draw("<ordered>");
  const Term pair = trial.Draw(absl::StrReplaceAll(
      "[{'a.b': V, 'n': {<range>: 1}, 's': <regex>}, {'a': {'b': V}}] | [{'$and': [{'a': {'$eq': "
      "V}}, {'$or': [{'b': {'$in': [V]}}]}]}, {'a': V, 'b': V}] | "
      "[{'$or': [{'a': V}, {'a': 2}], 'b': {'$in': [V, 1]}, 's': {'$in': [<regex>]}}, {}] | [{'a': "
      "V, '$and': [{'a`.b`': 1}]}]",
      {{"V", value.Show()}}));
  trial.Same("seed of an upsert", UpsertSeed(Filter::Parse(pair["0"].ref().bytes).value()),
             pair["1"].Or(Term::Refusal("E_UPDATE")));
}

void CheckDiff(Trial& trial) {
  const char* const pattern =
      "{'_id': <digit>`, 'a': <object>`, 'b': {`, '_id': <sign>``, 'a': <object>`}`, 'c': {'a.b': "
      "<sign>}`} | {'_id': 1, 'c': {'`$``a`': 1}}";
  const Term from = trial.Draw(pattern);
  const Term to = trial.Draw(pattern);
  const Term changed =
      ApplyUpdate(Term::Object({{"update", Diff(from.document(), to.document())}}), from);
  for (const char* name : {"a", "b", "c"}) trial.Same("result of a diff", changed[name], to[name]);
  trial.Same("empty diff", Diff(to.document(), to.document()), Document());
  const Document dotted = to.With("a.b", 1).document();
  trial.Same("diff", trial.OneIn(2) ? Diff(dotted, {}) : Diff({}, dotted),
             Term::Refusal("E_FIELD_NAME"));
  trial.Same("smallest diff", Diff({{"x", from.ref()}}, {{"x", from.With("z", 1).ref()}}),
             trial.Draw("{'$set': {'x.z': 1}}"));
}

}  // namespace lockstep::docs::queries
