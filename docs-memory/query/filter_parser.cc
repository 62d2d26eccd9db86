#include "docs-memory/query/filter_parser.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_replace.h"
#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/portable_search.h"
#include "docs-memory/query/schema.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr Type kAllTypes[] = {
    Type::kDouble,    Type::kString,    Type::kDocument, Type::kArray,         Type::kBinary,
    Type::kUndefined, Type::kObjectId,  Type::kBool,     Type::kDate,          Type::kNull,
    Type::kRegex,     Type::kDbPointer, Type::kCode,     Type::kSymbol,        Type::kInt32,
    Type::kTimestamp, Type::kInt64,     Type::kDecimal,  Type::kCodeWithScope, Type::kMinKey,
    Type::kMaxKey};

bool StartsOperator(std::string_view name) { return !name.empty() && name[0] == '$'; }

bool IsTrue(ValueRef value) {
  if (value.is(Type::kBool)) return value.boolean();
  if (IsNumber(value.type)) return CompareNumbers(value, Value(0)) != 0;
  return !value.is_null();
}

// Whether the document is {$op: ...}; a reference ({$ref: ..., $id: ...}) is none.
bool IsOperatorDocument(ValueRef value) {
  if (!value.is(Type::kDocument)) return false;
  ElementReader reader(value);
  Element first;
  return reader.Next(&first) && StartsOperator(first.name) && first.name != "$ref" &&
         first.name != "$id" && first.name != "$db";
}

absl::Status Bad(std::string_view field, ValueRef value, std::string_view reason) {
  return Error(ErrorCode::kQuery, field, ToText(value), reason);
}

constexpr std::string_view kOfFields =
    "no such operator; of a field there are $eq, $ne, $gt, $gte, $lt, $lte, $in, $nin, $exists, "
    "$type, $regex, $mod, $not, $size, $all, $elemMatch, $bitsAllSet, $bitsAnySet, $bitsAllClear "
    "and $bitsAnyClear";
constexpr std::string_view kOfDocuments =
    "no such operator here; of a document there are $and, $or, $nor, $text, $expr, $jsonSchema and "
    "$comment. (A field with such a name: {$expr: {$eq: [{$getField: {$literal: \"$name\"}}, "
    "VALUE]}})";

// Older hubs know neither prefixes nor excluded phrases. Without these marks, the limit of words
// refuses the same searches as theirs does.
Value PortableText(ValueRef operand) {
  const auto search = operand.is(Type::kDocument) ? FindField(operand, "$search") : std::nullopt;
  if (!search || !search->is(Type::kString) || CountElements(operand) != 1) return operand;
  const std::string text(search->string());
  return Document{{"$search", absl::StrReplaceAll(text, {{"*", "."}, {"-\"", ".\""}})}};
}

class Parser final {
 public:
  explicit Parser(FilterWords words, VariableNames variables = {})
      : knows_all_(words == FilterWords::kAll), variables_(std::move(variables)) {}

  absl::StatusOr<FilterNode> Document(std::string_view document, size_t depth) {
    if (depth > Filter::kDepthMax) return Error(ErrorCode::kQuery, "", "", "nested too deep");
    FilterNode all;
    ElementReader reader(document);
    Element element;
    while (reader.Next(&element)) {
      if (knows_all_ && element.name == "$comment") continue;
      if (element.name == "$text") {
        ASSIGN_OR_RETURN(FilterNode node, Text(element.value, depth));
        all.children.push_back(std::move(node));
      } else if (knows_all_ && (element.name == "$expr" || element.name == "$jsonSchema")) {
        ASSIGN_OR_RETURN(FilterNode node, OfDocument(element));
        all.children.push_back(std::move(node));
      } else if (StartsOperator(element.name)) {
        ASSIGN_OR_RETURN(FilterNode node, Logical(element, depth));
        all.children.push_back(std::move(node));
      } else {
        RETURN_IF_ERROR(Field(element, depth, all.children));
      }
    }
    return all;
  }

  absl::StatusOr<FilterNode> ElemMatch(std::string_view condition, size_t depth) {
    FilterNode node;
    ElementReader reader(condition);
    Element first;
    const bool of_values = reader.Next(&first) && StartsOperator(first.name) &&
                           first.name != "$and" && first.name != "$or" && first.name != "$nor";
    node.op = of_values ? FilterOp::kElemMatchValue : FilterOp::kElemMatchDocument;
    if (of_values) {
      RETURN_IF_ERROR(
          Operators({Type::kDocument, condition}, "", Path(), depth + 1, node.children));
    } else {
      ++open_elem_matches_;
      ASSIGN_OR_RETURN(FilterNode all, Document(condition, depth + 1));
      --open_elem_matches_;
      node.children = std::move(all.children);
    }
    return node;
  }

