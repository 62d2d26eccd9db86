// The updates of QueryModel.
#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

Term ValueAt(Term value, const std::string& path) {
  for (const std::string& step : Split(path, ".")) value = value[step];
  return value;
}

Term StoreAt(const Term& parent, Steps path, const Term& value) {
  if (path.empty()) return value;
  Term child = StoreAt(parent[path[0]], path.subspan(1), value);
  if (child.is_refusal()) return child;
  if (!parent.exists() || parent.is_object()) return parent.With(path[0], child);
  Terms items = parent.items();
  if (!parent.is_array() || path[0][0] > '9' || std::stoul(path[0]) >= items.size() + 1500)
    return Term::Refusal("E_PATH_TYPE");
  items.resize(std::max(items.size(), std::stoul(path[0]) + 1));
  items[std::stoul(path[0])] = child;
  return Term::Array(items);
}

Term Stored(const Term& root, const std::string& path, const Term& value) {
  return ValueAt(root, path) == value ? root : StoreAt(root, Split(path, "."), value);
}

Term Renamed(const Term& root, const std::string& from, const std::string& to) {
  for (const std::string& path : {from, to}) {
    Term value = root;
    for (const std::string& step : Split(path, ".")) {
      if (value.is_array()) return Term::Refusal("E_PATH_TYPE");
      value = value[step];
    }
  }
  const Term moved = ValueAt(root, from);
  return moved.exists() ? Stored(Stored(Stored(root, from, {}), to, {}), to, moved) : root;
}

Term RefuseOverlap(const Texts& paths) {
  for (const std::string& a : paths) {
    for (const std::string& b : paths) {
      if (&a != &b && (a + ".").starts_with(b + ".")) return Term::Refusal("E_UPDATE_CONFLICT");
    }
  }
  return {};
}

Term Pushed(const Terms& old, const Term& operand) {
  if (!operand.is_call()) return Term::Array(Joined(old, {operand}));
  const Terms after = Slice(old, operand["$position"].Or(INT32_MAX).whole());
  const Terms before = Take(old, std::ssize(old) - std::ssize(after));
  const Terms all =
      ModelSort(Joined(Joined(before, operand["$each"].items()), after), operand["$sort"]);
  return Term::Array(Take(all, operand["$slice"].Or(INT32_MAX).whole()));
}

Term ChangedNumber(const std::string& op, const Term& operand, const Term& old) {
  if (op == "$inc" && !old.exists()) return operand;
  Term number = old.Or(0);
  if (op == "$bit" ? !number.is_integer() : !number.is_number()) return Term::Refusal();
  if (op != "$bit") {
    const Term result = ModelArithmetic(op == "$inc" ? '+' : '*', number, operand);
    return number.is_integer() && operand.is_integer() && !result.is_integer()
               ? Term::Refusal("E_OVERFLOW")
               : result;
  }
  const int64_t bits = ((number.whole() & operand["and"].Or(-1).whole()) | operand["or"].whole()) ^
                       operand["xor"].whole();
  for (const Term& one : {number, operand["and"], operand["or"], operand["xor"]}) {
    if (one.is(Type::kInt64)) return bits;
  }
  return Term::Narrow(bits);
}

}  // namespace

Term QueryModel::ChangeValue(const std::string& op, const Term& operand, const Term& old) {
  if (op == "$set" || op == "$setOnInsert") return operand;
  if (op == "$unset") return {};
  if (op == "$min" || op == "$max")
    return Sorted({old.Or(operand), operand}, op == "$min" ? 1 : -1)[0];
  if (op == "$inc" || op == "$mul" || op == "$bit") return ChangedNumber(op, operand, old);
  if (op == "$currentDate")
    return operand["$type"].text() == "timestamp" ? Value::Timestamp((kNowMs / 1000 << 32) + 1)
                                                  : Value::Date(kNowMs);
  if (old.exists() && !old.is_array()) return Term::Refusal();
  const Terms items = old.items();
  if (op == "$push") return Pushed(items, operand);
  if (op == "$addToSet") {
    const Terms added = Distinct(operand["$each"].Or(Term::Array({operand})).items());
    return Term::Array(
        Joined(items, Where(added, [&](const Term& one) { return !Contains(items, one); })));
  }
  if (items.empty()) return old;
  if (op == "$pop") return Term::Array(Take(items, operand.whole() * (std::ssize(items) - 1)));
  return Term::Array(Where(items, [&](const Term& item) {
    return op == "$pull" ? !MatchesElement(operand, item) : !Contains(operand.items(), item);
  }));
}

Texts QueryModel::Places(const std::string& path, const Term& request, const Term& root) {
  const size_t at = path.find(".$");
  if (at == path.npos) return {path};
  const std::string array = path.substr(0, at);
  const std::string step = Split(path.substr(at + 1), ".")[0];
  const Term position = Position(request["filter"], root, array);
  if (!ValueAt(root, array).is_array()) Checked(Term::Refusal("E_PATH_TYPE"));
  if (step == "$" && !position.exists()) Checked(Term::Refusal("E_UPDATE"));
  Texts places;
  int64_t index = -1;
  for (const Term& item : ValueAt(root, array).items()) {
    ++index;
    if (step == "$" && position.whole() != index) continue;
    if (step == "$[e]" && !Matches(request["arrayFilters"]["0"], Term::Object({{"e", item}})))
      continue;
    const Texts inner =
        Places(absl::StrCat(array, ".", index, path.substr(at + 1 + step.size())), request, root);
    places.insert(places.end(), inner.begin(), inner.end());
  }
  return places;
}

Term QueryModel::ChangeByOperators(const Term& request, const Term& root) {
  Texts written;
  for (const auto& [op, changes] : request["update"].members()) {
    const auto [path, operand] = changes.members()[0];
    written.push_back(path);
    if (op == "$rename") written.push_back(operand.text());
  }
  Checked(RefuseOverlap(written));
  Texts touched;
  for (const std::string& path : written) {
    const Texts places = Places(path, request, root);
    touched.insert(touched.end(), places.begin(), places.end());
  }
  Checked(RefuseOverlap(touched));
  Term changed = root;
  for (const auto& [op, changes] : request["update"].members()) {
    if (op == "$setOnInsert" && !request["inserting"].is_true()) continue;
    const auto [path, operand] = changes.members()[0];
    for (const std::string& place : Places(path, request, root)) {
      changed =
          Checked(op == "$rename"
                      ? Renamed(changed, place, operand.text())
                      : Stored(changed, place, ChangeValue(op, operand, ValueAt(changed, place))));
    }
  }
  return changed;
}

Term QueryModel::Change(const Term& request, const Term& root) {
  const Term stages = request["update"]["$pipeline"];
  Term changed = stages.exists() ? Aggregate(stages, {root})[0] : ChangeByOperators(request, root);
  const Term id = root["_id"];
  if (changed["_id"] == id || (!id.exists() && request["inserting"].is_true())) return changed;
  if (Order(stages.exists() ? changed["_id"].Or(id) : changed["_id"], id) != 0)
    return Term::Refusal("E_ID_IMMUTABLE");
  return ModelFold("$mergeObjects", {Term::Object({{"_id", id}}), changed.With("_id", {})});
}

}  // namespace lockstep::docs::queries
