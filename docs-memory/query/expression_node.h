// The tree of a parsed expression, and the interface between the evaluator and its operators.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_EXPRESSION_NODE_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_EXPRESSION_NODE_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/expression.h"
#include "docs-memory/query/path.h"
#include "docs-memory/query/regex.h"

namespace lockstep::docs {

class OperatorCall;
using Evaluated = absl::StatusOr<MaybeValue>;

// One row of an operator table.
struct ExpressionOperator final {
  enum class Mode : uint8_t {
    kStrict,  // operands are evaluated first; if one is null or missing, the result is null
    kEager,   // operands are evaluated first
    kLazy,    // the operator evaluates the operands that it needs
  };
  static constexpr size_t kMany = SIZE_MAX;

  std::string_view name;
  Evaluated (*apply)(OperatorCall& call);
  Mode mode = Mode::kStrict;
  size_t operands_min = 1;
  size_t operands_max = 1;
  // One letter for each operand; the last letter repeats. n: number, i: whole number, u: whole
  // number from 0 on, s: string, a: array, o: document, *: anything. The evaluator checks them
  // unless the mode is kLazy.
  std::string_view types = "*";
  // If the operands have names: these, separated by spaces, the required ones first.
  std::string_view names = {};
};

std::span<const ExpressionOperator> LogicOperators();
std::span<const ExpressionOperator> NumberOperators();
std::span<const ExpressionOperator> StringOperators();
std::span<const ExpressionOperator> ContainerOperators();
std::span<const ExpressionOperator> DateOperators();
std::span<const ExpressionOperator> TypeOperators();
std::span<const ExpressionOperator> SelectionOperators();

// Conversions that several tables use. They return nullopt for a value that has no such form.
std::optional<std::string> ConvertToText(ValueRef value);
std::optional<std::string> IsoDateText(int64_t ms);
std::optional<int64_t> InstantOf(ValueRef value);  // in milliseconds since 1970

struct ExpressionNode final {
  enum class Kind : uint8_t {
    kOmitted,  // an optional operand that was not given
    kConstant,
    kField,
    kVariable,
    kNow,
    kArray,
    kDocument,
    kOperator,
  };
  Kind kind = Kind::kOmitted;
  std::string name;     // of a child of kDocument
  MaybeValue constant;  // kConstant
  Path path;            // kField, kVariable
  size_t slot = 0;      // the variable that the node reads, or the first that its operator binds
  const ExpressionOperator* op = nullptr;
  std::shared_ptr<const Regex> regex;  // of $regexMatch
  std::vector<ExpressionNode> children;
};

// E_QUERY, E_REGEX.
absl::StatusOr<ExpressionNode> ParseExpressionTree(ValueRef expression, VariableNames variables);

// The inputs of the evaluation of one node.
struct EvaluationFrame final {
  std::string_view document;
  ExpressionContext& context;
  size_t held_bytes = 0;  // of the values that enclosing operators hold meanwhile
};

// One application of an operator.
class OperatorCall final {
 public:
  OperatorCall(const ExpressionNode& node, const EvaluationFrame& frame)
      : node_(node), frame_(frame) {}
  Evaluated Run();

  std::string_view name() const { return node_.op->name; }
  size_t size() const { return node_.children.size(); }
  bool Has(size_t i) const {
    return i < size() && node_.children[i].kind != ExpressionNode::Kind::kOmitted;
  }
  const Regex& regex() const { return *node_.regex; }
  std::string_view document() const { return frame_.document; }
  std::optional<int64_t> text_score() const { return frame_.context.text_score; }
  WorkBudget& work() { return frame_.context.work; }

  // For operators that are not lazy. operator[] returns null for a missing value.
  const MaybeValue& operand(size_t i) const { return operands_[i]; }
  ValueRef operator[](size_t i) const { return OrNull(operands_[i]); }
  int64_t Integer(size_t i) const { return *WholeNumberOf((*this)[i]); }

  // For lazy operators. `held_bytes` is the size of the values that the operator holds meanwhile.
  Evaluated Evaluate(size_t i, size_t held_bytes = 0);
  // Sets the operator's i-th variable.
  void Bind(size_t i, MaybeValue value);

  // E_TYPE: the operator needs `what` and got `value`.
  absl::Status Needs(std::string_view what, ValueRef value) const;

 private:
  absl::Status CheckType(size_t i) const;

  const ExpressionNode& node_;
  const EvaluationFrame& frame_;
  std::vector<MaybeValue> operands_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_EXPRESSION_NODE_H_
