// Expression operators on arrays, sets and documents.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/bson/compare.h"
#include "docs-memory/query/accumulator.h"
#include "docs-memory/query/expression_node.h"
#include "docs-memory/query/shape.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

Value ArrayOfElements(std::span<const Element> elements) {
  ArrayBuilder array;
  for (const Element& element : elements) array.Add(element.value);
  return array.Finish();
}

// A negative index counts from the end.
MaybeValue ElementAt(ValueRef array, int64_t index) {
  const std::vector<Element> elements = ListElements(array);
  if (index < 0) index += std::ssize(elements);
  if (index < 0 || index >= std::ssize(elements)) return std::nullopt;
  return Value(elements[static_cast<size_t>(index)].value);
}

// The first position of the value in [start, end), or -1.
int64_t PositionOf(ValueRef array, const MaybeValue& value, int64_t start, int64_t end) {
  ElementReader reader(array);
  Element element;
  for (int64_t i = 0; value && i < end && reader.Next(&element); ++i) {
    if (i >= start && Equal(element.value, *value)) return i;
  }
  return -1;
}

Evaluated ApplySize(OperatorCall& call) {
  return Value(static_cast<int32_t>(CountElements(call[0])));
}
Evaluated ApplyElemAt(OperatorCall& call) { return ElementAt(call[0], call.Integer(1)); }
Evaluated ApplyFirst(OperatorCall& call) { return ElementAt(call[0], 0); }
Evaluated ApplyLast(OperatorCall& call) { return ElementAt(call[0], -1); }
Evaluated ApplyIn(OperatorCall& call) {
  return Value(PositionOf(call[1], call.operand(0), 0, INT64_MAX) >= 0);
}

Evaluated ApplyIndexOfArray(OperatorCall& call) {
  if (call[0].is_null()) return Value();
  if (!call[0].is(Type::kArray)) return call.Needs("an array", call[0]);
  return NarrowestInteger(PositionOf(call[0], call.operand(1), call.Has(2) ? call.Integer(2) : 0,
                                     call.Has(3) ? call.Integer(3) : INT64_MAX));
}

Evaluated ApplyConcatArrays(OperatorCall& call) {
  ArrayBuilder all;
  for (size_t i = 0; i < call.size(); ++i) {
    for (const Element& element : ListElements(call[i])) all.Add(element.value);
  }
  return all.Finish();
}

Evaluated ApplySlice(OperatorCall& call) {
  const std::vector<Element> elements = ListElements(call[0]);
  const int64_t size = std::ssize(elements);
  int64_t start = call.Integer(1);
  int64_t count = call.Has(2) ? call.Integer(2) : size;
  if (call.Has(2) && count <= 0) return call.Needs("a positive count", call[2]);
  if (!call.Has(2) && start >= 0) count = std::exchange(start, 0);
  start = std::clamp<int64_t>(start < 0 ? size + start : start, 0, size);
  return ArrayOfElements(std::span(elements).subspan(
      static_cast<size_t>(start), static_cast<size_t>(std::min(count, size - start))));
}

Evaluated ApplyReverse(OperatorCall& call) {
  std::vector<Element> elements = ListElements(call[0]);
  std::reverse(elements.begin(), elements.end());
  return ArrayOfElements(elements);
}

Evaluated ApplyRange(OperatorCall& call) {
  const int64_t end = call.Integer(1);
  const int64_t step = call.Has(2) ? call.Integer(2) : 1;
  if (step == 0) return call.Needs("a step that is not zero", call[2]);
  ArrayBuilder range;
  for (int64_t i = call.Integer(0); step > 0 ? i < end : i > end;) {
    range.Add(NarrowestInteger(i));
    RETURN_IF_ERROR(call.work().Charge(1));
    RETURN_IF_ERROR(CheckComputedBytes(range.bytes()));
    if (__builtin_add_overflow(i, step, &i)) break;
  }
  return range.Finish();
}

