// Pipelines against QueryModel, also with a failing source and with tight limits.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/filter.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

class ModelSource final : public PipelineSource {
 public:
  ModelSource(const Term& collections, Trial& trial)
      : collections_(collections), can_sort_(trial.OneIn(2)), has_indexes_(trial.OneIn(2)) {}

  absl::StatusOr<std::unique_ptr<DocumentStream>> Scan(Fiber& /*fiber*/, const ScanRequest& request,
                                                       WorkBudget& work) override {
    RETURN_IF_ERROR(Step());
    work.Every(0, [this](uint64_t) { return Step(); });
    ASSIGN_OR_RETURN(const Filter filter, Filter::Parse(request.filter.view()));
    CHECK(!filter.has_expression() && (can_sort_ || request.sort.empty()));
    const Terms rows = Where(collections_[request.collection].items(),
                             [&](const Term& row) { return filter.Matches(row.ref().bytes); });
    return std::make_unique<Rows>(
        *this, Take(ModelSort(rows, request.sort), request.limit == 0 ? INT64_MAX : request.limit));
  }
  bool CanSort() const override { return can_sort_; }
  bool HasIndex(std::string_view /*collection*/, std::string_view /*field*/) const override {
    return has_indexes_;
  }

  // Each scan, read and charge of work is a step.
  Term Run(Fiber& fiber, const Pipeline& pipeline, const PipelineLimits& limits,
           size_t failing_step = SIZE_MAX) {
    steps_ = 0;
    failing_step_ = failing_step;
    const auto stream = pipeline.Run(*this, "c", QueryModel::kNowMs, limits);
    for (Terms rows;;) {
      const Term row = stream->Next(fiber);
      if (row.is_refusal()) return stream->Next(fiber);  // which repeats it
      if (!row.exists()) return Term::Array(rows);
      rows.push_back(row);
    }
  }
  size_t steps() const { return steps_; }

 private:
  struct Rows final : DocumentStream {
    Rows(ModelSource& from, Terms all) : source(from), rows(std::move(all)) {}
    absl::StatusOr<std::optional<Document>> Next(Fiber& /*fiber*/) override {
      RETURN_IF_ERROR(source.Step());
      return at < rows.size() ? std::optional(rows[at++].document()) : std::nullopt;
    }
    std::optional<int64_t> text_score() const override {
      const Term score = rows[at - 1]["score"];
      return score.exists() ? std::optional(score.whole() << 16) : std::nullopt;
    }

    ModelSource& source;
    const Terms rows;
    size_t at = 0;
  };

  absl::Status Step() {
    return steps_++ == failing_step_ ? absl::UnavailableError("injected") : absl::OkStatus();
  }

  const Term collections_;
  const bool can_sort_;
  const bool has_indexes_;
  size_t steps_ = 0;
  size_t failing_step_ = SIZE_MAX;
};

Term DrawRows(Trial& trial, size_t count, const char* fields = "<fields>") {
  Terms rows;
  while (rows.size() < count)
    rows.push_back(trial.Draw(absl::StrCat("{'_id': ", rows.size(), fields, "}")));
  return Term::Array(rows);
}

// A text score stays with its row until a stage groups.
void CheckScores(Fiber& fiber, Trial& trial) {
  const Term rows = DrawRows(trial, 4, ", 'score': <digit>.0");
  const Term stage = trial.Draw(
      "{'$sample': {'size': 4}} | {'$lookup': {'from': 'c', 'as': 'z', 'pipeline': []}} | "
      "{'$group': {'_id': 1}} | "
      "{'$bucketAuto': {'groupBy': 1, 'buckets': 1}} | {'$setWindowFields': {'output': {}}}");
  const Term rest = trial.Draw(
      "[{'$sort': {'s': {'$meta': 'textScore'}, '_id': 1}}, {'$project': {'score': {'$meta': "
      "'textScore'}}}]");
  const Pipeline pipeline =
      Pipeline::Parse(Term::Array(Joined({stage}, rest.items())).documents()).value();
  trial.Same("scores", ModelSource(Term::Object({{"c", rows}}), trial).Run(fiber, pipeline, {}),
             stage["$sample"].Or(stage["$lookup"]).exists()
                 ? Term::Array(ModelSort(rows.items(), Document{{"score", -1}}))
                 : Term::Refusal("E_QUERY"));
}

