// $bucket and $bucketAuto.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/accumulated_field.h"
#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct AutoBuckets final {
  Expression key;
  int64_t count = 0;
  std::vector<AccumulatedField> fields = {};
};

class BucketAutoStage final : public Stage {
 public:
  BucketAutoStage(const AutoBuckets& spec, PipelineRun& run)
      : spec_(spec), run_(run), memory_(run, "$bucketAuto") {}

  absl::Status Push(Fiber& /*fiber*/, Document document) override {
    ASSIGN_OR_RETURN(const MaybeValue value, spec_.key.Evaluate(document.view(), run_.context));
    std::string key = KeyOf(OrNull(value));
    RETURN_IF_ERROR(
        memory_.Grow(MemoryLease::kEntryBytes + 2 * key.size() + document.bytes().size()));
    rows_.emplace(std::move(key), Row{OrNull(value), std::move(document)});
    ++total_;
    return absl::OkStatus();
  }

  Pulled Pull(Fiber& /*fiber*/, bool is_input_over) override {
    if (!is_input_over || rows_.empty()) return std::optional<Document>();
    run_.context.text_score.reset();
    const int64_t share =
        ++made_ == spec_.count ? total_ : (total_ + spec_.count / 2) / spec_.count;
    const auto last =
        std::next(rows_.begin(), std::clamp<int64_t>(share, 1, std::ssize(rows_)) - 1);
    // Equal values stay in one bucket.
    const auto end = rows_.upper_bound(last->first);
    DocumentBuilder bucket;
    bucket.Add("_id", Document{{"min", rows_.begin()->second.value},
                               {"max", (end == rows_.end() ? last : end)->second.value}});
    MemoryLease held(run_, "$bucketAuto");
    for (const AccumulatedField& field : spec_.fields) {
      const auto accumulator = field.start();
      for (auto row = rows_.begin(); row != end; ++row) {
        ASSIGN_OR_RETURN(const MaybeValue value,
                         field.input.Evaluate(row->second.document.view(), run_.context));
        RETURN_IF_ERROR(accumulator->Add(value, run_.work()));
        RETURN_IF_ERROR(CheckComputedBytes(accumulator->bytes()));
      }
      RETURN_IF_ERROR(held.Grow(accumulator->bytes()));
      bucket.Add(field.name, accumulator->Finish());
    }
    rows_.erase(rows_.begin(), end);
    return bucket.Build();
  }

 private:
  struct Row final {
    Value value;
    Document document;
  };

  const AutoBuckets& spec_;
  PipelineRun& run_;
  MemoryLease memory_;
  std::multimap<std::string, Row> rows_;
  int64_t total_ = 0;
  int64_t made_ = 0;
};

absl::StatusOr<Document> BucketOutput(const Element& stage) {
  const auto output = FindField(stage.value, "output");
  if (!output) return Document{{"count", Document{{"$sum", 1}}}};
  if (!output->is(Type::kDocument) || FindField(*output, "_id"))
    return BadOperand(stage, "'output' must be a document without _id");
  RETURN_IF_ERROR(CheckOutputNames(stage.name, *output));
  return Document::FromBytes(std::string(output->bytes));
}

// The operand of a $switch that gives the bucket of $$value.
absl::StatusOr<Document> BucketSwitch(const Element& stage, ValueRef boundaries,
                                      std::optional<ValueRef> other) {
  if (!boundaries.is(Type::kArray) || CountElements(boundaries) < 2)
    return BadOperand(stage, "'boundaries' must be an array of at least two values");
  const std::vector<Element> bounds = ListElements(boundaries);
  ArrayBuilder branches;
  for (size_t i = 1; i < bounds.size(); ++i) {
    if (Compare(bounds[i - 1].value, bounds[i].value) >= 0)
      return BadOperand(stage, "'boundaries' must ascend");
    const Document low{{"$literal", bounds[i - 1].value}};
    const Document high{{"$literal", bounds[i].value}};
    const Value tests = Value::Array({Document{{"$lt", Value::Array({"$$value", high})}},
                                      Document{{"$gte", Value::Array({"$$value", low})}}});
    branches.Add(Document{{"case", Document{{"$and", tests}}}, {"then", low}}.ref());
  }
  if (!other) return Document{{"branches", branches.Finish()}};
  if (Compare(*other, bounds.front().value) >= 0 && Compare(*other, bounds.back().value) < 0)
    return BadOperand(stage, "'default' must lie outside of the boundaries");
  return Document{{"branches", branches.Finish()}, {"default", Document{{"$literal", *other}}}};
}

}  // namespace

ParsedStage ParseBucket(const Element& stage, const StageScope& scope) {
  ASSIGN_OR_RETURN(const NamedOperands operands,
                   ReadNamedOperands(stage, "groupBy boundaries default output", 2));
  ASSIGN_OR_RETURN(const Document cases, BucketSwitch(stage, *operands[1], operands[2]));
  ASSIGN_OR_RETURN(const Document output, BucketOutput(stage));
  const Document let{{"vars", Document{{"value", *operands[0]}}},
                     {"in", Document{{"$switch", cases}}}};
  DocumentBuilder group;
  group.Add("_id", Document{{"$let", let}});
  group.AddAll(output);
  return ParseGroup({stage.name, group.Build().ref()}, scope);
}

ParsedStage ParseBucketAuto(const Element& stage, const StageScope& scope) {
  ASSIGN_OR_RETURN(const NamedOperands operands,
                   ReadNamedOperands(stage, "groupBy buckets output", 2));
  ASSIGN_OR_RETURN(Expression key, Expression::Parse(*operands[0], scope.variables));
  AutoBuckets spec{std::move(key), WholeNumberOf(*operands[1]).value_or(0)};
  if (spec.count < 1) return BadOperand(stage, "'buckets' must be a whole number from 1 on");
  ASSIGN_OR_RETURN(const Document output, BucketOutput(stage));
  for (const Element& field : ListElements(output.ref())) {
    ASSIGN_OR_RETURN(AccumulatedField parsed, ParseAccumulatedField(field, scope));
    spec.fields.push_back(std::move(parsed));
  }
  return PlanOf<BucketAutoStage>(std::move(spec));
}

}  // namespace lockstep::docs