// Charges for putting the operands' elements into a tree, and bounds the size of that tree.
absl::Status ChargeForTree(OperatorCall& call) {
  constexpr size_t kNodeBytes = 64;
  constexpr size_t kNodeSteps = 4;
  size_t elements = 0;
  for (size_t i = 0; i < call.size(); ++i) {
    if (call[i].is_container()) elements += CountElements(call[i]);
  }
  RETURN_IF_ERROR(CheckComputedBytes(elements * kNodeBytes));
  return call.work().Charge(elements * kNodeSteps);
}

Evaluated ApplySortArray(OperatorCall& call) {
  RETURN_IF_ERROR(ChargeForTree(call));
  SortSpec fields;
  if (call[1].is(Type::kDocument)) {
    ASSIGN_OR_RETURN(fields, SortSpec::Parse(call[1].bytes));
  }
  const int64_t direction = WholeNumberOf(call[1]).value_or(0);
  if (fields.empty() && direction != 1 && direction != -1)
    return call.Needs("1, -1 or {field: 1 or -1} as 'sortBy'", call[1]);
  const Document empty;
  std::multimap<std::string, ValueRef> sorted;
  for (const auto& [name, value] : ListElements(call[0])) {
    std::string key =
        fields.empty() ? KeyOf(value)
                       : fields.KeyOf(value.is(Type::kDocument) ? value.bytes : empty.view(), "");
    if (direction == -1) Invert(key, 0);
    sorted.emplace(std::move(key), value);
  }
  ArrayBuilder array;
  for (const auto& [key, value] : sorted) array.Add(value);
  return array.Finish();
}

Evaluated MapElements(OperatorCall& call, ValueRef input) {
  ArrayBuilder mapped;
  ElementReader reader(input);
  for (Element element; reader.Next(&element);) {
    call.Bind(0, Value(element.value));
    ASSIGN_OR_RETURN(const MaybeValue value, call.Evaluate(1, input.bytes.size() + mapped.bytes()));
    mapped.Add(OrNull(value));
  }
  return mapped.Finish();
}

Evaluated FilterElements(OperatorCall& call, ValueRef input) {
  ASSIGN_OR_RETURN(const MaybeValue limit, call.Evaluate(2, input.bytes.size()));
  int64_t left = IsNullish(limit) ? INT64_MAX : WholeNumberOf(*limit).value_or(0);
  if (left < 1) return call.Needs("a positive whole number as 'limit'", *limit);
  ArrayBuilder kept;
  ElementReader reader(input);
  for (Element element; left > 0 && reader.Next(&element);) {
    call.Bind(0, Value(element.value));
    ASSIGN_OR_RETURN(const MaybeValue condition,
                     call.Evaluate(1, input.bytes.size() + kept.bytes()));
    if (!IsTruthy(condition)) continue;
    kept.Add(element.value);
    --left;
  }
  return kept.Finish();
}

Evaluated ReduceElements(OperatorCall& call, ValueRef input) {
  Evaluated value = call.Evaluate(2, input.bytes.size());
  ElementReader reader(input);
  for (Element element; value.ok() && reader.Next(&element);) {
    const size_t held_bytes = input.bytes.size() + OrNull(*value).bytes.size();
    call.Bind(0, Value(element.value));
    call.Bind(1, std::move(*value));
    value = call.Evaluate(1, held_bytes);
  }
  return value;
}

template <Evaluated (*kLoop)(OperatorCall&, ValueRef)>
Evaluated ApplyLoop(OperatorCall& call) {
  ASSIGN_OR_RETURN(const MaybeValue input, call.Evaluate(0));
  if (IsNullish(input)) return Value();
  if (input->type() != Type::kArray) return call.Needs("an array", *input);
  return kLoop(call, *input);
}

// A single operand that is an array stands for its elements.
Evaluated ApplyAccumulator(OperatorCall& call) {
  const std::unique_ptr<Accumulator> accumulator = MakeAccumulator(call.name());
  if (call.size() == 1 && call[0].is(Type::kArray)) {
    for (const Element& element : ListElements(call[0]))
      RETURN_IF_ERROR(accumulator->Add(Value(element.value), call.work()));
  } else {
    for (size_t i = 0; i < call.size(); ++i)
      RETURN_IF_ERROR(accumulator->Add(call.operand(i), call.work()));
  }
  return accumulator->Finish();
}

