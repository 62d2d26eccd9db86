// Expression: computes a value from a document, for `$expr` and for aggregation pipelines.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_EXPRESSION_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_EXPRESSION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/work_budget.h"

namespace lockstep::docs {

// nullopt is "missing", the value of a field that does not exist. It sorts before null.
using MaybeValue = std::optional<Value>;

// Names of variables, without `$$`. A later name hides an equal earlier one.
using VariableNames = std::vector<std::string>;
inline constexpr size_t kVariablesMax = 256;

// What an expression uses besides the document.
struct ExpressionContext final {
  WorkBudget work;
  std::optional<int64_t> now_ms = {};  // without it, $$NOW is an error
  // Starts with one value for each of the names that the expression was parsed with.
  std::vector<MaybeValue> variables = {};
  // Of the current document, in 1/65536, if $text found it.
  std::optional<int64_t> text_score = {};
};

struct ExpressionNode;

// MongoDB's aggregation expressions (docs/aggregation.md). Immutable and cheap to copy.
class Expression final {
 public:
  static constexpr size_t kDepthMax = 64;
  static constexpr size_t kNodesMax = 100'000;

  // E_QUERY, E_REGEX.
  static absl::StatusOr<Expression> Parse(ValueRef expression, const VariableNames& variables = {});
  // E_TYPE: an operator cannot take its operand. E_QUERY_LIMIT, E_DOC_TOO_LARGE, E_DOC_TOO_DEEP.
  absl::StatusOr<MaybeValue> Evaluate(std::string_view document, ExpressionContext& context) const;

 private:
  explicit Expression(std::shared_ptr<const ExpressionNode> root) : root_(std::move(root)) {}
  std::shared_ptr<const ExpressionNode> root_;
};

// E_QUERY for a {$meta: "textScore"} where there is no score.
absl::Status NoTextScore();

// False for false, zero, null and missing; true for all other values.
bool IsTruthy(const MaybeValue& value);
// E_QUERY unless users may define a variable of this name.
absl::Status CheckVariableName(std::string_view name);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_EXPRESSION_H_
