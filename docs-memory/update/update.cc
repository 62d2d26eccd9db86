#include "docs-memory/update/update.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/update/operators.h"
#include "docs-memory/update/tree.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

struct Update::Step final {
  Place place;
  std::unique_ptr<const Operator> op;
};

Update::Update() = default;
Update::Update(Update&&) noexcept = default;
Update& Update::operator=(Update&&) noexcept = default;
Update::~Update() = default;

namespace {

constexpr std::string_view kOperators[] = {
    "$set",    "$unset",       "$setOnInsert", "$inc",  "$mul",      "$min",     "$max", "$bit",
    "$rename", "$currentDate", "$push",        "$pull", "$addToSet", "$pullAll", "$pop"};

bool IsOperator(std::string_view name) {
  return std::find(std::begin(kOperators), std::end(kOperators), name) != std::end(kOperators);
}

std::string Known() {
  std::string names;
  for (const std::string_view name : kOperators) names.append(" ").append(name);
  return names;
}

bool IsPrefix(const Path& a, const Path& b) {
  return a.size() <= b.size() && std::equal(a.begin(), a.end(), b.begin());
}

// A path that is changed, and how it was written.
struct Touched final {
  const Path* path;
  std::string_view field;
};

absl::Status CheckConflicts(std::vector<Touched> all) {
  std::sort(all.begin(), all.end(),
            [](const Touched& a, const Touched& b) { return *a.path < *b.path; });
  // What has a prefix follows it, perhaps behind others that have it, too.
  for (size_t i = 1; i < all.size(); ++i) {
    if (!IsPrefix(*all[i - 1].path, *all[i].path)) continue;
    return Error(ErrorCode::kUpdateConflict, all[i].field, "",
                 "is changed together with '" + std::string(all[i - 1].field) + "'");
  }
  return absl::OkStatus();
}

// Gives `after` the _id of `before`. Only an upsert may choose an _id.
absl::StatusOr<Document> KeepId(const Document& before, Document after, bool may_omit,
                                bool inserting) {
  const auto id = before.Find("_id");
  const auto given = after.Find("_id");
  if (id == given || (!id && inserting)) return after;
  if (!id || (given ? !Equal(*id, *given) : !may_omit))
    return Error(ErrorCode::kIdImmutable, "_id", "", "the _id does not change");
  DocumentBuilder kept;
  kept.Add("_id", *id);
  ElementReader reader(after.view());
  for (Element field; reader.Next(&field);) {
    if (field.name != "_id") kept.Add(field.name, field.value);
  }
  return kept.Build();
}

}  // namespace

absl::Status Update::AddStep(std::string_view op, const Element& element) {
  auto step = std::make_unique<Step>();
  ASSIGN_OR_RETURN(step->place, Place::Parse(element.name, array_filters_));
  ASSIGN_OR_RETURN(step->op, MakeOperator(op, element));
  if (step->place.is_positional && (op == "$rename" || op == "$setOnInsert"))
    return Error(ErrorCode::kUpdate, element.name, op, "does not work on elements of arrays");
  steps_.push_back(std::move(step));
  if (op != "$rename") return absl::OkStatus();
  // The new name is a place, too: nothing else may touch it.
  auto other = std::make_unique<Step>();
  ASSIGN_OR_RETURN(other->place, Place::Parse(element.value.string(), ArrayFilters()));
  if (other->place.is_positional)
    return Error(ErrorCode::kUpdate, element.name, op, "does not work on elements of arrays");
  steps_.push_back(std::move(other));
  return absl::OkStatus();
}

absl::Status Update::CheckFiltersAreUsed() const {
  for (const auto& one : array_filters_.all()) {
    const std::string& name = one.first;
    const bool is_used = std::any_of(steps_.begin(), steps_.end(), [&](const auto& step) {
      return std::any_of(step->place.path.begin(), step->place.path.end(),
                         [&](const std::string& part) { return Place::NameIn(part) == name; });
    });
    if (!is_used)
      return Error(ErrorCode::kUpdate, "array_filters", name, "no path has $[" + name + "]");
  }
  return absl::OkStatus();
}

absl::StatusOr<Update> Update::Parse(std::string_view document,
                                     const std::vector<Document>& array_filters) {
  Update update;
  ASSIGN_OR_RETURN(update.array_filters_, ArrayFilters::Parse(array_filters));
  ElementReader reader(document);
  Element element;
  while (reader.Next(&element)) {
    if (element.name.empty() || element.name[0] != '$') {
      return Error(ErrorCode::kUpdate, element.name, "",
                   "an update is made of operators; to replace a document use ReplaceOne");
    }
    if (!element.value.is(Type::kDocument)) {
      return Error(ErrorCode::kUpdate, element.name, ToText(element.value),
                   "an operator needs a document");
    }
    if (!IsOperator(element.name))
      return Error(ErrorCode::kUpdate, element.name, "", "no such operator; there are" + Known());
    ElementReader fields(element.value);
    Element field;
    while (fields.Next(&field)) RETURN_IF_ERROR(update.AddStep(element.name, field));
  }
  std::vector<Touched> touched;
  for (const auto& step : update.steps_) touched.push_back({&step->place.path, step->place.field});
  RETURN_IF_ERROR(CheckConflicts(std::move(touched)));
  RETURN_IF_ERROR(update.CheckFiltersAreUsed());
  return update;
}

