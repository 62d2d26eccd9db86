#include "docs-memory/aggregate/pipeline.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct StageRule final {
  std::string_view name;
  ParsedStage (*parse)(const Element& stage, const StageScope& scope);
};

constexpr StageRule kStageRules[] = {
    {"$match", ParseMatch},
    {"$group", ParseGroup},
    {"$sort", ParseSort},
    {"$skip", ParseSkipOrLimit},
    {"$limit", ParseSkipOrLimit},
    {"$project", ParseProjectOrSet},
    {"$addFields", ParseProjectOrSet},
    {"$set", ParseProjectOrSet},
    {"$unset", ParseUnset},
    {"$replaceRoot", ParseReplaceRoot},
    {"$replaceWith", ParseReplaceRoot},
    {"$unwind", ParseUnwind},
    {"$facet", ParseFacet},
    {"$lookup", ParseLookup},
    {"$graphLookup", ParseGraphLookup},
    {"$unionWith", ParseUnionWith},
    {"$bucket", ParseBucket},
    {"$bucketAuto", ParseBucketAuto},
    {"$sample", ParseSample},
    {"$setWindowFields", ParseSetWindowFields},
};

ParsedStage ParseStage(const Element& stage, const StageScope& scope) {
  if (stage.name == "$out" || stage.name == "$merge")
    return BadOperand(stage, "works only as the last stage of the command aggregate");
  std::string known = "no such stage; there are ";
  for (const StageRule& rule : kStageRules) {
    if (rule.name == stage.name) return rule.parse(stage, scope);
    known.append(rule.name).append(", ");
  }
  return Error(ErrorCode::kQuery, stage.name, "", known + "$count, $sortByCount");
}

// A stage before it is parsed.
struct RawStage final {
  std::string_view name;
  Value operand;
};

// Appends the stage, or the stages that it is short for.
absl::Status AppendExpanded(const Element& stage, std::vector<RawStage>& stages) {
  const Document counter{{"$sum", 1}};
  if (stage.name == "$count") {
    ASSIGN_OR_RETURN(const Path name, ParseFieldPath(stage.name, stage.value));
    if (name.size() > 1) return BadOperand(stage, "needs a name without '.'");
    stages.push_back({"$group", Document{{"_id", Value()}, {"count", counter}}});
    stages.push_back({"$replaceWith", Document{{name[0], "$count"}}});
  } else if (stage.name == "$sortByCount") {
    const bool is_path = stage.value.is(Type::kString) && stage.value.string().starts_with('$');
    if (!is_path && !IsOperatorCall(stage.value))
      return BadOperand(stage, "needs a path that starts with '$', or an operator");
    stages.push_back({"$group", Document{{"_id", stage.value}, {"count", counter}}});
    stages.push_back({"$sort", Document{{"count", -1}}});
  } else {
    stages.push_back({stage.name, stage.value});
  }
  return absl::OkStatus();
}

// Moves the conditions without $expr from a leading $match into the scan, where indexes apply.
// Expressions stay in the pipeline, which has their variables and their budget.
absl::Status PushDownMatch(std::vector<RawStage>& stages, const StageScope& scope,
                           ScanRequest& scan) {
  if (stages.empty() || stages[0].name != "$match" || stages[0].operand.type() != Type::kDocument)
    return absl::OkStatus();
  std::string scanned;
  std::string kept;
  Writer scanned_writer(scanned);
  Writer kept_writer(kept);
  for (const Element& condition : ListElements(stages[0].operand)) {
    const Document alone{{condition.name, condition.value}};
    ASSIGN_OR_RETURN(const Filter filter,
                     Filter::Parse(alone.view(), FilterWords::kAll, scope.variables));
    (filter.has_expression() ? kept_writer : scanned_writer).Append(condition);
  }
  scanned_writer.Finish();
  kept_writer.Finish();
  scan.filter = Document::FromBytes(std::move(scanned));
  stages[0].operand = Value::Of(Type::kDocument, std::move(kept));
  if (CountElements(stages[0].operand) == 0) stages.erase(stages.begin());
  // The limits of a filter apply to its conditions together.
  return Filter::Parse(scan.filter.view()).status();
}

// How many documents the stages read if they start with $skip and $limit; else 0.
int64_t InputsWanted(std::span<const RawStage> stages) {
  int64_t wanted = 0;
  for (const RawStage& stage : stages) {
    const int64_t count = WholeNumberOf(stage.operand).value_or(-1);
    if (count < 0 || __builtin_add_overflow(wanted, count, &wanted)) break;
    if (stage.name == "$limit") return wanted;
    if (stage.name != "$skip") break;
  }
  return 0;
}

size_t CountPatterns(ValueRef container) {
  size_t count = 0;
  ElementReader reader(container);
  for (Element field; reader.Next(&field);) {
    const bool names_pattern =
        field.name == "$regex" || field.name == "regex" || field.name == "pattern";
    if (names_pattern || field.value.is(Type::kRegex)) ++count;
    if (field.value.is_container()) count += CountPatterns(field.value);
  }
  return count;
}

