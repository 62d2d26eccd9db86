// What each expression operator and accumulator computes from the values of its operands.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_OPERATOR_MODELS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_OPERATOR_MODELS_H_

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/query/expression_node.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {

struct Operands final {
  // Missing if it was not given.
  Term operator[](size_t i) const { return i < values.size() ? values[i] : Term(); }
  bool Has(size_t i) const { return i < given.size() && given[i]; }

  std::string op;
  Terms values = {};
  std::vector<bool> given = {};
};

struct OperatorModel final {
  std::string_view names;  // each followed by a space
  // As ExpressionOperator::types. After a leading ?, a null operand makes the result null.
  std::string_view types;
  Term (*apply)(const Operands& x);
};

std::span<const OperatorModel> ScalarOperatorModels();
std::span<const OperatorModel> ContainerOperatorModels();
std::span<const OperatorModel> DateOperatorModels();

// `op` is +, - or *. An int64 that overflows becomes a double.
Term ModelArithmetic(char op, const Term& a, const Term& b);
// `parameter` is the accumulator's `n` or `p`.
Term ModelFold(const std::string& op, const Terms& values, const Term& parameter = {});
// The matches of $regexFindAll. `regex` is a pattern or a BSON regex.
Terms RegexMatches(const Term& regex, const Term& options, const std::string& text);
// These return a missing term for a value that has no such form.
Term ModelDate(const Term& value);
Term ModelDateText(const Term& date);

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_OPERATOR_MODELS_H_
