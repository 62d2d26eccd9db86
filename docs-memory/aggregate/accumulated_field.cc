#include "docs-memory/aggregate/accumulated_field.h"

#include <string_view>
#include <utility>

#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "docs-memory/query/selection.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Accumulators with named operands, all of which are required.
constexpr std::pair<std::string_view, std::string_view> kSelectionOperands[] = {
    {"$firstN", "input n"},       {"$lastN", "input n"},
    {"$minN", "input n"},         {"$maxN", "input n"},
    {"$top", "output sortBy"},    {"$topN", "output sortBy n"},
    {"$bottom", "output sortBy"}, {"$bottomN", "output sortBy n"},
    {"$median", "input method"},  {"$percentile", "input method p"}};

absl::StatusOr<AccumulatedField> ParseSelectionField(std::string_view name, const Element& call,
                                                     std::string_view names,
                                                     const StageScope& scope) {
  ASSIGN_OR_RETURN(const NamedOperands operands, ReadNamedOperands(call, names, SIZE_MAX));
  Value source = *operands[0];
  std::shared_ptr<SortSpec> order;
  if (const auto sort = FindField(call.value, "sortBy")) {
    if (!sort->is(Type::kDocument)) return BadOperand(call, "'sortBy' needs {field: 1 or -1, ...}");
    order = std::make_shared<SortSpec>();
    ASSIGN_OR_RETURN(*order, SortSpec::Parse(sort->bytes));
    source = Value::Array({"$$ROOT", source});
  }
  const auto make = [op = std::string(call.name), given = Value(call.value), order] {
    if (const auto method = FindField(given, "method"))
      return MakePercentiles(*method, FindField(given, "p"));
    return MakeSelection(op, FindField(given, "n").value_or(Value(1)), order.get());
  };
  RETURN_IF_ERROR(make().status());
  ASSIGN_OR_RETURN(Expression input, Expression::Parse(source, scope.variables));
  return AccumulatedField{std::string(name), std::move(input), [make] { return *make(); }};
}

}  // namespace

absl::StatusOr<AccumulatedField> ParseAccumulatedField(const Element& field,
                                                       const StageScope& scope) {
  Element call;
  if (IsOperatorCall(field.value) && CountElements(field.value) == 1)
    call = ListElements(field.value)[0];
  std::string known(kAccumulatorNames);
  for (const auto& [op, names] : kSelectionOperands) {
    if (op == call.name) return ParseSelectionField(field.name, call, names, scope);
    known.append(", ").append(op);
  }
  const Value one(1);
  if (call.name == "$count" && call.value == Document().ref()) call = {"$sum", one};
  if (MakeAccumulator(call.name) == nullptr)
    return BadOperand(field, "needs one accumulator: {$count: {}}, " + known);
  if (call.value.is(Type::kArray))
    return BadOperand(field, "an accumulator takes one expression, not an array");
  ASSIGN_OR_RETURN(Expression input, Expression::Parse(call.value, scope.variables));
  return AccumulatedField{std::string(field.name), std::move(input),
                          [op = std::string(call.name)] { return MakeAccumulator(op); }};
}

}  // namespace lockstep::docs