absl::StatusOr<Update> Update::ParseWithPipeline(std::string_view document,
                                                 const std::vector<Document>& array_filters) {
  const auto stages = FindField(document, "$pipeline");
  if (!stages) return Parse(document, array_filters);
  if (!stages->is(Type::kArray) || CountElements({Type::kDocument, document}) != 1 ||
      !array_filters.empty())
    return Error(ErrorCode::kUpdate, "$pipeline", "",
                 "is an array of stages, without other operators or array filters");
  Update update;
  ASSIGN_OR_RETURN(update.pipeline_, ParseTransform(*stages));
  return update;
}

absl::StatusOr<Document> Update::Apply(const Document& document,
                                       const UpdateContext& context) const {
  ExpressionContext evaluation{WorkBudget(kTransformStepsMax), context.now_ms};
  ASSIGN_OR_RETURN(Document changed,
                   pipeline_ ? pipeline_(document, evaluation) : ApplyOperators(document, context));
  return KeepId(document, std::move(changed), pipeline_ != nullptr, context.inserting);
}

absl::StatusOr<Document> Update::ApplyOperators(const Document& document,
                                                const UpdateContext& context) const {
  TreeNode root(document.ref());
  const bool has_elements = std::any_of(steps_.begin(), steps_.end(),
                                        [](const auto& step) { return step->place.is_positional; });
  if (has_elements) {
    RETURN_IF_ERROR(ApplyToElements(document, context, root));
    return Document::FromBytes(std::string(root.ToValue().ref().bytes));
  }
  for (const auto& step : steps_) {
    if (step->op == nullptr) continue;  // the other end of a $rename
    RETURN_IF_ERROR(step->op->Apply({root, step->place.field, step->place.path, context}));
  }
  return Document::FromBytes(std::string(root.ToValue().ref().bytes));
}

// Which elements are meant is decided by what the document was before: no step sees another.
absl::Status Update::ApplyToElements(const Document& document, const UpdateContext& context,
                                     TreeNode& root) const {
  std::vector<std::vector<Path>> paths;  // of each step
  for (const auto& step : steps_) {
    ASSIGN_OR_RETURN(std::vector<Path> found,
                     step->place.In(document, array_filters_, context.filter));
    paths.push_back(std::move(found));
  }
  std::vector<Touched> touched;
  for (size_t i = 0; i < steps_.size(); ++i) {
    for (const Path& path : paths[i]) touched.push_back({&path, steps_[i]->place.field});
  }
  RETURN_IF_ERROR(CheckConflicts(std::move(touched)));
  for (size_t i = 0; i < steps_.size(); ++i) {
    if (steps_[i]->op == nullptr) continue;
    for (const Path& path : paths[i])
      RETURN_IF_ERROR(steps_[i]->op->Apply({root, steps_[i]->place.field, path, context}));
  }
  return absl::OkStatus();
}

bool IsUpdate(const Document& document) {
  ElementReader reader(document.view());
  Element element;
  while (reader.Next(&element)) {
    if (element.name != "_id") return IsOperator(element.name) && element.value.is(Type::kDocument);
  }
  return false;
}

namespace {

absl::Status AddSeed(const std::vector<FilterNode>& conditions, TreeNode& root) {
  for (const FilterNode& node : conditions) {
    if (node.op == FilterOp::kAnd || (node.op == FilterOp::kOr && node.children.size() == 1)) {
      RETURN_IF_ERROR(AddSeed(node.children, root));
      continue;
    }
    const bool one_of_one =
        node.op == FilterOp::kIn && node.list.size() == 1 && node.regexes.empty();
    if (node.op != FilterOp::kEq && !one_of_one) continue;
    if (FindNode(root, node.path) != nullptr) {
      return Error(ErrorCode::kUpdate, node.field, "",
                   "the filter says twice what an upsert puts there");
    }
    auto made = MakeNode(root, node.path, node.field);
    if (!made.ok())
      return Error(ErrorCode::kUpdate, node.field, "",
                   "the filter's equalities contradict each other");
    (*made)->Set(one_of_one ? node.list[0] : node.operand);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Document> UpsertSeed(const Filter& filter) {
  const Document empty;
  TreeNode root(empty.ref());
  RETURN_IF_ERROR(AddSeed(filter.conjuncts(), root));
  return Document::FromBytes(std::string(root.ToValue().ref().bytes));
}

}  // namespace lockstep::docs