 private:
  absl::Status Count(std::string_view field) {
    if (++predicates_ <= Filter::kPredicatesMax) return absl::OkStatus();
    return Error(ErrorCode::kQuery, field, "", "more than 1000 conditions");
  }

  absl::StatusOr<FilterNode> Text(ValueRef operand, size_t depth) {
    if (depth > 1) return Bad("$text", operand, "only at the top of a filter");
    if (has_text_) return Bad("$text", operand, "a filter has one");
    has_text_ = true;
    RETURN_IF_ERROR(Count("$text"));
    ASSIGN_OR_RETURN(TextSearch search, knows_all_ ? TextSearch::Parse(operand)
                                                   : ParsePortableSearch(PortableText(operand)));
    FilterNode node;
    node.op = FilterOp::kText;
    node.field = "$text";
    node.text = std::make_shared<const TextSearch>(std::move(search));
    return node;
  }

  absl::StatusOr<FilterNode> OfDocument(const Element& element) {
    RETURN_IF_ERROR(Count(element.name));
    FilterNode node;
    node.field = element.name;
    if (element.name == "$expr") {
      if (open_elem_matches_ > 0)
        return Bad("$expr", element.value,
                   "applies to the whole document: use $filter in it, not $elemMatch around it");
      node.op = FilterOp::kExpression;
      ASSIGN_OR_RETURN(Expression expression, Expression::Parse(element.value, variables_));
      node.expression = std::make_shared<const Expression>(std::move(expression));
      return node;
    }
    if (!element.value.is(Type::kDocument))
      return Bad(element.name, element.value, "needs a schema");
    node.op = FilterOp::kSchema;
    ASSIGN_OR_RETURN(Schema schema, Schema::Parse(element.value.bytes));
    node.schema = std::make_shared<const Schema>(std::move(schema));
    return node;
  }

  absl::StatusOr<FilterNode> Logical(const Element& element, size_t depth) {
    FilterNode node;
    if (element.name == "$and") {
      node.op = FilterOp::kAnd;
    } else if (element.name == "$or") {
      node.op = FilterOp::kOr;
    } else if (element.name == "$nor") {
      node.op = FilterOp::kNor;
    } else {
      return Bad(element.name, element.value, kOfDocuments);
    }
    if (!element.value.is(Type::kArray) || CountElements(element.value) == 0) {
      return Bad(element.name, element.value, "needs an array of conditions that is not empty");
    }
    ElementReader reader(element.value);
    Element child;
    while (reader.Next(&child)) {
      if (!child.value.is(Type::kDocument))
        return Bad(element.name, child.value, "needs documents");
      ASSIGN_OR_RETURN(FilterNode all, Document(child.value.bytes, depth + 1));
      node.children.push_back(std::move(all));
    }
    return node;
  }

  absl::Status Field(const Element& element, size_t depth, std::vector<FilterNode>& out) {
    ASSIGN_OR_RETURN(const Path path, ParsePath(element.name));
    if (IsOperatorDocument(element.value)) {
      return Operators(element.value, element.name, path, depth, out);
    }
    ASSIGN_OR_RETURN(FilterNode node, Implicit(element.value, element.name, path));
    out.push_back(std::move(node));
    return absl::OkStatus();
  }

  FilterNode Leaf(FilterOp op, std::string_view field, const Path& path) {
    FilterNode node;
    node.op = op;
    node.field = field;
    node.path = path;
    return node;
  }

  // {field: value}: equality, or the pattern that the value is.
  absl::StatusOr<FilterNode> Implicit(ValueRef value, std::string_view field, const Path& path) {
    RETURN_IF_ERROR(Count(field));
    if (!value.is(Type::kRegex)) {
      FilterNode node = Leaf(FilterOp::kEq, field, path);
      node.operand = value;
      return node;
    }
    const size_t end = value.bytes.find('\0');
    return Pattern(value.bytes.substr(0, end),
                   value.bytes.substr(end + 1, value.bytes.size() - end - 2), field, path);
  }

