// Turns BSON into the tree of an expression, and resolves variables to slots.
#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/query/expression_node.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

absl::StatusOr<const ExpressionOperator*> FindOperator(std::string_view name) {
  const std::span<const ExpressionOperator> tables[] = {
      LogicOperators(), NumberOperators(), StringOperators(),   ContainerOperators(),
      DateOperators(),  TypeOperators(),   SelectionOperators()};
  for (const auto table : tables) {
    for (const ExpressionOperator& op : table) {
      if (op.name == name) return &op;
    }
  }
  std::string reason = "no such expression operator; there are $literal";
  for (const auto table : tables) {
    for (const ExpressionOperator& op : table) reason.append(", ").append(op.name);
  }
  return Error(ErrorCode::kQuery, name, "", reason);
}

// Operands are a document of names, an array, or a single value.
absl::StatusOr<NamedOperands> OperandsOf(const ExpressionOperator& op, const Element& call) {
  const bool is_named = call.value.is(Type::kDocument) && !IsOperatorCall(call.value);
  const bool has_short_form = op.operands_min == 1 || op.name == "$cond";
  if (!op.names.empty() && (is_named || !has_short_form))
    return ReadNamedOperands(call, op.names, op.operands_min);
  NamedOperands operands;
  if (call.value.is(Type::kArray)) {
    for (const Element& element : ListElements(call.value)) operands.emplace_back(element.value);
  } else {
    operands.emplace_back(call.value);
  }
  const size_t most = op.names.empty() ? op.operands_max : op.operands_min;
  if (operands.size() < op.operands_min)
    return BadOperand(call, absl::StrCat("too few operands: needs ", op.operands_min));
  if (operands.size() > most)
    return BadOperand(call, absl::StrCat("too many operands: takes ", most));
  return operands;
}

// The pattern must be constant, so that it is compiled once.
absl::Status CompileRegex(const Element& call, ExpressionNode& node) {
  const ValueRef regex = OrNull(node.children[1].constant);
  std::string_view pattern;
  std::string_view options;
  if (regex.is(Type::kString)) {
    pattern = regex.string();
  } else if (regex.is(Type::kRegex)) {
    pattern = regex.bytes.substr(0, regex.bytes.find('\0'));
    options = regex.bytes.substr(pattern.size() + 1, regex.bytes.size() - pattern.size() - 2);
  } else {
    return BadOperand(call, "'regex' must be a constant string or regular expression");
  }
  const ExpressionNode& given = node.children[2];
  if (given.kind != ExpressionNode::Kind::kOmitted) {
    if (!HasType(given.constant, Type::kString) || !options.empty())
      return BadOperand(call, "'options' must be a constant string, and not be in 'regex' too");
    options = given.constant->ref().string();
  }
  ASSIGN_OR_RETURN(node.regex, Regex::Parse(pattern, options));
  return absl::OkStatus();
}

class ExpressionParser final {
 public:
  explicit ExpressionParser(VariableNames variables) : variables_(std::move(variables)) {}

  absl::Status Parse(ValueRef value, ExpressionNode& node) {
    if (++nodes_ > Expression::kNodesMax || depth_ == Expression::kDepthMax)
      return Error(
          ErrorCode::kQuery, "", "",
          "an expression has at most 64 levels and 100000 operands: split it over several stages");
    ++depth_;
    absl::Status status = ParseByType(value, node);
    --depth_;
    return status;
  }

 private:
  using Kind = ExpressionNode::Kind;

  absl::Status ParseByType(ValueRef value, ExpressionNode& node) {
    if (value.is(Type::kString) && value.string().starts_with('$'))
      return ParseReference(value.string(), node);
    if (IsOperatorCall(value)) {
      const std::vector<Element> fields = ListElements(value);
      if (fields.size() > 1) return BadOperand(fields[0], "must be the only field of its document");
      return ParseCall(fields[0], node);
    }
    if (value.is_container()) return ParseContainer(value, node);
    node.kind = Kind::kConstant;
    node.constant = value;
    return absl::OkStatus();
  }

  absl::Status AddChild(std::optional<ValueRef> value, ExpressionNode& parent) {
    ExpressionNode& child = parent.children.emplace_back();
    return value ? Parse(*value, child) : absl::OkStatus();
  }

  absl::Status ParseReference(std::string_view text, ExpressionNode& node) {
    const bool is_variable = text.starts_with("$$");
    node.kind = Kind::kField;
    ASSIGN_OR_RETURN(node.path, ParsePath(text.substr(is_variable ? 2 : 1)));
    if (!is_variable) return absl::OkStatus();
    const std::string name = node.path.front();
    node.path.erase(node.path.begin());
    const auto found = std::find(variables_.rbegin(), variables_.rend(), name);
    if (found != variables_.rend()) {
      node.kind = Kind::kVariable;
      node.slot = static_cast<size_t>(variables_.rend() - found) - 1;
    } else if (name == "NOW") {
      node.kind = Kind::kNow;
    } else if (name == "REMOVE") {
      node.kind = Kind::kConstant;
    } else if (name != "ROOT" && name != "CURRENT") {
      return Error(ErrorCode::kQuery, text, "",
                   "no such variable; there are $$ROOT, $$CURRENT, $$NOW, $$REMOVE and those that "
                   "$let, $map, $filter, $reduce and $lookup define");
    }
    return absl::OkStatus();
  }

