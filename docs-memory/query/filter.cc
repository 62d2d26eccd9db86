#include "docs-memory/query/filter.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/query/filter_parser.h"
#include "docs-memory/query/schema.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool IsNanValue(ValueRef value) { return IsNumber(value.type) && IsNan(value); }

// A null `value` stands for a field that is not there.
bool EqualsOperand(const ValueRef* value, ValueRef operand) {
  if (value == nullptr) return operand.is_null();
  if (value->type == operand.type && value->bytes == operand.bytes) return true;
  return ClassOf(value->type) == ClassOf(operand.type) && Compare(*value, operand) == 0;
}

// Values of another class are never smaller or greater, but for the ends of all classes.
bool InOrder(FilterOp op, const ValueRef* given, ValueRef operand) {
  const ValueRef null{Type::kNull, {}};
  const ValueRef value = given == nullptr ? null : *given;
  const bool with_equal = op == FilterOp::kGte || op == FilterOp::kLte;
  if (IsNanValue(value) || IsNanValue(operand)) {
    return with_equal && IsNanValue(value) && IsNanValue(operand);
  }
  const bool end = operand.is(Type::kMinKey) || operand.is(Type::kMaxKey);
  if (given == nullptr && !operand.is_null()) return false;
  if (!end && ClassOf(value.type) != ClassOf(operand.type)) return false;
  const int order = Compare(value, operand);
  if (order == 0) return with_equal;
  return (op == FilterOp::kGt || op == FilterOp::kGte) == (order > 0);
}

bool MatchesRegex(const FilterNode& node, const ValueRef* value) {
  if (value == nullptr) return false;
  if (value->is(Type::kString) || value->is(Type::kSymbol)) {
    return std::any_of(node.regexes.begin(), node.regexes.end(),
                       [&](const auto& regex) { return regex->Matches(value->string()); });
  }
  return node.op == FilterOp::kRegex && value->is(Type::kRegex) &&
         Compare(*value, node.operand) == 0;
}

bool InList(const FilterNode& node, const ValueRef* value) {
  const ValueRef null{Type::kNull, {}};
  const ValueRef wanted = value == nullptr ? null : *value;
  if (std::binary_search(node.list.begin(), node.list.end(), wanted,
                         [](ValueRef a, ValueRef b) { return Compare(a, b) < 0; })) {
    return true;
  }
  return !node.regexes.empty() && MatchesRegex(node, value);
}

bool HasRemainder(const FilterNode& node, const ValueRef* value) {
  if (value == nullptr || !IsNumber(value->type)) return false;
  const std::optional<int64_t> whole = Truncated(*value);
  if (!whole) return false;
  // (The smallest integer has no negative.)
  return (node.number == -1 ? 0 : *whole % node.number) == node.remainder;
}

// Of integers (an integral double is one) and of the bytes of a binary. Negative numbers go on with
// ones for ever, everything else with zeros.
std::optional<bool> BitAt(ValueRef value, uint64_t position) {
  if (value.is(Type::kBinary)) {
    const std::string_view bytes = BinaryContent(value);
    if (position / 8 >= bytes.size()) return false;
    return (static_cast<uint8_t>(bytes[position / 8]) >> position % 8 & 1) != 0;
  }
  const auto number = IsNumber(value.type) ? ToInteger(value) : std::nullopt;
  if (!number) return std::nullopt;
  return (*number >> std::min<uint64_t>(position, 63) & 1) != 0;
}

bool HasBits(const FilterNode& node, const ValueRef* value) {
  if (value == nullptr || !BitAt(*value, 0)) return false;
  const auto is_wanted = [&](uint64_t position) {
    return *BitAt(*value, position) == (node.number == 1);
  };
  return node.remainder == 1 ? std::any_of(node.bits.begin(), node.bits.end(), is_wanted)
                             : std::all_of(node.bits.begin(), node.bits.end(), is_wanted);
}

bool MatchesDocument(const FilterNode& node, std::string_view document);
bool MatchesValue(const FilterNode& node, const ValueRef* value);

bool ElementMatches(const FilterNode& node, ValueRef element) {
  if (node.op == FilterOp::kElemMatchValue) {
    return std::all_of(node.children.begin(), node.children.end(),
                       [&](const FilterNode& child) { return MatchesValue(child, &element); });
  }
  if (!element.is_container()) return false;
  return std::all_of(node.children.begin(), node.children.end(), [&](const FilterNode& child) {
    return MatchesDocument(child, element.bytes);
  });
}

bool AnyElementMatches(const FilterNode& node, const ValueRef* value) {
  if (value == nullptr || !value->is(Type::kArray)) return false;
  ElementReader reader(*value);
  Element element;
  while (reader.Next(&element)) {
    if (ElementMatches(node, element.value)) return true;
  }
  return false;
}