  absl::StatusOr<FilterNode> Pattern(std::string_view pattern, std::string_view options,
                                     std::string_view field, const Path& path) {
    FilterNode node = Leaf(FilterOp::kRegex, field, path);
    node.operand = Value::Regex(pattern, options);
    ASSIGN_OR_RETURN(auto regex, Regex::Parse(pattern, options));
    node.regexes.push_back(std::move(regex));
    return node;
  }

  absl::Status Operators(ValueRef document, std::string_view field, const Path& path, size_t depth,
                         std::vector<FilterNode>& out) {
    if (depth > Filter::kDepthMax) return Error(ErrorCode::kQuery, field, "", "nested too deep");
    ElementReader reader(document);
    Element element;
    while (reader.Next(&element)) {
      RETURN_IF_ERROR(Count(field));
      if (!StartsOperator(element.name)) {
        return Bad(field, document, "operators and fields are mixed");
      }
      if (element.name == "$options") {
        if (!FindField(document, "$regex")) return Bad(field, document, "$options without $regex");
        continue;
      }
      ASSIGN_OR_RETURN(FilterNode node, Operator(element, document, field, path, depth));
      out.push_back(std::move(node));
    }
    return absl::OkStatus();
  }

  static std::optional<FilterOp> Comparison(std::string_view name) {
    if (name == "$eq" || name == "$ne") return FilterOp::kEq;
    if (name == "$gt") return FilterOp::kGt;
    if (name == "$gte") return FilterOp::kGte;
    if (name == "$lt") return FilterOp::kLt;
    if (name == "$lte") return FilterOp::kLte;
    return std::nullopt;
  }

  static FilterNode Negation(FilterNode node) {
    FilterNode negation;
    negation.op = FilterOp::kNot;
    negation.field = node.field;
    negation.children.push_back(std::move(node));
    return negation;
  }

  absl::StatusOr<FilterNode> Operator(const Element& element, ValueRef whole,
                                      std::string_view field, const Path& path, size_t depth) {
    const std::string_view name = element.name;
    const ValueRef operand = element.value;
    if (const auto comparison = Comparison(name)) {
      FilterNode node = Leaf(*comparison, field, path);
      if (operand.is(Type::kRegex) && name != "$eq" && name != "$ne") {
        return Bad(field, operand, "a regex has no order");
      }
      node.operand = operand;
      return name == "$ne" ? Negation(std::move(node)) : std::move(node);
    }
    if (name == "$in" || name == "$nin") {
      ASSIGN_OR_RETURN(FilterNode node, In(operand, field, path));
      return name == "$nin" ? Negation(std::move(node)) : std::move(node);
    }
    if (name == "$exists") {
      FilterNode node = Leaf(FilterOp::kExists, field, path);
      return IsTrue(operand) ? std::move(node) : Negation(std::move(node));
    }
    if (name == "$not") return Not(operand, field, path, depth);
    if (name == "$regex") return RegexOperator(operand, whole, field, path);
    if (name == "$type") return TypeOperator(operand, field, path);
    if (name == "$mod") return Mod(operand, field, path);
    if (name == "$size") return Size(operand, field, path);
    if (name == "$all") return All(operand, field, path, depth);
    if (name == "$elemMatch") {
      if (!operand.is(Type::kDocument)) return Bad(field, operand, "$elemMatch needs a document");
      ASSIGN_OR_RETURN(FilterNode node, ElemMatch(operand.bytes, depth));
      node.field = field;
      node.path = path;
      return node;
    }
    if (knows_all_ && name.substr(0, 5) == "$bits") return Bits(element, field, path);
    return Error(ErrorCode::kQuery, field, name, kOfFields);
  }

  absl::StatusOr<FilterNode> Not(ValueRef operand, std::string_view field, const Path& path,
                                 size_t depth) {
    if (operand.is(Type::kRegex)) {
      ASSIGN_OR_RETURN(FilterNode node, Implicit(operand, field, path));
      return Negation(std::move(node));
    }
    if (!IsOperatorDocument(operand)) return Bad(field, operand, "$not needs operators or a regex");
    FilterNode all;
    all.field = field;
    RETURN_IF_ERROR(Operators(operand, field, path, depth + 1, all.children));
    return Negation(std::move(all));
  }

