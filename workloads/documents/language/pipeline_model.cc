// The stages of QueryModel. Each takes all rows and returns all rows.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

Term Overwritten(const Term& object, const std::string& path, const Term& value) {
  const size_t dot = path.find('.');
  if (dot == path.npos) return object.With(path, value);
  const std::string name = path.substr(0, dot);
  return object.With(name, Overwritten(object[name], path.substr(dot + 1), value));
}

Terms Unwound(const Term& operand, const Terms& rows) {
  const std::string path = operand["path"].Or(operand).text().substr(1);
  const Term index_path = operand["includeArrayIndex"];
  Terms unwound;
  const auto add = [&](const Term& row, const Term& index) {
    unwound.push_back(index_path.exists() ? Overwritten(row, index_path.text(), index) : row);
  };
  for (const Term& row : rows) {
    Term value = row;
    for (const std::string& step : Split(path, "."))
      value = value.is_object() ? value[step] : Term();
    int64_t index = 0;
    for (const Term& item : value.items()) add(Overwritten(row, path, item), index++);
    if (index == 0 && (operand["preserveNullAndEmptyArrays"].is_true() ||
                       (!value.is_array() && !value.is_null())))
      add(value.is_array() ? Overwritten(row, path, {}) : row, Term::Null());
  }
  return unwound;
}

Terms RowsWithKey(const Terms& rows, const Terms& keys, const Term& key) {
  size_t at = 0;
  return Where(rows, [&](const Term&) { return Order(keys[at++], key) == 0; });
}

Terms JoinKeys(const Term& row, const Term& path) {
  Terms keys;
  for (const Term& value : ModelReach(row, path.text())) keys = Joined(keys, value.spread());
  return Where(keys, &Term::exists);
}

Term EqualsOneOf(const Term& path, const Terms& keys) {
  const auto equals = [&](const Term& key) {
    return Term::Object({{path.text(), Term::Object({{"$eq", key}})}});
  };
  return Term::Object({{"$or", Term::Array(Mapped(keys, equals))}});
}

}  // namespace

Terms QueryModel::Aggregate(const Term& stages, Terms rows) {
  for (const Term& stage : stages.items()) {
    const auto [name, operand] = stage.members()[0];
    rows = RunStage(name, operand, rows);
  }
  return rows;
}

Terms QueryModel::RunStage(const std::string& name, const Term& operand, const Terms& rows) {
  if (name == "$match") return Where(rows, [&](const Term& row) { return Matches(operand, row); });
  if (name == "$sort") return ModelSort(rows, operand);
  if (name == "$skip") return Slice(rows, operand.whole());
  // The grammar only counts a sample.
  if (name == "$limit" || name == "$sample") return Take(rows, operand["size"].Or(operand).whole());
  if (name == "$count")
    return rows.empty() ? rows : Terms{Term::Object({{operand.text(), ModelFold(name, rows)}})};
  if (name == "$sortByCount")
    return ModelSort(Group(Keys(operand, rows), {}, rows), Document{{"count", -1}});
  if (name == "$group") return Group(Keys(operand["_id"], rows), operand.With("_id", {}), rows);
  if (name == "$bucket") return Bucket(operand, rows);
  if (name == "$bucketAuto") return BucketEvenly(operand, rows);
  if (name == "$setWindowFields") return Windows(operand, rows);
  if (name == "$unwind") return Unwound(operand, rows);
  if (name == "$unionWith")
    return Joined(rows, Aggregate(operand["pipeline"],
                                  collections_[operand["coll"].Or(operand).text()].items()));
  if (name == "$facet") {
    Members facets = operand.members();
    for (auto& [field, stages] : facets) stages = Term::Array(Aggregate(stages, rows));
    return {Term::Object(facets)};
  }
  return Mapped(rows, [&](const Term& row) {
    if (name != "$lookup" && name != "$graphLookup") return Reshape(name, operand, row);
    return Overwritten(row, operand["as"].text(),
                       name == "$lookup" ? Lookup(operand, row) : GraphLookup(operand, row));
  });
}

Term QueryModel::Fold(const Term& call, const Terms& rows) {
  const auto [op, operand] = call.members()[0];
  const Term input = operand["input"].Or(operand["output"]).Or(operand);
  const Terms values = Mapped(ModelSort(rows, operand["sortBy"]),
                              [&](const Term& row) { return Evaluate(input, row); });
  return Checked(ModelFold(op, values, operand["n"].Or(operand["p"])));
}

Term QueryModel::Summarize(const Term& id, const Term& folds, const Terms& rows) {
  Term summary = Term::Object({{"_id", id}});
  for (const auto& [name, call] : folds.members()) summary = summary.With(name, Fold(call, rows));
  return folds.exists() ? summary : summary.With("count", ModelFold("$count", rows));
}

Terms QueryModel::Keys(const Term& expression, const Terms& rows) {
  const bool has_one_field = expression.members().size() == 1 && !expression.is_call();
  return Mapped(rows, [&](const Term& row) {
    const Term key = Evaluate(expression, row).Or(Term::Null());
    return has_one_field && key["k"].is_null() ? key.With("k", Term::Null()) : key;
  });
}

