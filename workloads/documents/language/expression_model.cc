// The expressions of QueryModel.
#include <algorithm>
#include <string>
#include <utility>

#include "docs-memory/query/expression_node.h"
#include "framework/base/check.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/query_grammar.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

Term Follow(const Term& value, Steps path) {
  if (path.empty()) return value;
  if (!value.is_array()) return Follow(value[path[0]], path.subspan(1));
  return Term::Array(Where(
      Mapped(value.items(), [&](const Term& item) { return Follow(item, path); }), &Term::exists));
}

bool HasOperandType(const Term& value, char type) {
  const bool is_whole = value.is_number() && Order(value, value.whole()) == 0;
  return type == '*' || (type == 'n' && value.is_number()) || (type == 'i' && is_whole) ||
         (type == 'u' && is_whole && value.whole() >= 0) ||
         (type == 's' && value.is(Type::kString)) || (type == 'a' && value.is_array()) ||
         (type == 'o' && value.is_object());
}

Term ApplyModel(const OperatorModel& model, const Operands& x) {
  const bool is_strict = model.types.starts_with('?');
  bool fits = true;
  for (size_t i = 0; i < x.values.size(); ++i) {
    if (!x.Has(i)) continue;
    if (is_strict && x[i].is_null()) return Term::Null();
    fits &=
        HasOperandType(x[i], model.types[std::min(i + size_t{is_strict}, model.types.size() - 1)]);
  }
  return fits ? model.apply(x) : Term::Refusal();
}

Term ApplyOperator(const Operands& x) {
  const std::string name = x.op + " ";
  for (const auto table :
       {ScalarOperatorModels(), ContainerOperatorModels(), DateOperatorModels()}) {
    for (const OperatorModel& model : table) {
      if (model.names.find(name) != model.names.npos) return ApplyModel(model, x);
    }
  }
  CHECK(false) << x.op << " needs a model";
  return {};
}

Terms ListOperands(const std::string& name, const Term& operand) {
  if (!operand.is_object()) return operand.spread();
  const auto all = ProductOperators();
  const std::string names((*std::ranges::find(all, name, &ExpressionOperator::name))->names);
  Terms listed;
  for (const std::string& one : Split(names, " ")) listed.push_back(operand[one]);
  return listed;
}

}  // namespace

Term QueryModel::Outcome(const Term& result) {
  return refusal_.is_refusal() ? std::exchange(refusal_, {}) : result;
}

Term QueryModel::Checked(const Term& result) {
  if (result.is_refusal() && !refusal_.is_refusal()) refusal_ = result;
  return result;
}

Term QueryModel::Evaluate(const Term& expression, const Term& root) {
  if (expression.is_call()) {
    const auto [op, operand] = expression.members()[0];
    return Checked(EvaluateCall(op, operand, root));
  }
  if (expression.is_object()) return Term::Object(EvaluateMembers(expression, root));
  if (expression.is_array())
    return Term::Array(
        Mapped(expression.items(), [&](const Term& item) { return Evaluate(item, root); }));
  const std::string text = expression.text();
  if (!text.starts_with('$')) return expression;
  if (!text.starts_with("$$")) return Follow(root, Split(text.substr(1), "."));
  return Follow(
      variables_.With("NOW", Value::Date(kNowMs)).With("ROOT", root).With("CURRENT", root),
      Split(text.substr(2), "."));
}

Members QueryModel::EvaluateMembers(const Term& object, const Term& root) {
  Members members = object.members();
  for (auto& [name, value] : members) value = Evaluate(value, root);
  return members;
}

Term QueryModel::EvaluateWith(const Members& variables, const Term& body, const Term& root) {
  const Term outer = variables_;
  for (const auto& [name, value] : variables) variables_ = variables_.With(name, value);
  Term result = Evaluate(body, root);
  variables_ = outer;
  return result;
}

Term QueryModel::EvaluateCall(const std::string& op, const Term& operand, const Term& root) {
  if (op == "$literal") return operand;
  if (op == "$let")
    return EvaluateWith(EvaluateMembers(operand["vars"], root), operand["in"], root);
  if (op == "$map" || op == "$filter" || op == "$reduce") return EvaluateLoop(op, operand, root);
  Terms operands = ListOperands(op, operand);
  if (op == "$and" || op == "$or" || op == "$cond" || op == "$switch" || op == "$ifNull")
    return EvaluateChoice(op, operands, root);
  if (op == "$getField") operands[1] = operands[1].Or("$$ROOT");
  Operands x{op};
  for (const Term& one : operands) {
    x.given.push_back(one.exists());
    x.values.push_back(Evaluate(one, root));
  }
  if (op != "$meta") return ApplyOperator(x);
  return x[0].text() == "textScore" ? text_score_.Or(Term::Refusal("E_QUERY")) : Term::Refusal();
}

Term QueryModel::EvaluateChoice(const std::string& op, const Terms& operands, const Term& root) {
  const auto holds = [&](const Term& one) { return Evaluate(one, root).is_true(); };
  if (op == "$and") return std::ranges::all_of(operands, holds);
  if (op == "$or") return std::ranges::any_of(operands, holds);
  if (op == "$cond") return Evaluate(operands[holds(operands[0]) ? 1 : 2], root);
  if (op == "$switch") {
    for (const Term& branch : operands[0].items()) {
      if (holds(branch["case"])) return Evaluate(branch["then"], root);
    }
    return operands[1].exists() ? Evaluate(operands[1], root) : Term::Refusal();
  }
  Term value;
  for (const Term& one : operands) {
    if (value.is_null()) value = Evaluate(one, root);
  }
  return value;
}

Term QueryModel::EvaluateLoop(const std::string& op, const Term& operand, const Term& root) {
  const Term input = Evaluate(operand["input"], root);
  if (!input.is_array()) return input.is_null() ? Term::Null() : Term::Refusal();
  Term value = Evaluate(operand["initialValue"], root);
  const auto body = [&](const Term& item) {
    return EvaluateWith({{operand["as"].Or("this").text(), item}, {"value", value}},
                        operand["in"].Or(operand["cond"]), root);
  };
  if (op == "$map") return Term::Array(Mapped(input.items(), body));
  if (op == "$reduce") {
    for (const Term& item : input.items()) value = body(item);
    return value;
  }
  const Term limit = Evaluate(operand["limit"], root);
  if (!limit.is_null() && (!HasOperandType(limit, 'u') || !limit.is_true())) return Term::Refusal();
  Terms kept;
  for (const Term& item : input.items()) {
    if ((limit.is_null() || std::ssize(kept) < limit.whole()) && body(item).is_true())
      kept.push_back(item);
  }
  return Term::Array(kept);
}

}  // namespace lockstep::docs::queries