  absl::Status ParseContainer(ValueRef value, ExpressionNode& node) {
    node.kind = value.is(Type::kArray) ? Kind::kArray : Kind::kDocument;
    std::set<std::string_view> names;
    for (const Element& field : ListElements(value)) {
      RETURN_IF_ERROR(AddChild(field.value, node));
      if (node.kind == Kind::kArray) continue;
      if (field.name.starts_with('$') || field.name.find('.') != std::string_view::npos ||
          !names.insert(field.name).second)
        return BadOperand(field,
                          "a computed document needs distinct names without '.' or a leading '$'");
      node.children.back().name = field.name;
    }
    return absl::OkStatus();
  }

  absl::Status ParseCall(const Element& call, ExpressionNode& node) {
    if (call.name == "$literal") {
      node.kind = Kind::kConstant;
      node.constant = call.value;
      return absl::OkStatus();
    }
    node.kind = Kind::kOperator;
    node.slot = variables_.size();
    ASSIGN_OR_RETURN(node.op, FindOperator(call.name));
    ASSIGN_OR_RETURN(const NamedOperands operands, OperandsOf(*node.op, call));
    if (call.name == "$let") return ParseLet(call, operands, node);
    if (call.name == "$switch") return ParseSwitch(call, operands, node);
    if (call.name == "$map" || call.name == "$filter" || call.name == "$reduce")
      return ParseLoop(call, operands, node);
    for (const auto& operand : operands) {
      // The keys of a sort order are paths, which a computed document cannot have.
      const bool is_order = call.name == "$sortArray" && !node.children.empty();
      RETURN_IF_ERROR(is_order ? ParseCall({"$literal", *operand}, node.children.emplace_back())
                               : AddChild(operand, node));
    }
    if (!call.name.starts_with("$regex")) return absl::OkStatus();
    constexpr size_t kPatternsMax = 100;
    if (++patterns_ > kPatternsMax)
      return BadOperand(call, "an expression has at most 100 of these");
    return CompileRegex(call, node);
  }

  // Adds a child that sees more variables.
  absl::Status AddBody(ValueRef body, const VariableNames& names, ExpressionNode& node) {
    for (const std::string& name : names) {
      RETURN_IF_ERROR(CheckVariableName(name));
      variables_.push_back(name);
    }
    if (variables_.size() > kVariablesMax)
      return Error(ErrorCode::kQuery, node.op->name, "", "more than 256 variables");
    RETURN_IF_ERROR(AddChild(body, node));
    variables_.resize(node.slot);
    return absl::OkStatus();
  }

  // Children: the values of the variables, then the body.
  absl::Status ParseLet(const Element& call, const NamedOperands& operands, ExpressionNode& node) {
    if (!operands[0]->is(Type::kDocument)) return BadOperand(call, "'vars' must be a document");
    VariableNames names;
    for (const Element& variable : ListElements(*operands[0])) {
      names.emplace_back(variable.name);
      RETURN_IF_ERROR(AddChild(variable.value, node));
    }
    return AddBody(*operands[1], names, node);
  }

  // Children: the input, the body, then the initial value of $reduce or the limit of $filter.
  absl::Status ParseLoop(const Element& call, const NamedOperands& operands, ExpressionNode& node) {
    VariableNames names = {"this"};
    if (call.name == "$reduce") names.emplace_back("value");
    if (const auto as = FindField(call.value, "as")) {
      if (!as->is(Type::kString)) return BadOperand(call, "'as' must be a string");
      names[0] = as->string();
    }
    RETURN_IF_ERROR(AddChild(operands[0], node));
    RETURN_IF_ERROR(AddBody(*operands[1], names, node));
    return call.name == "$map" ? absl::OkStatus() : AddChild(operands[2], node);
  }

  // Children: condition and result of each branch, then the default.
  absl::Status ParseSwitch(const Element& call, const NamedOperands& operands,
                           ExpressionNode& node) {
    if (operands.size() != 2 || !operands[0]->is(Type::kArray))
      return BadOperand(call, "needs {branches: [{case, then}, ...], default}");
    for (const Element& branch : ListElements(*operands[0])) {
      ASSIGN_OR_RETURN(const NamedOperands parts,
                       ReadNamedOperands({"$switch.branches", branch.value}, "case then", 2));
      for (const auto& part : parts) RETURN_IF_ERROR(AddChild(part, node));
    }
    return AddChild(operands[1], node);
  }

  VariableNames variables_;
  size_t depth_ = 0;
  size_t nodes_ = 0;
  size_t patterns_ = 0;
};

}  // namespace

absl::StatusOr<ExpressionNode> ParseExpressionTree(ValueRef expression, VariableNames variables) {
  ExpressionNode root;
  RETURN_IF_ERROR(ExpressionParser(std::move(variables)).Parse(expression, root));
  return root;
}

absl::Status CheckVariableName(std::string_view name) {
  const auto is_first = [](unsigned char c) { return c >= 0x80 || absl::ascii_islower(c); };
  const auto is_inner = [](unsigned char c) {
    return c >= 0x80 || c == '_' || absl::ascii_isalnum(c);
  };
  constexpr size_t kNameBytesMax = 128;
  if (!name.empty() && name.size() <= kNameBytesMax &&
      is_first(static_cast<unsigned char>(name[0])) &&
      std::all_of(name.begin(), name.end(), is_inner))
    return absl::OkStatus();
  return Error(ErrorCode::kQuery, "", name,
               "a variable's name starts with a lower-case letter and has up to 128 letters, "
               "digits and '_'");
}

}  // namespace lockstep::docs
