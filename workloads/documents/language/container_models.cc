// The models of accumulators, and of the operators on arrays and documents.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "docs-memory/query/accumulator.h"
#include "framework/base/check.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

Term ItemAt(const Term& array, int64_t index) {
  return array[std::to_string(index < 0 ? index + std::ssize(array.items()) : index)];
}

Terms AllItems(const Operands& x) {
  Terms all;
  for (const Term& array : x.values) all = Joined(all, array.items());
  return all;
}

Term IndexOfItem(const Operands& x) {
  if (!x[0].is_array()) return x[0].is_null() ? Term::Null() : Term::Refusal();
  const Terms items = Take(x[0].items(), x[3].Or(INT32_MAX).whole());
  for (int64_t at = x[2].whole(); at < std::ssize(items); ++at) {
    if (Order(ItemAt(x[0], at), x[1]) == 0) return Term::Narrow(at);
  }
  return -1;
}

Term Sliced(const Operands& x) {
  if (!x.Has(2)) return Term::Array(Take(x[0].items(), x[1].whole()));
  return x[2].whole() > 0 ? Term::Array(Slice(x[0].items(), x[1].whole(), x[2].whole()))
                          : Term::Refusal();
}

Term Reversed(Terms items) {
  std::ranges::reverse(items);
  return Term::Array(items);
}

Term Counted(const Operands& x) {
  const Term step = x[2].Or(1);
  if (!step.is_true()) return Term::Refusal();
  Terms range;
  for (Term at = x[0]; Order(x[1], at) == Order(step, 0);
       at = ModelArithmetic('+', at, step.whole()))
    range.push_back(Term::Narrow(at.whole()));
  return Term::Array(range);
}

Term SortedItems(const Operands& x) {
  if (x[1].whole() == 0 && x[1].members().empty()) return Term::Refusal();
  return Term::Array(ModelSort(x[0].items(), x[1]));
}

Term OfSets(const Operands& x) {
  const Terms all = Sorted(Distinct(AllItems(x)));
  Terms common = all;
  for (const Term& set : x.values)
    common = Where(common, [&](const Term& one) { return Contains(set.items(), one); });
  const Terms rest = Where(all, [&](const Term& one) { return !Contains(x[1].items(), one); });
  if (x.op == "$setEquals") return common == all;
  if (x.op == "$setIsSubset") return rest.empty();
  return Term::Array(x.op == "$setUnion" ? all : x.op == "$setDifference" ? rest : common);
}

Term Zipped(const Operands& x) {
  const Terms arrays = x[0].items();
  if (arrays.empty()) return Term::Refusal();
  for (const Term& array : arrays) {
    if (!array.is_array()) return array.is_null() ? Term::Null() : Term::Refusal();
  }
  for (Terms rows;;) {
    const Terms row =
        Mapped(arrays, [&](const Term& array) { return ItemAt(array, std::ssize(rows)); });
    if (Contains(row, {})) return Term::Array(rows);
    rows.push_back(Term::Array(row));
  }
}

bool IsFieldName(const Term& name) {
  return name.is(Type::kString) && !absl::StrContains(name.text(), '\0');
}

Term WithMember(const Operands& x) {
  if (x[1].is_null()) return Term::Null();
  return x[1].is_object() && IsFieldName(x[0]) ? x[1].With(x[0].text(), x[2]) : Term::Refusal();
}

Term MemberOf(const Operands& x) {
  if (x[1].is_object()) return x[1][x[0].text()];
  return x[1].exists() && x[1].is_null() ? Term::Null() : Term();
}

Term ToPairs(const Operands& x) {
  Terms pairs;
  for (const auto& [name, value] : x[0].members())
    pairs.push_back(Term::Object({{"k", name}, {"v", value}}));
  return Term::Array(pairs);
}

Term FromPairs(const Operands& x) {
  Term object = Document();
  for (const Term& pair : x[0].items()) {
    const Terms parts = pair.members().size() == 2 ? Terms{pair["k"], pair["v"]} : pair.items();
    if (parts.size() != 2 || !IsFieldName(parts[0]) || !parts[1].exists()) return Term::Refusal();
    object = object.With(parts[0].text(), parts[1]);
  }
  return object;
}

Term Merged(const Terms& objects) {
  Term merged = Document();
  for (const Term& object : objects) {
    if (!object.is_object()) return Term::Refusal();
    for (const auto& [name, value] : object.members()) merged = merged.With(name, value);
  }
  return merged;
}

Term Percentile(const Terms& values, const Term& fraction) {
  std::vector<double> numbers;
  for (const Term& one : values) {
    if (one.is_number() && !std::isnan(one.real())) numbers.push_back(one.real());
  }
  std::sort(numbers.begin(), numbers.end());
  double rank = 0;
  for (const double number : numbers) {
    if (++rank >= fraction.real() * static_cast<double>(numbers.size())) return number;
  }
  return Term::Null();
}