class ResultStream final : public DocumentStream {
 public:
  ResultStream(std::shared_ptr<const PipelinePlan> plan, std::string collection, PipelineRun run)
      : plan_(std::move(plan)), collection_(std::move(collection)), run_(std::move(run)) {}

  Pulled Next(Fiber& fiber) override {
    RETURN_IF_ERROR(failure_);
    Pulled result = Compute(fiber);
    failure_ = result.status();
    return result;
  }

 private:
  Pulled Compute(Fiber& fiber) {
    if (results_ == nullptr) {
      ASSIGN_OR_RETURN(results_, RunOverCollection(fiber, *plan_, collection_, run_));
    }
    ASSIGN_OR_RETURN(std::optional<Document> result, results_->Next(fiber));
    if (!result && base::AreCostlyChecksOn()) {
      CHECK_EQ(run_.memory_bytes, 0u) << "a finished stage holds memory";
      CHECK(run_.context.variables.empty());
    }
    if (!result) return result;
    if (result->bytes().size() > kDocumentBytesHardMax)
      return Error(ErrorCode::kDocTooLarge, "", "",
                   "a result exceeds 16 MiB: use $unwind, $slice or $project");
    RETURN_IF_ERROR(run_.work().ChargeBytes(result->bytes().size()));
    return result;
  }

  const std::shared_ptr<const PipelinePlan> plan_;
  const std::string collection_;
  PipelineRun run_;
  std::unique_ptr<DocumentStream> results_;
  absl::Status failure_;
};

}  // namespace

absl::StatusOr<PipelinePlan> ParsePipeline(const Element& pipeline, PipelineInput input,
                                           StageScope scope) {
  if (!pipeline.value.is(Type::kArray)) return BadOperand(pipeline, "needs an array of stages");
  scope.stage_count += std::max<size_t>(1, CountElements(pipeline.value));
  if (scope.stage_count > Pipeline::kStagesMax || scope.nesting++ > Pipeline::kNestingMax)
    return Error(ErrorCode::kQuery, pipeline.name, "",
                 "a pipeline has at most 1000 stages, and 8 levels of $facet and $lookup");
  std::vector<RawStage> stages;
  for (const auto& [position, stage] : ListElements(pipeline.value)) {
    if (!stage.is(Type::kDocument) || CountElements(stage) != 1)
      return BadOperand({pipeline.name, stage},
                        "a stage is a document with one field, such as {$match: {...}}");
    RETURN_IF_ERROR(AppendExpanded(ListElements(stage)[0], stages));
  }
  PipelinePlan plan;
  if (input == PipelineInput::kCollection) RETURN_IF_ERROR(PushDownMatch(stages, scope, plan.scan));
  for (size_t i = 0; i < stages.size(); ++i) {
    scope.outputs_wanted = InputsWanted(std::span(stages).subspan(i + 1));
    ASSIGN_OR_RETURN(plan.stages.emplace_back(),
                     ParseStage({stages[i].name, stages[i].operand}, scope));
    if (i > 0 || stages[i].name != "$sort") continue;
    plan.scan.sort = Document::FromBytes(std::string(stages[i].operand.ref().bytes));
    plan.scan.limit = scope.outputs_wanted;
  }
  return plan;
}

absl::StatusOr<Pipeline> Pipeline::Parse(const std::vector<Document>& stages) {
  ArrayBuilder list;
  for (const Document& stage : stages) {
    list.Add(stage.ref());
    if (list.bytes() > kBytesMax)
      return Error(ErrorCode::kQuery, "pipeline", "",
                   "exceeds 1 MiB: put long lists into a collection and use $lookup");
  }
  const Value pipeline = list.Finish();
  RETURN_IF_ERROR(CheckComputed(pipeline));
  // A compiled pattern can take megabytes.
  constexpr size_t kPatternsMax = 100;
  if (CountPatterns(pipeline) > kPatternsMax)
    return Error(ErrorCode::kQuery, "pipeline", "",
                 "has more than 100 regular expressions: join them with '|'");
  size_t stage_count = 0;
  ASSIGN_OR_RETURN(PipelinePlan plan, ParsePipeline({"pipeline", pipeline},
                                                    PipelineInput::kCollection, {stage_count}));
  return Pipeline(std::make_shared<const PipelinePlan>(std::move(plan)));
}

std::unique_ptr<DocumentStream> Pipeline::Run(PipelineSource& source, std::string collection,
                                              int64_t now_ms, const PipelineLimits& limits) const {
  PipelineRun run{source, {WorkBudget(limits.work_steps), now_ms}, limits.memory_bytes};
  run.random_state = limits.seed ^ static_cast<uint64_t>(now_ms);
  return std::make_unique<ResultStream>(plan_, std::move(collection), std::move(run));
}

}  // namespace lockstep::docs