  absl::StatusOr<FilterNode> In(ValueRef operand, std::string_view field, const Path& path) {
    if (!operand.is(Type::kArray)) return Bad(field, operand, "$in and $nin need an array");
    FilterNode node = Leaf(FilterOp::kIn, field, path);
    ElementReader reader(operand);
    Element element;
    while (reader.Next(&element)) {
      if (IsOperatorDocument(element.value))
        return Bad(field, element.value, "no operators inside $in");
      node.list.emplace_back(element.value);
      if (node.list.size() > Filter::kInMax)
        return Error(ErrorCode::kQuery, field, "$in", "more than 10000 values");
      if (!element.value.is(Type::kRegex)) continue;
      ASSIGN_OR_RETURN(FilterNode pattern, Implicit(element.value, field, path));
      node.regexes.push_back(std::move(pattern.regexes[0]));
    }
    std::sort(node.list.begin(), node.list.end(),
              [](const Value& a, const Value& b) { return Compare(a, b) < 0; });
    return node;
  }

  absl::StatusOr<FilterNode> RegexOperator(ValueRef operand, ValueRef whole, std::string_view field,
                                           const Path& path) {
    std::string_view options;
    if (const auto given = FindField(whole, "$options")) {
      if (!given->is(Type::kString)) return Bad(field, *given, "$options needs a string");
      options = given->string();
    }
    if (operand.is(Type::kString)) {
      if (operand.string().find('\0') != std::string_view::npos)
        return Bad(field, operand, "a zero byte in a pattern");
      return Pattern(operand.string(), options, field, path);
    }
    if (!operand.is(Type::kRegex)) return Bad(field, operand, "$regex needs a string or a regex");
    const size_t end = operand.bytes.find('\0');
    const std::string_view own = operand.bytes.substr(end + 1, operand.bytes.size() - end - 2);
    if (!own.empty() && !options.empty()) return Bad(field, operand, "options are given twice");
    return Pattern(operand.bytes.substr(0, end), own.empty() ? options : own, field, path);
  }

  absl::Status AddType(ValueRef operand, std::string_view field, uint32_t* types) {
    if (operand.is(Type::kString)) {
      const uint32_t named = TypeBitsOf(operand.string());
      *types |= named;
      if (named != 0) return absl::OkStatus();
    } else if (IsNumber(operand.type)) {
      const auto code = ToInteger(operand);
      for (const Type type : kAllTypes) {
        const auto own = static_cast<int64_t>(type);
        if (!code || *code != (type == Type::kMinKey ? -1 : own)) continue;
        *types |= TypeBit(type);
        return absl::OkStatus();
      }
    }
    return Bad(field, operand, "$type does not know this type");
  }

  absl::StatusOr<FilterNode> TypeOperator(ValueRef operand, std::string_view field,
                                          const Path& path) {
    FilterNode node = Leaf(FilterOp::kType, field, path);
    if (!operand.is(Type::kArray)) {
      RETURN_IF_ERROR(AddType(operand, field, &node.types));
      return node;
    }
    ElementReader reader(operand);
    Element element;
    while (reader.Next(&element)) RETURN_IF_ERROR(AddType(element.value, field, &node.types));
    if (node.types == 0) return Bad(field, operand, "$type needs a type");
    return node;
  }

  // A mask, as a number or the bytes of a binary, or positions.
  static std::optional<std::vector<uint64_t>> PositionsOf(ValueRef mask) {
    std::vector<uint64_t> positions;
    if (mask.is(Type::kArray)) {
      ElementReader reader(mask);
      Element element;
      while (reader.Next(&element)) {
        const auto position =
            IsNumber(element.value.type) ? ToInteger(element.value) : std::nullopt;
        if (!position || *position < 0) return std::nullopt;
        positions.push_back(static_cast<uint64_t>(*position));
      }
      return positions;
    }
    std::string_view bytes;
    std::string number;
    if (mask.is(Type::kBinary)) {
      bytes = BinaryContent(mask);
    } else {
      const auto whole = IsNumber(mask.type) ? ToInteger(mask) : std::nullopt;
      if (!whole || *whole < 0) return std::nullopt;
      for (int64_t rest = *whole; rest != 0; rest >>= 8)
        number.push_back(static_cast<char>(rest & 0xFF));
      bytes = number;
    }
    const uint64_t end = bytes.size() * 8;
    for (uint64_t position = 0; position < end && positions.size() <= Filter::kInMax; ++position) {
      if ((static_cast<uint8_t>(bytes[position / 8]) >> position % 8 & 1) != 0)
        positions.push_back(position);
    }
    return positions;
  }