// The condition on one value, as it is.
bool MatchesValue(const FilterNode& node, const ValueRef* value) {
  switch (node.op) {
    case FilterOp::kAnd:
      return std::all_of(node.children.begin(), node.children.end(),
                         [&](const FilterNode& child) { return MatchesValue(child, value); });
    case FilterOp::kNot:
      return !MatchesValue(node.children[0], value);
    case FilterOp::kEq:
      return EqualsOperand(value, node.operand);
    case FilterOp::kGt:
    case FilterOp::kGte:
    case FilterOp::kLt:
    case FilterOp::kLte:
      return InOrder(node.op, value, node.operand);
    case FilterOp::kIn:
      return InList(node, value);
    case FilterOp::kType:
      return value != nullptr && (node.types & TypeBit(value->type)) != 0;
    case FilterOp::kRegex:
      return MatchesRegex(node, value);
    case FilterOp::kMod:
      return HasRemainder(node, value);
    case FilterOp::kExists:
      return value != nullptr;
    case FilterOp::kSize:
      return value != nullptr && value->is(Type::kArray) &&
             CountElements(*value) == static_cast<size_t>(node.number);
    case FilterOp::kElemMatchDocument:
    case FilterOp::kElemMatchValue:
      return AnyElementMatches(node, value);
    case FilterOp::kBits:
      return HasBits(node, value);
    case FilterOp::kOr:
    case FilterOp::kNor:
    case FilterOp::kNothing:
    case FilterOp::kText:
    case FilterOp::kExpression:
    case FilterOp::kSchema:
      return false;
  }
  return false;
}

// A condition on what the path reaches.
bool MatchesAt(const FilterNode& node, std::string_view document, const Path& path) {
  const auto matches = [&](const ValueRef* value) { return MatchesValue(node, value); };
  switch (node.op) {
    // Of the array as such, never of its elements.
    case FilterOp::kExists:
    case FilterOp::kSize:
    case FilterOp::kElemMatchDocument:
    case FilterOp::kElemMatchValue:
      return VisitPath(document, path, matches);
    default:
      return VisitPathAndElements(document, path, matches);
  }
}

bool MatchesDocument(const FilterNode& node, std::string_view document) {
  const auto matches = [&](const FilterNode& child) { return MatchesDocument(child, document); };
  switch (node.op) {
    case FilterOp::kAnd:
      return std::all_of(node.children.begin(), node.children.end(), matches);
    case FilterOp::kOr:
      return std::any_of(node.children.begin(), node.children.end(), matches);
    case FilterOp::kNor:
      return std::none_of(node.children.begin(), node.children.end(), matches);
    case FilterOp::kNot:
      return !MatchesDocument(node.children[0], document);
    case FilterOp::kNothing:
      return false;
    case FilterOp::kText:
      return node.text->Matches(document, node.text_paths);
    case FilterOp::kExpression: {
      ExpressionContext context{WorkBudget(Filter::kExpressionStepsMax)};
      return IsTruthy(node.expression->Evaluate(document, context).value_or(std::nullopt));
    }
    case FilterOp::kSchema:
      return node.schema->Check(document).ok();
    default:
      return MatchesAt(node, document, node.path);
  }
}

bool HasExpression(const FilterNode& node) {
  return node.op == FilterOp::kExpression ||
         std::any_of(node.children.begin(), node.children.end(), HasExpression);
}

// MatchesDocument with errors and a budget. $expr stands only below $and, $or and $nor.
absl::StatusOr<bool> TestDocument(const FilterNode& node, std::string_view document,
                                  ExpressionContext& context) {
  if (node.op == FilterOp::kExpression) {
    ASSIGN_OR_RETURN(const MaybeValue value, node.expression->Evaluate(document, context));
    return IsTruthy(value);
  }
  if (node.op != FilterOp::kAnd && node.op != FilterOp::kOr && node.op != FilterOp::kNor) {
    RETURN_IF_ERROR(context.work.ChargeBytes(document.size()));
    return MatchesDocument(node, document);
  }
  const bool decisive = node.op != FilterOp::kAnd;
  for (const FilterNode& child : node.children) {
    ASSIGN_OR_RETURN(const bool matches, TestDocument(child, document, context));
    if (matches == decisive) return node.op == FilterOp::kOr;
  }
  return node.op != FilterOp::kOr;
}

bool BeginsWith(const Path& path, const Path& start) {
  return path.size() >= start.size() && std::equal(start.begin(), start.end(), path.begin());
}

bool IsNodeAbout(const FilterNode& node, const Path& array) {
  if (node.op == FilterOp::kAnd || node.op == FilterOp::kOr) {
    return std::any_of(node.children.begin(), node.children.end(),
                       [&](const FilterNode& child) { return IsNodeAbout(child, array); });
  }
  return BeginsWith(node.path, array);
}