Evaluated ApplyElementsTrue(OperatorCall& call) {
  const bool decisive = call.name() == "$anyElementTrue";
  for (const Element& element : ListElements(call[0])) {
    if (IsTruthy(Value(element.value)) == decisive) return Value(decisive);
  }
  return Value(!decisive);
}

// A distinct value among the operands of a set operator.
struct SetMember final {
  ValueRef value;
  size_t last_operand = 0;
  size_t operands = 1;  // how many have it
};

Evaluated ApplySetOperator(OperatorCall& call) {
  RETURN_IF_ERROR(ChargeForTree(call));
  std::map<std::string, SetMember> members;
  for (size_t i = 0; i < call.size(); ++i) {
    for (const auto& [name, value] : ListElements(call[i])) {
      SetMember& member = members.emplace(KeyOf(value), SetMember{value, i}).first->second;
      if (std::exchange(member.last_operand, i) != i) ++member.operands;
    }
  }
  const std::string_view name = call.name();
  const bool subtracts = name == "$setDifference" || name == "$setIsSubset";
  std::vector<Element> kept;
  for (const auto& [key, member] : members) {
    if (name == "$setUnion" ||
        (subtracts ? member.last_operand == 0 : member.operands == call.size()))
      kept.push_back({"", member.value});
  }
  if (name == "$setIsSubset") return Value(kept.empty());
  if (name == "$setEquals") return Value(kept.size() == members.size());
  return ArrayOfElements(kept);
}

Evaluated ApplyGetField(OperatorCall& call) {
  if (call.Has(1) && !call.operand(1)) return MaybeValue();
  const ValueRef input = call.Has(1) ? call[1] : ValueRef{Type::kDocument, call.document()};
  if (input.is_null()) return Value();
  if (!input.is(Type::kDocument)) return MaybeValue();
  RETURN_IF_ERROR(call.work().ChargeBytes(input.bytes.size()));
  const auto field = FindField(input, call[0].string());
  return field ? MaybeValue(*field) : MaybeValue();
}

Evaluated ApplyObjectToArray(OperatorCall& call) {
  ArrayBuilder pairs;
  for (const auto& [name, value] : ListElements(call[0]))
    pairs.Add(Document{{"k", name}, {"v", value}}.ref());
  return pairs.Finish();
}

Evaluated ApplyArrayToObject(OperatorCall& call) {
  RETURN_IF_ERROR(ChargeForTree(call));
  DocumentMerger document;
  for (const auto& [position, pair] : ListElements(call[0])) {
    constexpr std::string_view kPair = "[name, value] or {k: name, v: value}";
    if (!pair.is_container() || CountElements(pair) != 2) return call.Needs(kPair, pair);
    const auto name = FindField(pair, pair.is(Type::kArray) ? "0" : "k");
    const auto value = FindField(pair, pair.is(Type::kArray) ? "1" : "v");
    if (!name || !value || !name->is(Type::kString)) return call.Needs(kPair, pair);
    if (name->string().find('\0') != std::string_view::npos)
      return call.Needs("a name without a zero byte", *name);
    document.Set(name->string(), *value);
  }
  return document.Finish();
}

// $setField, and $unsetField, which has no value.
Evaluated ApplySetField(OperatorCall& call) {
  if (call[1].is_null()) return Value();
  if (!call[1].is(Type::kDocument)) return call.Needs("a document", call[1]);
  const std::string_view name = call[0].string();
  if (name.find('\0') != std::string_view::npos)
    return call.Needs("a name without U+0000", call[0]);
  const bool sets = call.Has(2) && call.operand(2);
  DocumentMerger merged;
  for (const Element& field : ListElements(call[1])) {
    if (sets || field.name != name) merged.Set(field.name, field.value);
  }
  if (sets) merged.Set(name, call[2]);
  return merged.Finish();
}