Terms QueryModel::Group(const Terms& keys, const Term& folds, const Terms& rows) {
  return Mapped(Sorted(Distinct(keys)), [&](const Term& key) {
    return Summarize(key, folds, RowsWithKey(rows, keys, key));
  });
}

Terms QueryModel::Bucket(const Term& operand, const Terms& rows) {
  const Terms bounds = operand["boundaries"].items();
  const auto bucket_of = [&](const Term& key) {
    const Terms below = Where(bounds, [&](const Term& bound) { return Order(bound, key) <= 0; });
    return below.empty() || below == bounds ? Checked(operand["default"].Or(Term::Refusal()))
                                            : below.back();
  };
  return Group(Mapped(Keys(operand["groupBy"], rows), bucket_of), operand["output"], rows);
}

Terms QueryModel::BucketEvenly(const Term& operand, const Terms& rows) {
  const Terms keys = Keys(operand["groupBy"], rows);
  const int64_t share = std::max<int64_t>(
      1, std::lround(static_cast<double>(rows.size()) / operand["buckets"].real()));
  Terms buckets;
  for (Terms left = Sorted(keys); !left.empty();) {
    const Terms wanted =
        std::ssize(buckets) + 1 == operand["buckets"].whole() ? left : Take(left, share);
    Terms members;
    for (const Term& key : Distinct(wanted))
      members = Joined(members, RowsWithKey(rows, keys, key));
    left = Slice(left, std::ssize(members));
    const Term id =
        Term::Object({{"min", wanted[0]}, {"max", left.empty() ? wanted.back() : left[0]}});
    buckets.push_back(Summarize(id, operand["output"], members));
  }
  return buckets;
}

Term QueryModel::WindowValue(const Term& call, const Term& order, const Terms& rows, int64_t at) {
  const auto [op, operand] = call.members()[0];
  if (op == "$documentNumber") return Term::Narrow(at + 1);
  if (op == "$rank" || op == "$denseRank") {
    if (at == 0) return 1;
    const Terms pair = Slice(rows, at - 1, 2);
    Term before = WindowValue(call, order, rows, at - 1);
    if (ModelSortOrder(pair[0], pair[1], order) == 0) return before;
    return Term::Narrow((op == "$rank" ? at : before.whole()) + 1);
  }
  const Term from = call["window"]["documents"]["0"].Or(operand["by"]).Or("unbounded");
  const Term to = call["window"]["documents"]["1"].Or(operand["by"]).Or("unbounded");
  int64_t offset = -at - 1;
  const Terms window = Where(rows, [&](const Term&) {
    ++offset;
    return (from.text() == "unbounded" || offset >= from.whole()) &&
           (to.text() == "unbounded" || offset <= to.whole());
  });
  if (op != "$shift") return Fold(call, window);
  return (window.empty() ? operand["default"] : Evaluate(operand["output"], window[0]))
      .Or(Term::Null());
}

Terms QueryModel::Windows(const Term& operand, const Terms& rows) {
  const Terms keys = Keys(operand["partitionBy"], rows);
  Terms results;
  for (const Term& key : Sorted(Distinct(keys))) {
    const Terms partition = ModelSort(RowsWithKey(rows, keys, key), operand["sortBy"]);
    int64_t at = 0;
    for (Term row : partition) {
      for (const auto& [path, call] : operand["output"].members())
        row = Overwritten(row, path, WindowValue(call, operand["sortBy"], partition, at));
      results.push_back(row);
      ++at;
    }
  }
  return results;
}

Term QueryModel::Lookup(const Term& operand, const Term& row) {
  Terms others = collections_[operand["from"].text()].items();
  if (operand["localField"].exists()) {
    const Terms keys = JoinKeys(row, operand["localField"]);
    others = RunStage(
        "$match", EqualsOneOf(operand["foreignField"], keys.empty() ? Terms{Term::Null()} : keys),
        others);
  }
  const Term outer = variables_;
  for (const auto& [name, value] : EvaluateMembers(operand["let"], row))
    variables_ = variables_.With(name, value);
  others = Aggregate(operand["pipeline"], others);
  variables_ = outer;
  return Term::Array(others);
}

Term QueryModel::GraphLookup(const Term& operand, const Term& row) {
  Terms unseen = RunStage("$match", operand["restrictSearchWithMatch"],
                          collections_[operand["from"].text()].items());
  Terms keys = Where(Evaluate(operand["startWith"], row).spread(), &Term::exists);
  Terms found;
  for (int64_t depth = 0; !keys.empty() && depth <= operand["maxDepth"].Or(depth).whole();
       ++depth) {
    for (const Term& next : RunStage(
             "$match", EqualsOneOf(operand["connectToField"], std::exchange(keys, {})), unseen)) {
      std::erase(unseen, next);
      keys = Joined(keys, JoinKeys(next, operand["connectFromField"]));
      found.push_back(operand["depthField"].exists()
                          ? Overwritten(next, operand["depthField"].text(), depth)
                          : next);
    }
  }
  return Term::Array(found);
}

}  // namespace lockstep::docs::queries
