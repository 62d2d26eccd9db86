// The paths, filters, schemas and sort orders of QueryModel.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/number.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

Terms ReachBy(const Term& value, Steps path) {
  if (path.empty()) return {value};
  if (!value.is_array()) return ReachBy(value[path[0]], path.subspan(1));
  Terms reached;
  int index = 0;
  for (const Term& item : value.items()) {
    if (std::to_string(index++) == path[0] && (path.size() == 1 || item.ref().is_container()))
      reached = Joined(reached, ReachBy(item, path.subspan(1)));
    if (item.is_object() && (path[0][0] > '9' || item[path[0]].exists()))
      reached = Joined(reached, ReachBy(item, path));
  }
  return reached;
}

// Wrapped in an array, which leaves a place for an empty array between MinKey and null.
Term SortValue(const Term& row, const std::string& path, int direction) {
  Terms candidates;
  for (const Term& value : ModelReach(row.is_object() ? row : Term(), path)) {
    if (value.spread().empty()) candidates.push_back(Term::Array({Value::MinKey(), 1}));
    for (const Term& item : value.spread()) candidates.push_back(Term::Array({item}));
  }
  return candidates.empty() ? Term::Array({Term::Null()}) : Sorted(candidates, direction)[0];
}

bool HasNamedType(const Term& value, const Term& types) {
  Terms names{Value(NameOf(value.ref().type)), int32_t{static_cast<int8_t>(value.ref().type)}};
  if (value.is_number()) names.emplace_back("number");
  if (value.is_integer()) names.emplace_back("integer");
  if (value.is(Type::kBool)) names.emplace_back("boolean");
  return value.exists() && !Where(types.spread(), std::bind_front(Contains, names)).empty();
}

bool IsInRange(const std::string& op, const Term& value, const Term& bound) {
  const int order = Order(value.Or(Term::Null()), bound);
  if (order == 0) return op.ends_with('e');
  if (!value.exists() || std::isnan(value.real()) || std::isnan(bound.real())) return false;
  const bool is_comparable = ClassOf(value.ref().type) == ClassOf(bound.ref().type) ||
                             bound.is(Type::kMinKey) || bound.is(Type::kMaxKey);
  return is_comparable && order == (op.starts_with("$g") ? 1 : -1);
}

bool HasBit(const Term& value, size_t bit) {
  if (value.is_array()) return Contains(value.items(), static_cast<int64_t>(bit));
  if (value.is_number()) return (__int128{value.whole()} >> bit & 1) != 0;
  const std::string_view bytes = value.ref().bytes.substr(5);
  return bit / 8 < bytes.size() && (bytes[bit / 8] >> bit % 8 & 1) != 0;
}

bool PassesBits(const std::string& op, const Term& value, const Term& mask) {
  if (!value.is(Type::kBinary) && Order(value, value.whole()) != 0) return false;
  const bool needs_one = op.starts_with("$bitsAny");
  for (size_t bit = 0; bit < 128; ++bit) {
    if (HasBit(mask, bit) && (HasBit(value, bit) == op.ends_with("Set")) == needs_one)
      return needs_one;
  }
  return !needs_one;
}

bool PassesRegex(const Term& value, Term regex, const Term& options) {
  if (regex.is(Type::kRegex) && options.exists()) regex = regex.ref().bytes.data();
  if (regex.is(Type::kString)) regex = Value::Regex(regex.text(), options.text());
  if (!value.is(Type::kString) && !value.is(Type::kSymbol)) return value == regex;
  return !RegexMatches(regex, {}, value.text()).empty();
}

bool PassesAlone(const std::string& op, const Term& condition, const Term& value) {
  const Term operand = condition[op];
  if (op == "$eq") return Order(value.Or(Term::Null()), operand) == 0;
  if (op == "$type") return HasNamedType(value, operand);
  if (op == "$regex") return PassesRegex(value, operand, condition["$options"]);
  if (op == "$size") return value.is_array() && std::ssize(value.items()) == operand.whole();
  if (op.starts_with("$bits")) return PassesBits(op, value, operand);
  if (op != "$mod") return IsInRange(op, value, operand);
  return value.is_number() && Truncated(value.ref()) &&
         __int128{value.whole()} % operand["0"].whole() == operand["1"].whole();
}

bool FitsSchema(const Term& schema, const Term& value, bool is_root = false) {
  const auto is_between = [&](const Term& number, const char* low, const char* high) {
    return Order(number, schema[low]) >= 0 && Order(number, schema[high].Or(number)) <= 0;
  };
  if (!schema.is_object()) return schema.Or(true).is_true();
  const Term types = schema["type"].Or(schema["bsonType"]);
  bool fits = (!types.exists() || HasNamedType(value, types)) &&
              (!schema["enum"].exists() || Contains(schema["enum"].items(), value));
  if (value.is_number()) fits &= is_between(value, "minimum", "maximum");
  if (value.is_array()) fits &= is_between(std::ssize(value.items()), "minItems", "maxItems");
  if (value.is(Type::kString)) {
    fits &= is_between(std::ssize(Characters(value.text())), "minLength", "maxLength");
    fits &= !schema["pattern"].exists() || PassesRegex(value, schema["pattern"], {});
  }
  for (const Term& item : value.items()) fits &= FitsSchema(schema["items"], item);
  for (const Term& name : schema["required"].items())
    fits &= !value.is_object() || value[name.text()].exists();
  for (const auto& [name, member] : value.members())
    fits &= (is_root && name == "_id") ||
            FitsSchema(schema["properties"][name].Or(schema["additionalProperties"]), member);
  return fits;
}

}  // namespace