Evaluated ApplyZip(OperatorCall& call) {
  std::vector<ElementReader> inputs;
  for (const Element& input : ListElements(call[0])) {
    if (input.value.is_null()) return Value();
    if (!input.value.is(Type::kArray)) return call.Needs("arrays as 'inputs'", input.value);
    inputs.emplace_back(input.value);
  }
  if (inputs.empty()) return call.Needs("at least one array", call[0]);
  for (ArrayBuilder rows;;) {
    ArrayBuilder row;
    for (ElementReader& input : inputs) {
      Element element;
      if (!input.Next(&element)) return rows.Finish();
      row.Add(element.value);
    }
    rows.Add(row.Finish());
  }
}

Evaluated ApplyBsonSize(OperatorCall& call) { return NarrowestInteger(std::ssize(call[0].bytes)); }

}  // namespace

std::span<const ExpressionOperator> ContainerOperators() {
  using enum ExpressionOperator::Mode;
  constexpr size_t kMany = ExpressionOperator::kMany;
  static constexpr ExpressionOperator kTable[] = {
      {"$size", ApplySize, kEager, 1, 1, "a"},
      {"$arrayElemAt", ApplyElemAt, kStrict, 2, 2, "ai"},
      {"$first", ApplyFirst, kStrict, 1, 1, "a"},
      {"$last", ApplyLast, kStrict, 1, 1, "a"},
      {"$in", ApplyIn, kEager, 2, 2, "*a"},
      {"$indexOfArray", ApplyIndexOfArray, kEager, 2, 4, "**u"},
      {"$concatArrays", ApplyConcatArrays, kStrict, 0, kMany, "a"},
      {"$slice", ApplySlice, kStrict, 2, 3, "ai"},
      {"$reverseArray", ApplyReverse, kStrict, 1, 1, "a"},
      {"$range", ApplyRange, kEager, 2, 3, "i"},
      {"$sortArray", ApplySortArray, kStrict, 2, 2, "a*", "input sortBy"},
      {"$map", ApplyLoop<MapElements>, kLazy, 2, 3, "*", "input in as"},
      {"$filter", ApplyLoop<FilterElements>, kLazy, 2, 4, "*", "input cond limit as"},
      {"$reduce", ApplyLoop<ReduceElements>, kLazy, 3, 3, "*", "input in initialValue"},
      {"$sum", ApplyAccumulator, kEager, 0, kMany},
      {"$avg", ApplyAccumulator, kEager, 0, kMany},
      {"$min", ApplyAccumulator, kEager, 0, kMany},
      {"$max", ApplyAccumulator, kEager, 0, kMany},
      {"$stdDevPop", ApplyAccumulator, kEager, 0, kMany},
      {"$stdDevSamp", ApplyAccumulator, kEager, 0, kMany},
      {"$mergeObjects", ApplyAccumulator, kEager, 0, kMany},
      {"$anyElementTrue", ApplyElementsTrue, kEager, 1, 1, "a"},
      {"$allElementsTrue", ApplyElementsTrue, kEager, 1, 1, "a"},
      {"$setUnion", ApplySetOperator, kStrict, 0, kMany, "a"},
      {"$setIntersection", ApplySetOperator, kStrict, 0, kMany, "a"},
      {"$setDifference", ApplySetOperator, kStrict, 2, 2, "a"},
      {"$setIsSubset", ApplySetOperator, kEager, 2, 2, "a"},
      {"$setEquals", ApplySetOperator, kEager, 2, kMany, "a"},
      {"$zip", ApplyZip, kStrict, 1, 1, "a", "inputs"},
      {"$bsonSize", ApplyBsonSize, kStrict, 1, 1, "o"},
      {"$setField", ApplySetField, kEager, 3, 3, "s*", "field input value"},
      {"$unsetField", ApplySetField, kEager, 2, 2, "s*", "field input"},
      {"$getField", ApplyGetField, kEager, 1, 2, "s*", "field input"},
      {"$objectToArray", ApplyObjectToArray, kStrict, 1, 1, "o"},
      {"$arrayToObject", ApplyArrayToObject, kStrict, 1, 1, "a"},
  };
  return kTable;
}

}  // namespace lockstep::docs