std::optional<size_t> ElementOf(const FilterNode& node, std::string_view document,
                                const Path& array) {
  std::optional<size_t> found;
  if (node.op == FilterOp::kAnd || node.op == FilterOp::kOr) {
    for (const FilterNode& child : node.children) {
      if (!MatchesDocument(child, document)) continue;
      if (const auto element = ElementOf(child, document, array)) found = element;
    }
    return found;
  }
  if (!BeginsWith(node.path, array)) return found;
  const Path rest(node.path.begin() + static_cast<ptrdiff_t>(array.size()), node.path.end());
  // (These are about the array as such.)
  if (rest.empty() && (node.op == FilterOp::kExists || node.op == FilterOp::kSize)) return found;
  const auto matches = [&](ValueRef element) {
    if (!rest.empty()) return element.is_container() && MatchesAt(node, element.bytes, rest);
    const bool inside =
        node.op == FilterOp::kElemMatchDocument || node.op == FilterOp::kElemMatchValue;
    return inside ? ElementMatches(node, element) : MatchesValue(node, &element);
  };
  VisitPath(document, array, [&](const ValueRef* value) {
    if (value == nullptr || !value->is(Type::kArray)) return false;
    ElementReader reader(*value);
    Element element;
    for (size_t i = 0; reader.Next(&element); ++i) {
      if (!matches(element.value)) continue;
      found = i;
      return true;
    }
    return false;
  });
  return found;
}

}  // namespace

namespace {

// Both are ranges: whether the one lies in the other.
bool IsTighter(const FilterNode& known, const FilterNode& wanted) {
  const auto is_upper = [](FilterOp op) { return op == FilterOp::kLt || op == FilterOp::kLte; };
  const auto is_open = [](FilterOp op) { return op == FilterOp::kLt || op == FilterOp::kGt; };
  const ValueRef a = known.operand;
  const ValueRef b = wanted.operand;
  if (is_upper(known.op) != is_upper(wanted.op) || ClassOf(a.type) != ClassOf(b.type)) return false;
  if (IsNanValue(a) || IsNanValue(b) || a.is(Type::kMinKey) || a.is(Type::kMaxKey)) return false;
  const int order = Compare(a, b);
  if (order == 0) return is_open(known.op) || !is_open(wanted.op);
  return is_upper(known.op) == (order < 0);
}

}  // namespace

// A document meets a condition by one of the values that the path reaches: so it is enough that
// each value that meets the one meets the other.
bool Implies(const FilterNode& known, const FilterNode& wanted) {
  if (known.path != wanted.path) return false;
  // (Null also stands for nothing.)
  const auto holds = [&](const Value& value) {
    const ValueRef ref = value;
    return !ref.is_null() && MatchesValue(wanted, &ref);
  };
  switch (known.op) {
    case FilterOp::kEq:
      if (!known.operand.ref().is_null()) return holds(known.operand);
      return wanted.op == FilterOp::kEq && wanted.operand.ref().is_null();
    case FilterOp::kIn:
      return known.regexes.empty() && std::all_of(known.list.begin(), known.list.end(), holds);
    case FilterOp::kGt:
    case FilterOp::kGte:
    case FilterOp::kLt:
    case FilterOp::kLte:
      if (wanted.op == FilterOp::kExists) return !known.operand.ref().is_null();
      return wanted.op != FilterOp::kEq && IsTighter(known, wanted);
    case FilterOp::kType:
    case FilterOp::kRegex:
    case FilterOp::kMod:
    case FilterOp::kExists:
    case FilterOp::kSize:
    case FilterOp::kElemMatchDocument:
    case FilterOp::kElemMatchValue:
      return wanted.op == FilterOp::kExists;
    default:
      return false;
  }
}

absl::StatusOr<Filter> Filter::Parse(std::string_view document, FilterWords words,
                                     const VariableNames& variables) {
  Filter filter;
  ASSIGN_OR_RETURN(filter.root_, ParseFilter(document, words, variables));
  filter.has_expression_ = HasExpression(filter.root_);
  return filter;
}

absl::StatusOr<bool> Filter::Test(std::string_view document, ExpressionContext& context) const {
  return TestDocument(root_, document, context);
}

absl::StatusOr<bool> Filter::Test(std::string_view document, std::optional<int64_t> now_ms) const {
  if (!has_expression_) return Matches(document);
  ExpressionContext context{WorkBudget(kExpressionStepsMax), now_ms};
  return Test(document, context);
}

bool Filter::Matches(std::string_view document) const { return MatchesDocument(root_, document); }

std::optional<size_t> Filter::ElementFor(std::string_view document, const Path& array) const {
  return ElementOf(root_, document, array);
}

bool Filter::IsAbout(const Path& array) const { return IsNodeAbout(root_, array); }

const TextSearch* Filter::text() const {
  for (const FilterNode& node : root_.children) {
    if (node.op == FilterOp::kText) return node.text.get();
  }
  return nullptr;
}

void Filter::BindText(const std::vector<Path>& paths, const WordForm& form) {
  for (FilterNode& node : root_.children) {
    if (node.op != FilterOp::kText) continue;
    node.text_paths = paths;
    // (Once: the stem of a stem may be another one.)
    if (!(node.text->form == form))
      node.text = std::make_shared<const TextSearch>(node.text->In(form));
  }
}

absl::StatusOr<ValueFilter> ValueFilter::Parse(std::string_view condition) {
  ValueFilter filter;
  ASSIGN_OR_RETURN(filter.node_, ParseElemMatch(condition));
  return filter;
}

bool ValueFilter::Matches(ValueRef value) const { return ElementMatches(node_, value); }

}  // namespace lockstep::docs