// A stage that holds all rows must count them, and one that holds few must release the others.
void CheckMemory(Fiber& fiber, Trial& trial) {
  const Term rows =
      DrawRows(trial, 8, absl::StrCat(", 's': '", std::string(1000, 's'), "'").c_str());
  const bool holds_all = trial.OneIn(2);
  const Term stages = trial.Draw(absl::StrCat(
      "[{'$skip': 0}, ",
      trial.Text(
          holds_all
              ? "{'$sort': {'_id': 1}} | {'$group': {'_id': '$$ROOT'}} | {'$group': {'_id': 1, "
                "'a': {'$push': '$s'}}} | {'$group': {'_id': '$_id', 'a': {'$last': '$s'}}} | "
                "{'$group': {'_id': '$_id', 'a': {'$mergeObjects': '$$ROOT'}}} | {'$group': "
                "{'_id': 1, 'a': {'$lastN': {'input': '$s', 'n': 8}}}} | "
                "{'$facet': {'a': []}} | {'$setWindowFields': {'output': {}}} | {'$bucketAuto': "
                "{'groupBy': 1, 'buckets': 1}} | {'$lookup': {'from': 'c', 'as': 'z', 'pipeline': "
                "[]}}"
              : "{'$sort': {'_id': -1}}, {'$skip': 1}, {'$limit': 1} | {'$unwind': '$s'} | "
                "{'$group': {'_id': 1, 'a': {'$lastN': {'input': '$s', 'n': 1}}, 'b': "
                "{'$mergeObjects': '$$ROOT'}}} | "
                "{'$lookup': {'from': 'c', 'as': 'z', 'let': {'v': '$s'}, 'pipeline': [{'$limit': "
                "1}]}}"),
      "]"));
  const Term result =
      ModelSource(Term::Object({{"c", rows}}), trial)
          .Run(fiber, Pipeline::Parse(stages.documents()).value(), {.memory_bytes = 5000});
  trial.Same("verdict on memory", result.is_refusal(), holds_all);
}

void CheckInterruptions(Fiber& fiber, Trial& trial, ModelSource& source, const Pipeline& pipeline,
                        const Term& result) {
  const size_t steps = source.steps();
  for (int i = 0; i < 4; ++i)
    trial.Same("result after a failed step", source.Run(fiber, pipeline, {}, trial.Below(steps)),
               Term::Refusal("UNAVAILABLE"));
  const Term exceeded = Term::Refusal("E_QUERY_LIMIT");
  trial.Same("result without work", source.Run(fiber, pipeline, {.work_steps = steps / 4}),
             exceeded);
  const Term tight = source.Run(fiber, pipeline, {.memory_bytes = trial.Below(1000)});
  if (tight != exceeded) trial.Same("result with little memory", tight, result);
}

// The product need not evaluate a row that a later $limit cuts off, or that its scan leaves out.
bool MaySkipFailingRow(const Term& collections, const Term& stages) {
  const Terms all = stages.items();
  int64_t passed = 0;
  for (; passed + 1 < std::ssize(all); ++passed) {
    QueryModel model(collections);
    const Terms rows =
        model.Aggregate(Term::Array(Take(all, passed + 1)), collections["c"].items());
    if (model.Outcome(Term::Array(rows)).is_refusal()) break;
  }
  const std::string rest = Term::Array(Slice(all, passed)).Show();
  return absl::StrContains(rest, "$limit") || absl::StrContains(rest, "$expr");
}

}  // namespace

void CheckPipeline(Fiber& fiber, Trial& trial) {
  if (trial.OneIn(12))
    return trial.OneIn(2) ? CheckScores(fiber, trial) : CheckMemory(fiber, trial);
  const Term stages = trial.DrawFallibly("[<step>] | [<step+>]");
  const auto pipeline = Pipeline::Parse(stages.documents());
  if (!trial.Parsed(pipeline.status())) return;
  const Term own = DrawRows(trial, trial.Below(8));
  const Term collections = Term::Object({{"c", own}, {"d", DrawRows(trial, 4)}});
  ModelSource source(collections, trial);
  QueryModel model(collections);
  const Term found = source.Run(fiber, *pipeline, {});
  const Term expected = model.Outcome(Term::Array(model.Aggregate(stages, own.items())));
  if (!expected.is_refusal()) {
    trial.Same("results", found, expected);
  } else if (!found.is_refusal()) {
    trial.Expect(
        sim::Exempts(MaySkipFailingRow(collections, stages), {"exemption.failing_row_skipped"}),
        "a pipeline hides an error");
  }
  CheckInterruptions(fiber, trial, source, *pipeline, found);
  const auto damaged = Pipeline::Parse(trial.Damage(stages).documents());
  if (damaged.ok())
    trial.Expect(
        ParseDocument(source.Run(fiber, *damaged, {.work_steps = 5000}).document().view()).ok(),
        "a damaged pipeline has a malformed result");
}

}  // namespace lockstep::docs::queries