Terms ModelReach(const Term& value, const std::string& path) {
  return ReachBy(value, Split(path, "."));
}

int ModelSortOrder(const Term& a, const Term& b, const Term& order) {
  for (const auto& [path, sign] : order.members()) {
    const int direction = Order(sign, 0);
    if (const int found = Order(SortValue(a, path, direction), SortValue(b, path, direction)))
      return found * direction;
  }
  return order.is_number() ? Order(a, b) * Order(order, 0) : 0;
}

Terms ModelSort(Terms values, const Term& order) {
  std::ranges::stable_sort(
      values, [&](const Term& a, const Term& b) { return ModelSortOrder(a, b, order) < 0; });
  return values;
}

bool QueryModel::Matches(const Term& filter, const Term& root) {
  return std::ranges::all_of(filter.members(), [&](const auto& clause) {
    return MatchesClause(clause.first, clause.second, root);
  });
}

bool QueryModel::MatchesClause(const std::string& name, const Term& operand, const Term& root) {
  const auto matches = [&](const Term& filter) { return Matches(filter, root); };
  if (name == "$and") return std::ranges::all_of(operand.items(), matches);
  if (name == "$or") return std::ranges::any_of(operand.items(), matches);
  if (name == "$nor") return std::ranges::none_of(operand.items(), matches);
  if (name == "$expr") return Evaluate(operand, root).is_true();
  if (name == "$jsonSchema") return FitsSchema(operand, root, /*is_root=*/true);
  return name == "$comment" || Satisfies(operand, ModelReach(root, name), /*opens_arrays=*/true);
}

bool QueryModel::MatchesElement(const Term& condition, const Term& element) {
  if (condition.is_object() &&
      (!condition.is_call() ||
       condition["$and"].Or(condition["$or"]).Or(condition["$nor"]).exists()))
    return element.ref().is_container() && Matches(condition, element.document());
  return Satisfies(condition, {element}, /*opens_arrays=*/false);
}

bool QueryModel::Satisfies(const Term& condition, const Terms& values, bool opens_arrays) {
  const Members tests = condition.is_call()
                            ? condition.members()
                            : Members{{condition.is(Type::kRegex) ? "$regex" : "$eq", condition}};
  return std::ranges::all_of(tests, [&](const auto& test) {
    return test.first == "$options" ||
           Passes(test.first, Term::Object({test, {"$options", condition["$options"]}}), values,
                  opens_arrays);
  });
}

bool QueryModel::Passes(const std::string& op, const Term& condition, const Terms& values,
                        bool opens_arrays) {
  const Term operand = condition[op];
  const auto satisfies = [&](const Term& inner) { return Satisfies(inner, values, opens_arrays); };
  if (op == "$not") return !satisfies(operand);
  if (op == "$ne") return !satisfies(Term::Object({{"$eq", operand}}));
  if (op == "$in" || op == "$nin")
    return Where(operand.items(), satisfies).empty() == (op == "$nin");
  if (op == "$all")
    return operand["0"].exists() && Where(operand.items(), satisfies) == operand.items();
  if (op == "$exists") return Where(values, &Term::exists).empty() != operand.is_true();
  Terms items;
  for (const Term& value : values) items = Joined(items, value.items());
  if (op == "$elemMatch")
    return !Where(items, [&](const Term& item) { return MatchesElement(operand, item); }).empty();
  return !Where(opens_arrays && op != "$size" ? Joined(values, items) : values,
                [&](const Term& value) { return PassesAlone(op, condition, value); })
              .empty();
}

Term QueryModel::Position(const Term& filter, const Term& root, const std::string& array) {
  Term position;
  for (const auto& [name, condition] : filter.members()) {
    if (!MatchesClause(name, condition, root)) continue;
    for (const Term& branch : condition.items()) {
      if (Matches(branch, root)) position = Position(branch, root, array).Or(position);
    }
    if (!name.starts_with(array) ||
        (name == array && condition["$size"].Or(condition["$exists"]).exists()))
      continue;
    const Term test = name == array ? condition["$elemMatch"].Or(condition)
                                    : Term::Object({{name.substr(array.size() + 1), condition}});
    const Terms items = root[array].items();
    for (size_t i = items.size(); i-- > 0;) {
      if (MatchesElement(test, items[i])) position = static_cast<int64_t>(i);
    }
  }
  return position;
}

}  // namespace lockstep::docs::queries
