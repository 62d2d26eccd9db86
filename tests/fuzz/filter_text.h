// A compiled filter as a document that means the same.
#ifndef LOCKSTEP_TESTS_FUZZ_FILTER_TEXT_H_
#define LOCKSTEP_TESTS_FUZZ_FILTER_TEXT_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/filter_parser.h"

namespace lockstep::docs {

inline Value ArrayOf(const std::vector<Value>& values) {
  std::string bytes;
  Writer writer(bytes);
  for (size_t i = 0; i < values.size(); ++i) writer.Append(std::to_string(i), values[i]);
  writer.Finish();
  return Value::Of(Type::kArray, std::move(bytes));
}

// What a condition says of a value: {$gt: 5}. Nothing: it cannot be written down.
std::optional<Document> ConditionOf(const FilterNode& node);

// What it says of a document: {"a.b": {$gt: 5}}.
inline std::optional<Document> AsFilter(const FilterNode& node) {
  const bool is_many = node.op == FilterOp::kAnd || node.op == FilterOp::kOr ||
                       node.op == FilterOp::kNor || node.op == FilterOp::kNot;
  if (!is_many) {
    const auto condition = ConditionOf(node);
    if (!condition || node.path.empty()) return std::nullopt;
    return Document{{absl::StrJoin(node.path, "."), Value(*condition)}};
  }
  std::vector<Value> children;
  for (const FilterNode& child : node.children) {
    const auto printed = AsFilter(child);
    if (!printed) return std::nullopt;
    children.emplace_back(*printed);
  }
  if (children.empty()) return node.op == FilterOp::kAnd ? std::optional(Document()) : std::nullopt;
  const char* const name = node.op == FilterOp::kAnd  ? "$and"
                           : node.op == FilterOp::kOr ? "$or"
                                                      : "$nor";
  return Document{{name, ArrayOf(children)}};
}

inline std::optional<Document> ConditionOf(const FilterNode& node) {
  const auto say = [](const char* name, const Value& value) {
    return std::optional(Document{{name, value}});
  };
  switch (node.op) {
    case FilterOp::kEq:
      return say("$eq", node.operand);
    case FilterOp::kGt:
      return say("$gt", node.operand);
    case FilterOp::kGte:
      return say("$gte", node.operand);
    case FilterOp::kLt:
      return say("$lt", node.operand);
    case FilterOp::kLte:
      return say("$lte", node.operand);
    case FilterOp::kIn:
      return say("$in", ArrayOf(node.list));
    case FilterOp::kRegex:
      return say("$regex", node.operand);
    case FilterOp::kMod:
      return say("$mod", ArrayOf({Value(node.number), Value(node.remainder)}));
    case FilterOp::kExists:
      return say("$exists", Value(true));
    case FilterOp::kSize:
      return say("$size", Value(node.number));
    case FilterOp::kNothing:
      return say("$all", ArrayOf({}));
    case FilterOp::kNot: {
      const auto inner = ConditionOf(node.children[0]);
      return inner ? say("$not", Value(*inner)) : std::nullopt;
    }
    case FilterOp::kBits: {
      std::vector<Value> positions;
      positions.reserve(node.bits.size());
      for (const uint64_t position : node.bits)
        positions.emplace_back(static_cast<int64_t>(position));
      const char* const names[] = {"$bitsAllClear", "$bitsAllSet", "$bitsAnyClear", "$bitsAnySet"};
      return say(names[2 * node.remainder + node.number], ArrayOf(positions));
    }
    case FilterOp::kType: {
      std::vector<Value> types;
      for (int code = -1; code <= 0x7F; ++code) {
        const auto type = static_cast<Type>(code);
        if (NameOf(type) != "unknown" && (node.types & TypeBit(type)) != 0)
          types.emplace_back(code);
      }
      return say("$type", ArrayOf(types));
    }
    case FilterOp::kElemMatchDocument: {
      FilterNode all;
      all.children = node.children;
      const auto inner = AsFilter(all);
      return inner ? say("$elemMatch", Value(*inner)) : std::nullopt;
    }
    default:
      // (Several conditions on one value may use an operator twice, which a document cannot say.)
      return std::nullopt;
  }
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_FUZZ_FILTER_TEXT_H_
