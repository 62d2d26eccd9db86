// The projections and reshaping stages of QueryModel.
#include <algorithm>
#include <functional>
#include <string>

#include "framework/base/check.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

bool IsBranch(const Term& rule) { return !rule.is_call() && !rule.members().empty(); }

// Turns {"a.b": 1} into {a: {b: 1}}. REQUIRES: no two paths start alike.
Term AsTree(const Term& rules) {
  Members tree = rules.members();
  for (auto& [path, rule] : tree) {
    for (size_t dot = path.rfind('.'); dot != path.npos; dot = path.rfind('.')) {
      rule = Term::Object({{path.substr(dot + 1), rule}});
      path.resize(dot);
    }
  }
  return Term::Object(tree);
}

Terms Leaves(const Term& tree) {
  if (!IsBranch(tree)) return {tree};
  Terms leaves;
  for (const auto& [name, rule] : tree.members()) leaves = Joined(leaves, Leaves(rule));
  return leaves;
}

bool IsFlag(const Term& rule) { return rule.is_number() || rule.is(Type::kBool); }

struct Shaping final {
  Term Apply(const Term& tree, const Term& value) const {
    if (!IsBranch(tree)) return leaf(tree, value);
    if (value.is_array())
      return Term::Array(
          Where(Mapped(value.items(), [&](const Term& item) { return Apply(tree, item); }),
                &Term::exists));
    if (!value.is_object() && Where(Leaves(tree), is_computed).empty())
      return keeps_others ? value : Term();
    Members kept;
    for (const auto& [name, member] : value.members()) {
      if (keeps_others ||
          (tree[name].exists() && (IsBranch(tree[name]) || !is_computed(tree[name]))))
        kept.emplace_back(name, member);
    }
    Term shaped = Term::Object(kept);
    for (const auto& [name, rule] : tree.members())
      shaped = shaped.With(name, Apply(rule, value[name]));
    return shaped;
  }

  bool keeps_others;
  std::function<bool(const Term& rule)> is_computed;
  std::function<Term(const Term& rule, const Term& old)> leaf;
};

bool KeepsOthers(const Term& tree) {
  const Term rest = IsFlag(tree["_id"]) && tree.members().size() > 1 ? tree.With("_id", {}) : tree;
  return std::ranges::all_of(Leaves(rest), [](const Term& rule) { return !rule.is_true(); });
}

}  // namespace

Term QueryModel::Project(const Term& projection, const Term& root, const Term& filter) {
  if (projection.members().empty()) return root;
  const auto leaf = [&](const Term& rule, const Term& old) {
    if (IsFlag(rule)) return rule.is_true() ? old : Term();
    if (rule["$elemMatch"].exists()) {
      const Terms found = Where(
          old.items(), [&](const Term& item) { return MatchesElement(rule["$elemMatch"], item); });
      return found.empty() ? Term() : Term::Array(Take(found, 1));
    }
    if (old.items().empty()) return old;
    const Term slice = rule["$slice"].Or(Term::Array({Position(filter, root, "l"), 1}));
    if (!slice.is_array()) return Term::Array(Take(old.items(), slice.whole()));
    if (slice["0"].is_null()) return Checked(Term::Refusal("E_PROJECTION"));
    return Term::Array(Slice(old.items(), slice["0"].whole(), slice["1"].whole()));
  };
  const Term tree = AsTree(projection);
  // $slice neither includes nor excludes.
  const bool slices = Leaves(tree["l"])[0]["$slice"].exists();
  const Shaping shaping{KeepsOthers(slices ? tree.With("l", false) : tree),
                        [](const Term&) { return false; }, leaf};
  return shaping.Apply(tree.With("_id", tree["_id"].Or(true)), root);
}

Term QueryModel::Reshape(const std::string& stage, const Term& operand, const Term& root) {
  if (stage.starts_with("$replace")) {
    const Term result = Evaluate(operand["newRoot"].Or(operand), root);
    return Checked(result.is_object() ? result : Term::Refusal());
  }
  if (stage == "$unset") {
    Term excluded;
    for (const Term& path : operand.spread()) excluded = excluded.With(path.text(), false);
    return Reshape("$project", excluded, root);
  }
  const bool projects = stage == "$project";
  CHECK(projects || stage == "$set" || stage == "$addFields") << stage << " needs a model";
  if (operand.members().empty()) return root;
  const auto is_computed = [&](const Term& rule) { return !projects || !IsFlag(rule); };
  const auto leaf = [&](const Term& rule, const Term& old) {
    return is_computed(rule) ? Evaluate(rule, root) : rule.is_true() ? old : Term();
  };
  const Term tree = AsTree(operand);
  return Shaping{!projects || KeepsOthers(tree), is_computed, leaf}.Apply(
      projects ? tree.With("_id", tree["_id"].Or(true)) : tree, root);
}

}  // namespace lockstep::docs::queries
