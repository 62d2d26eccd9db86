#include "docs-memory/query/expression.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/query/expression_node.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Follows the path from component `at` on. In an array it is followed in every element.
MaybeValue Reach(ValueRef value, const Path& path, size_t at) {
  if (at == path.size()) return Value(value);
  if (value.is(Type::kDocument)) {
    const auto field = FindField(value, path[at]);
    return field ? Reach(*field, path, at + 1) : std::nullopt;
  }
  if (!value.is(Type::kArray)) return std::nullopt;
  ArrayBuilder reached;
  ElementReader reader(value);
  for (Element element; reader.Next(&element);) {
    if (const auto inner = Reach(element.value, path, at)) reached.Add(*inner);
  }
  return reached.Finish();
}

Evaluated ReadPath(ValueRef from, const Path& path, WorkBudget& work) {
  // Skipping fields is much cheaper than copying them.
  constexpr size_t kSkipDiscount = 8;
  RETURN_IF_ERROR(work.Charge(from.bytes.size() / (kSkipDiscount * WorkBudget::kBytesPerStep)));
  return Reach(from, path, 0);
}

Evaluated EvaluateNode(const ExpressionNode& node, const EvaluationFrame& frame);

// A missing value becomes null in an array, and is left out of a document.
Evaluated BuildContainer(Type type, const ExpressionNode& node, const EvaluationFrame& frame) {
  std::string bytes;
  Writer writer(bytes);
  size_t count = 0;
  for (const ExpressionNode& child : node.children) {
    const EvaluationFrame inner{frame.document, frame.context, frame.held_bytes + bytes.size()};
    ASSIGN_OR_RETURN(const MaybeValue value, EvaluateNode(child, inner));
    if (type == Type::kArray) {
      writer.Append(std::to_string(count++), OrNull(value));
    } else if (value) {
      writer.Append(child.name, *value);
    }
  }
  writer.Finish();
  return Value::Of(type, std::move(bytes));
}

Evaluated EvaluateByKind(const ExpressionNode& node, const EvaluationFrame& frame) {
  using Kind = ExpressionNode::Kind;
  ExpressionContext& context = frame.context;
  switch (node.kind) {
    case Kind::kOmitted:
    case Kind::kConstant:
      break;
    case Kind::kField:
      return ReadPath({Type::kDocument, frame.document}, node.path, context.work);
    case Kind::kVariable:
      CHECK_LT(node.slot, context.variables.size());
      if (!context.variables[node.slot]) return MaybeValue();
      return ReadPath(*context.variables[node.slot], node.path, context.work);
    case Kind::kNow:
      if (context.now_ms) return Reach(Value::Date(*context.now_ms), node.path, 0);
      return Error(ErrorCode::kQuery, "$$NOW", "", "is not available here: pass a date");
    case Kind::kArray:
      return BuildContainer(Type::kArray, node, frame);
    case Kind::kDocument:
      return BuildContainer(Type::kDocument, node, frame);
    case Kind::kOperator:
      return OperatorCall(node, frame).Run();
  }
  return node.constant;
}

// Every value passes through here, so this is where the limits are enforced.
Evaluated EvaluateNode(const ExpressionNode& node, const EvaluationFrame& frame) {
  Evaluated result = EvaluateByKind(node, frame);
  if (!result.ok()) return result;
  const ValueRef value = OrNull(*result);
  // Operators walk arrays element by element, which costs more than a copy.
  const size_t weight = value.is(Type::kArray) ? 4 : 1;
  RETURN_IF_ERROR(frame.context.work.ChargeBytes(weight * value.bytes.size()));
  RETURN_IF_ERROR(CheckComputedBytes(frame.held_bytes + value.bytes.size()));
  if (!node.children.empty()) RETURN_IF_ERROR(CheckComputed(value));
  return result;
}

}  // namespace

Evaluated OperatorCall::Run() {
  const ExpressionOperator& op = *node_.op;
  if (op.mode == ExpressionOperator::Mode::kLazy) {
    Evaluated result = op.apply(*this);
    frame_.context.variables.resize(node_.slot);
    return result;
  }
  operands_.reserve(size());
  size_t bytes = 0;
  bool has_null = false;
  for (size_t i = 0; i < size(); ++i) {
    ASSIGN_OR_RETURN(MaybeValue value, Evaluate(i, bytes));
    has_null = has_null || (Has(i) && IsNullish(value));
    bytes += OrNull(value).bytes.size();
    operands_.push_back(std::move(value));
  }
  if (has_null && op.mode == ExpressionOperator::Mode::kStrict) return Value();
  for (size_t i = 0; i < size(); ++i) {
    if (Has(i)) RETURN_IF_ERROR(CheckType(i));
  }
  return op.apply(*this);
}

absl::Status OperatorCall::CheckType(size_t i) const {
  const std::string_view types = node_.op->types;
  const char type = types[std::min(i, types.size() - 1)];
  const ValueRef value = (*this)[i];
  if (type == 'n' && !IsNumber(value.type)) return Needs("a number", value);
  if (type == 'i' && !WholeNumberOf(value)) return Needs("a whole number", value);
  if (type == 'u' && WholeNumberOf(value).value_or(-1) < 0)
    return Needs("a whole number that is not negative", value);
  if (type == 's' && !value.is(Type::kString)) return Needs("a string", value);
  if (type == 'a' && !value.is(Type::kArray)) return Needs("an array", value);
  if (type == 'o' && !value.is(Type::kDocument)) return Needs("a document", value);
  return absl::OkStatus();
}

Evaluated OperatorCall::Evaluate(size_t i, size_t held_bytes) {
  return EvaluateNode(node_.children[i],
                      {frame_.document, frame_.context, frame_.held_bytes + held_bytes});
}

void OperatorCall::Bind(size_t i, MaybeValue value) {
  std::vector<MaybeValue>& variables = frame_.context.variables;
  if (variables.size() <= node_.slot + i) variables.resize(node_.slot + i + 1);
  variables[node_.slot + i] = std::move(value);
}

absl::Status OperatorCall::Needs(std::string_view what, ValueRef value) const {
  std::string reason = "needs " + std::string(what);
  if (value.is_null()) reason += "; $ifNull gives a default for a null or missing field";
  if (const auto id = FindField(frame_.document, "_id")) {
    const std::string text = ToText(*id);
    constexpr size_t kIdBytesShown = 120;
    if (text.size() <= kIdBytesShown) reason += " (in the document with _id " + text + ")";
  }
  return Error(ErrorCode::kType, name(), ToText(value), reason);
}

absl::StatusOr<Expression> Expression::Parse(ValueRef expression, const VariableNames& variables) {
  ASSIGN_OR_RETURN(ExpressionNode root, ParseExpressionTree(expression, variables));
  return Expression(std::make_shared<const ExpressionNode>(std::move(root)));
}

Evaluated Expression::Evaluate(std::string_view document, ExpressionContext& context) const {
  return EvaluateNode(*root_, {document, context});
}

absl::Status NoTextScore() {
  return Error(ErrorCode::kQuery, "$meta", "textScore",
               "needs $text in the filter or the first $match; use $set to keep the score beyond a "
               "stage that groups");
}

bool IsTruthy(const MaybeValue& value) {
  if (IsNullish(value)) return false;
  if (value->type() == Type::kBool) return value->ref().boolean();
  return !IsNumber(value->type()) || CompareNumbers(*value, Value(0)) != 0;
}

}  // namespace lockstep::docs