Term Percentiles(const Operands& x) {
  const Terms fractions =
      Where(x[2].items(), [](const Term& p) { return Order(p, 0) >= 0 && Order(p, 1) <= 0; });
  if (x[1].text() != "approximate" ||
      (x.Has(2) && (fractions.empty() || fractions != x[2].items())))
    return Term::Refusal("E_QUERY");
  return ModelFold(x.op, x[0].spread(), x[2]);
}

Term Selected(const Operands& x) {
  if (x[1].whole() < 1 || Order(x[1], x[1].whole()) != 0) return Term::Refusal("E_QUERY");
  return ModelFold(x.op, x[0].items(), x[1]);
}

constexpr OperatorModel kContainerModels[] = {
    {"$size ", "a", [](const Operands& x) { return Term::Narrow(std::ssize(x[0].items())); }},
    {"$arrayElemAt $first ", "?ai", [](const Operands& x) { return ItemAt(x[0], x[1].whole()); }},
    {"$last ", "?a", [](const Operands& x) { return ItemAt(x[0], -1); }},
    {"$in ", "*a", [](const Operands& x) -> Term { return Contains(x[1].items(), x[0]); }},
    {"$indexOfArray ", "**u", IndexOfItem},
    {"$concatArrays ", "?a", [](const Operands& x) { return Term::Array(AllItems(x)); }},
    {"$slice ", "?ai", Sliced},
    {"$reverseArray ", "?a", [](const Operands& x) { return Reversed(x[0].items()); }},
    {"$range ", "i", Counted},
    {"$sortArray ", "?a*", SortedItems},
    {"$sum $avg $min $max $stdDevPop $stdDevSamp $mergeObjects ", "*",
     [](const Operands& x) {
       return ModelFold(x.op, x.values.size() == 1 ? x[0].spread() : x.values);
     }},
    {"$anyElementTrue ", "a",
     [](const Operands& x) -> Term { return std::ranges::any_of(x[0].items(), &Term::is_true); }},
    {"$allElementsTrue ", "a",
     [](const Operands& x) -> Term { return std::ranges::all_of(x[0].items(), &Term::is_true); }},
    {"$setUnion $setIntersection $setDifference ", "?a", OfSets},
    {"$setIsSubset $setEquals ", "a", OfSets},
    {"$zip ", "?a", Zipped},
    {"$bsonSize ", "?o",
     [](const Operands& x) { return Term::Narrow(std::ssize(x[0].ref().bytes)); }},
    {"$setField $unsetField ", "s*", WithMember},
    {"$getField ", "s*", MemberOf},
    {"$objectToArray ", "?o", ToPairs},
    {"$arrayToObject ", "?a", FromPairs},
    {"$firstN $lastN $minN $maxN ", "a*", Selected},
    {"$median $percentile ", "*", Percentiles},
};

}  // namespace

std::span<const OperatorModel> ContainerOperatorModels() { return kContainerModels; }

Term ModelFold(const std::string& op, const Terms& values, const Term& parameter) {
  const Terms present = Where(values, &Term::exists);
  const Terms known = Where(values, [](const Term& one) { return !one.is_null(); });
  const int64_t n = parameter.whole();
  if (op == "$count") return Term::Narrow(std::ssize(values));
  if (op == "$first" || op == "$top") return ItemAt(Term::Array(values), 0).Or(Term::Null());
  if (op == "$last" || op == "$bottom") return ItemAt(Term::Array(values), -1).Or(Term::Null());
  if (op == "$min" || op == "$max")
    return ModelFold("$first", Sorted(known, op == "$min" ? 1 : -1));
  if (op == "$push") return Term::Array(present);
  if (op == "$addToSet") return Term::Array(Distinct(present));
  if (op == "$mergeObjects") return Merged(known);
  if (op == "$firstN" || op == "$topN") return Term::Array(Take(values, n));
  if (op == "$lastN" || op == "$bottomN") return Term::Array(Take(values, -n));
  if (op == "$minN") return Term::Array(Take(Sorted(known), n));
  if (op == "$maxN") return Reversed(Take(Sorted(known), -n));
  if (op == "$median") return Percentile(values, 0.5);
  if (op == "$percentile")
    return Term::Array(Mapped(parameter.items(), std::bind_front(Percentile, values)));
  // The last bits of these depend on the algorithm. CheckStatistics judges them with a tolerance.
  CHECK(Contains({"$sum", "$avg", "$stdDevPop", "$stdDevSamp"}, op)) << op << " needs a model";
  const auto accumulator = MakeAccumulator(op);
  WorkBudget work(UINT64_MAX);
  for (const Term& number : Where(values, &Term::is_number))
    CHECK_OK(accumulator->Add(Value(number.ref()), work));
  return accumulator->Finish();
}

}  // namespace lockstep::docs::queries
