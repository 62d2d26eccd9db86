// $group.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/accumulated_field.h"
#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct Grouping final {
  Expression key;
  std::vector<AccumulatedField> fields = {};
};

// Returns the groups in the order of their keys.
class GroupStage final : public Stage {
 public:
  GroupStage(const Grouping& spec, PipelineRun& run)
      : spec_(spec), run_(run), memory_(run, "$group") {}

  absl::Status Push(Fiber& /*fiber*/, Document document) override {
    ASSIGN_OR_RETURN(const MaybeValue id, spec_.key.Evaluate(document.view(), run_.context));
    const auto [entry, is_new] = groups_.try_emplace(KeyOf(OrNull(id)));
    Group& group = entry->second;
    if (is_new) {
      group.id = OrNull(id);
      for (const AccumulatedField& field : spec_.fields)
        group.accumulators.push_back(field.start());
      RETURN_IF_ERROR(memory_.Grow(FixedBytes(entry->first, group)));
      for (const auto& accumulator : group.accumulators)
        RETURN_IF_ERROR(memory_.Grow(accumulator->bytes()));
    }
    for (size_t i = 0; i < spec_.fields.size(); ++i) {
      ASSIGN_OR_RETURN(const MaybeValue value,
                       spec_.fields[i].input.Evaluate(document.view(), run_.context));
      Accumulator& accumulator = *group.accumulators[i];
      memory_.Shrink(accumulator.bytes());
      RETURN_IF_ERROR(accumulator.Add(value, run_.work()));
      RETURN_IF_ERROR(memory_.Grow(accumulator.bytes()));
    }
    return absl::OkStatus();
  }

  Pulled Pull(Fiber& /*fiber*/, bool is_input_over) override {
    if (!is_input_over || groups_.empty()) return std::optional<Document>();
    run_.context.text_score.reset();
    const auto entry = groups_.extract(groups_.begin());
    const Group& group = entry.mapped();
    memory_.Shrink(FixedBytes(entry.key(), group));
    std::string bytes;
    Writer writer(bytes);
    writer.Append("_id", group.id);
    for (size_t i = 0; i < spec_.fields.size(); ++i) {
      memory_.Shrink(group.accumulators[i]->bytes());
      writer.Append(spec_.fields[i].name, group.accumulators[i]->Finish());
    }
    writer.Finish();
    return Document::FromBytes(std::move(bytes));
  }

 private:
  struct Group final {
    Value id;
    std::vector<std::unique_ptr<Accumulator>> accumulators;
  };

  static size_t FixedBytes(const std::string& key, const Group& group) {
    return key.size() + group.id.ref().bytes.size() +
           (1 + group.accumulators.size()) * MemoryLease::kEntryBytes;
  }

  const Grouping& spec_;
  PipelineRun& run_;
  MemoryLease memory_;
  std::map<std::string, Group> groups_;
};

// MongoDB reads a missing value as null in a key of one field, but not in a key of several.
Value GroupKeyOf(ValueRef id) {
  if (!id.is(Type::kDocument) || CountElements(id) != 1 || IsOperatorCall(id)) return id;
  const Element field = ListElements(id)[0];
  return Document{{field.name, Document{{"$ifNull", Value::Array({field.value, Value()})}}}};
}

}  // namespace

ParsedStage ParseGroup(const Element& stage, const StageScope& scope) {
  const auto id = stage.value.is(Type::kDocument) ? FindField(stage.value, "_id") : std::nullopt;
  if (!id)
    return BadOperand(stage, "needs an _id: the expression to group by, or null for one group");
  RETURN_IF_ERROR(CheckOutputNames(stage.name, stage.value));
  ASSIGN_OR_RETURN(Expression key, Expression::Parse(GroupKeyOf(*id), scope.variables));
  Grouping spec{std::move(key)};
  for (const Element& field : ListElements(stage.value)) {
    if (field.name == "_id") continue;
    ASSIGN_OR_RETURN(AccumulatedField parsed, ParseAccumulatedField(field, scope));
    spec.fields.push_back(std::move(parsed));
  }
  return PlanOf<GroupStage>(std::move(spec));
}

}  // namespace lockstep::docs