  absl::StatusOr<FilterNode> Bits(const Element& element, std::string_view field,
                                  const Path& path) {
    const std::string_view which = element.name.substr(5);
    const bool is_set = which == "AllSet" || which == "AnySet";
    const bool is_any = which == "AnySet" || which == "AnyClear";
    if (!is_set && !is_any && which != "AllClear")
      return Error(ErrorCode::kQuery, field, element.name, kOfFields);
    FilterNode node = Leaf(FilterOp::kBits, field, path);
    node.number = is_set ? 1 : 0;
    node.remainder = is_any ? 1 : 0;
    auto positions = PositionsOf(element.value);
    if (!positions) {
      return Bad(field, element.value,
                 "needs a mask (a whole number that is not negative, or binary) or an array of "
                 "positions");
    }
    if (positions->size() > Filter::kInMax)
      return Error(ErrorCode::kQuery, field, element.name, "more than 10000 bits");
    node.bits = *std::move(positions);
    return node;
  }

  absl::StatusOr<FilterNode> Mod(ValueRef operand, std::string_view field, const Path& path) {
    FilterNode node = Leaf(FilterOp::kMod, field, path);
    if (!operand.is(Type::kArray) || CountElements(operand) != 2) {
      return Bad(field, operand, "$mod needs [divisor, remainder]");
    }
    const ValueRef parts[] = {*FindField(operand, "0"), *FindField(operand, "1")};
    for (const ValueRef& part : parts) {
      if (!IsNumber(part.type) || !Truncated(part))
        return Bad(field, operand, "$mod needs finite numbers");
    }
    node.number = *Truncated(parts[0]);
    node.remainder = *Truncated(parts[1]);
    if (node.number == 0) return Bad(field, operand, "the divisor of $mod is 0");
    return node;
  }

  absl::StatusOr<FilterNode> Size(ValueRef operand, std::string_view field, const Path& path) {
    FilterNode node = Leaf(FilterOp::kSize, field, path);
    const auto size = IsNumber(operand.type) ? ToInteger(operand) : std::nullopt;
    if (!size || *size < 0)
      return Bad(field, operand, "$size needs a whole number that is not negative");
    node.number = *size;
    return node;
  }

  absl::StatusOr<FilterNode> All(ValueRef operand, std::string_view field, const Path& path,
                                 size_t depth) {
    if (!operand.is(Type::kArray)) return Bad(field, operand, "$all needs an array");
    FilterNode all;
    all.field = field;
    ElementReader reader(operand);
    Element element;
    while (reader.Next(&element)) {
      if (IsOperatorDocument(element.value)) {
        const auto condition = FindField(element.value, "$elemMatch");
        if (!condition || !condition->is(Type::kDocument) || CountElements(element.value) != 1) {
          return Bad(field, element.value, "$all takes values or $elemMatch");
        }
        ASSIGN_OR_RETURN(FilterNode node, ElemMatch(condition->bytes, depth + 1));
        node.field = field;
        node.path = path;
        all.children.push_back(std::move(node));
        continue;
      }
      ASSIGN_OR_RETURN(FilterNode node, Implicit(element.value, field, path));
      all.children.push_back(std::move(node));
    }
    if (all.children.empty()) all.op = FilterOp::kNothing;
    return all;
  }

  const bool knows_all_;
  const VariableNames variables_;
  size_t open_elem_matches_ = 0;
  size_t predicates_ = 0;
  bool has_text_ = false;
};

}  // namespace

uint32_t TypeBit(Type type) {
  if (type == Type::kMinKey) return uint32_t{1} << 30;
  if (type == Type::kMaxKey) return uint32_t{1} << 31;
  return uint32_t{1} << static_cast<uint32_t>(type);
}

uint32_t TypeBitsOf(std::string_view name) {
  if (name == "number") {
    return TypeBit(Type::kInt32) | TypeBit(Type::kInt64) | TypeBit(Type::kDouble) |
           TypeBit(Type::kDecimal);
  }
  for (const Type type : kAllTypes) {
    if (NameOf(type) == name) return TypeBit(type);
  }
  return 0;
}

absl::StatusOr<FilterNode> ParseFilter(std::string_view document, FilterWords words,
                                       const VariableNames& variables) {
  return Parser(words, variables).Document(document, 1);
}
absl::StatusOr<FilterNode> ParseElemMatch(std::string_view condition) {
  return Parser(FilterWords::kAll).ElemMatch(condition, 1);
}

}  // namespace lockstep::docs
