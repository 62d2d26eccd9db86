// Expression operators that compare, branch and bind variables.
#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "docs-memory/bson/compare.h"
#include "docs-memory/query/expression_node.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

int CompareOperands(const OperatorCall& call) {
  const MaybeValue& a = call.operand(0);
  const MaybeValue& b = call.operand(1);
  return a && b ? std::clamp(Compare(*a, *b), -1, 1) : int{a.has_value()} - int{b.has_value()};
}

template <typename Relation>
Evaluated ApplyRelation(OperatorCall& call) {
  return Value(Relation()(CompareOperands(call), 0));
}
Evaluated ApplyCmp(OperatorCall& call) { return Value(CompareOperands(call)); }
Evaluated ApplyNot(OperatorCall& call) { return Value(!IsTruthy(call.operand(0))); }

Evaluated ApplyAndOr(OperatorCall& call) {
  const bool decisive = call.name() == "$or";
  for (size_t i = 0; i < call.size(); ++i) {
    ASSIGN_OR_RETURN(const MaybeValue value, call.Evaluate(i));
    if (IsTruthy(value) == decisive) return Value(decisive);
  }
  return Value(!decisive);
}

// $cond is a $switch with one branch.
Evaluated ApplySwitch(OperatorCall& call) {
  const size_t otherwise = call.size() - 1;
  for (size_t i = 0; i < otherwise; i += 2) {
    ASSIGN_OR_RETURN(const MaybeValue condition, call.Evaluate(i));
    if (IsTruthy(condition)) return call.Evaluate(i + 1, condition->ref().bytes.size());
  }
  if (call.Has(otherwise)) return call.Evaluate(otherwise);
  return call.Needs("a true case or a default", Value(false));
}

Evaluated ApplyIfNull(OperatorCall& call) {
  for (size_t i = 0;; ++i) {
    Evaluated value = call.Evaluate(i);
    if (!value.ok() || !IsNullish(*value) || i + 1 == call.size()) return value;
  }
}

Evaluated ApplyLet(OperatorCall& call) {
  // All are evaluated before any is bound: their own variables use the same slots.
  std::vector<MaybeValue> values(call.size() - 1);
  size_t bytes = 0;
  for (size_t i = 0; i < values.size(); ++i) {
    ASSIGN_OR_RETURN(values[i], call.Evaluate(i, bytes));
    bytes += OrNull(values[i]).bytes.size();
  }
  for (size_t i = 0; i < values.size(); ++i) call.Bind(i, std::move(values[i]));
  return call.Evaluate(values.size(), bytes);
}

}  // namespace

std::span<const ExpressionOperator> LogicOperators() {
  using enum ExpressionOperator::Mode;
  constexpr size_t kMany = ExpressionOperator::kMany;
  static constexpr ExpressionOperator kTable[] = {
      {"$eq", ApplyRelation<std::equal_to<>>, kEager, 2, 2},
      {"$ne", ApplyRelation<std::not_equal_to<>>, kEager, 2, 2},
      {"$gt", ApplyRelation<std::greater<>>, kEager, 2, 2},
      {"$gte", ApplyRelation<std::greater_equal<>>, kEager, 2, 2},
      {"$lt", ApplyRelation<std::less<>>, kEager, 2, 2},
      {"$lte", ApplyRelation<std::less_equal<>>, kEager, 2, 2},
      {"$cmp", ApplyCmp, kEager, 2, 2},
      {"$not", ApplyNot, kEager},
      {"$and", ApplyAndOr, kLazy, 0, kMany},
      {"$or", ApplyAndOr, kLazy, 0, kMany},
      {"$cond", ApplySwitch, kLazy, 3, 3, "*", "if then else"},
      {"$switch", ApplySwitch, kLazy, 1, 2, "*", "branches default"},
      {"$ifNull", ApplyIfNull, kLazy, 2, kMany},
      {"$let", ApplyLet, kLazy, 2, 2, "*", "vars in"},
  };
  return kTable;
}

}  // namespace lockstep::docs
