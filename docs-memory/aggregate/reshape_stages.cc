// $project, $addFields, $set, $unset, $replaceRoot and $replaceWith.
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

enum class ReshapeMode { kInclude, kExclude, kAdd };

// A node of the tree of paths that a stage names. A leaf without an expression is included or
// excluded, as the mode says.
struct FieldTree final {
  std::string name;
  std::optional<Expression> expression;
  bool computes = false;            // this node or one below it has an expression
  std::vector<FieldTree> children;  // in the order of the stage
  std::map<std::string, size_t, std::less<>> positions;  // in `children`
};

struct Reshape final {
  ReshapeMode mode = ReshapeMode::kAdd;
  FieldTree root = {};
};

absl::Status AddLeaf(FieldTree& root, const Path& path, std::optional<Expression> expression) {
  FieldTree* node = &root;
  for (const std::string& name : path) {
    const auto [position, is_new] = node->positions.emplace(name, node->children.size());
    if (is_new) node->children.emplace_back().name = name;
    node = &node->children[position->second];
    if (!is_new && (node->children.empty() || &name == &path.back()))
      return Error(ErrorCode::kProjection, name, "",
                   "is named twice, or together with a field inside it");
    node->computes = node->computes || expression.has_value();
  }
  node->expression = std::move(expression);
  return absl::OkStatus();
}

class ReshapeParser final {
 public:
  ReshapeParser(const Element& stage, const StageScope& scope)
      : stage_(stage), scope_(scope), projects_(stage.name == "$project") {}

  absl::StatusOr<Reshape> Parse() {
    if (!stage_.value.is(Type::kDocument) || (projects_ && CountElements(stage_.value) == 0))
      return BadOperand(stage_, "needs a document of fields");
    RETURN_IF_ERROR(AddFields(stage_.value, ""));
    if (!projects_) return Reshape{ReshapeMode::kAdd, std::move(root_)};
    const bool keeps_id = keeps_id_.value_or(true);
    const bool includes = includes_.value_or(keeps_id);
    if (includes == keeps_id && (keeps_id_ || !root_.positions.contains("_id")))
      RETURN_IF_ERROR(AddLeaf(root_, {"_id"}, std::nullopt));
    return Reshape{includes ? ReshapeMode::kInclude : ReshapeMode::kExclude, std::move(root_)};
  }

 private:
  absl::Status AddFields(ValueRef fields, const std::string& prefix) {
    for (const auto& [name, value] : ListElements(fields))
      RETURN_IF_ERROR(AddField(prefix + std::string(name), value));
    return absl::OkStatus();
  }

  absl::Status AddField(const std::string& field, ValueRef value) {
    constexpr size_t kPathBytesMax = 4096;
    if (field.size() > kPathBytesMax) return BadOperand(stage_, "a path has more than 4096 bytes");
    ASSIGN_OR_RETURN(const Path path, ParseFieldPath(stage_.name, Value(field)));
    if (value.is(Type::kDocument) && !IsOperatorCall(value)) {
      if (CountElements(value) > 0) return AddFields(value, field + ".");
      if (projects_)
        return Error(ErrorCode::kProjection, field, "{}",
                     "write {$literal: {}} for an empty document");
    }
    const bool is_flag = projects_ && (value.is(Type::kBool) || IsNumber(value.type));
    const bool includes = !is_flag || IsTruthy(Value(value));
    if (is_flag && field == "_id") {
      keeps_id_ = includes;
      return absl::OkStatus();
    }
    if (includes_ == !includes)
      return Error(
          ErrorCode::kProjection, field, ToText(value),
          "$project either keeps and computes fields, or removes fields; only _id may differ");
    includes_ = includes;
    if (is_flag) return AddLeaf(root_, path, std::nullopt);
    ASSIGN_OR_RETURN(Expression expression, Expression::Parse(value, scope_.variables));
    return AddLeaf(root_, path, std::move(expression));
  }

  const Element& stage_;
  const StageScope& scope_;
  const bool projects_;
  FieldTree root_;
  std::optional<bool> includes_;
  std::optional<bool> keeps_id_;
};

// Writes the new form of one document.
class Reshaper final {
 public:
  Reshaper(ReshapeMode mode, const Document& input, ExpressionContext& context)
      : mode_(mode), input_(input), context_(context) {}

  absl::StatusOr<Document> Run(const FieldTree& root) {
    RETURN_IF_ERROR(WriteFields(root, input_.ref()));
    writer_.Finish();
    return Document::FromBytes(std::move(bytes_));
  }

 private:
  // Existing fields keep their order, and new ones follow. What $project computes counts as new.
  absl::Status WriteFields(const FieldTree& node, ValueRef document) {
    RETURN_IF_ERROR(context_.work.Charge(node.children.size()));
    std::vector<bool> is_written(node.children.size());
    ElementReader reader(document);
    for (Element field; reader.Next(&field);) {
      const auto position = node.positions.find(field.name);
      if (position == node.positions.end()) {
        if (mode_ != ReshapeMode::kInclude) writer_.Append(field);
        continue;
      }
      const FieldTree& child = node.children[position->second];
      if (child.expression && mode_ == ReshapeMode::kInclude) continue;
      is_written[position->second] = true;
      if (Keeps(child, field.value)) RETURN_IF_ERROR(WriteField(child, field));
    }
    for (size_t i = 0; i < node.children.size(); ++i) {
      const FieldTree& child = node.children[i];
      if (child.computes && !is_written[i]) RETURN_IF_ERROR(WriteField(child, {child.name, {}}));
    }
    return absl::OkStatus();
  }

  bool Keeps(const FieldTree& node, ValueRef value) const {
    if (node.children.empty()) return mode_ != ReshapeMode::kExclude;
    return node.computes || value.is_container() || mode_ == ReshapeMode::kExclude;
  }

  absl::Status WriteField(const FieldTree& node, const Element& old) {
    RETURN_IF_ERROR(CheckComputedBytes(bytes_.size()));
    if (node.expression) return WriteComputed(node);
    if (node.children.empty() || (!node.computes && !old.value.is_container())) {
      writer_.Append(old);
      return absl::OkStatus();
    }
    const bool is_array = old.value.is(Type::kArray);
    const size_t inner = writer_.Begin(old.name, is_array ? Type::kArray : Type::kDocument);
    RETURN_IF_ERROR(is_array
                        ? WriteElements(node, old.value)
                        : WriteFields(node, old.value.is_container() ? old.value : empty_.ref()));
    writer_.End(inner);
    return absl::OkStatus();
  }

  absl::Status WriteComputed(const FieldTree& leaf) {
    ASSIGN_OR_RETURN(const MaybeValue value, leaf.expression->Evaluate(input_.view(), context_));
    if (value) writer_.Append(leaf.name, *value);
    return absl::OkStatus();
  }

  absl::Status WriteElements(const FieldTree& node, ValueRef array) {
    size_t count = 0;
    ElementReader reader(array);
    for (Element element; reader.Next(&element);) {
      if (Keeps(node, element.value))
        RETURN_IF_ERROR(WriteField(node, {std::to_string(count++), element.value}));
    }
    return absl::OkStatus();
  }

  const ReshapeMode mode_;
  const Document& input_;
  const Document empty_;
  ExpressionContext& context_;
  std::string bytes_;
  Writer writer_{bytes_};
};

class ReshapeStage final : public MappingStage {
 public:
  ReshapeStage(const DocumentTransform& transform, PipelineRun& run)
      : transform_(transform), run_(run) {}

 private:
  Pulled Map(Fiber& /*fiber*/, Document document) override {
    return transform_(document, run_.context);
  }

  const DocumentTransform& transform_;
  PipelineRun& run_;
};

absl::StatusOr<Reshape> ReshapeOf(const Element& stage, const StageScope& scope) {
  if (stage.name == "$project" || stage.name == "$set" || stage.name == "$addFields")
    return ReshapeParser(stage, scope).Parse();
  if (stage.name != "$unset")
    return BadOperand(
        stage, "an update takes $set, $addFields, $project, $unset, $replaceRoot and $replaceWith");
  const auto fields = stage.value.is(Type::kArray) ? ListElements(stage.value) : std::vector{stage};
  if (fields.empty()) return BadOperand(stage, "needs at least one field");
  Reshape spec{ReshapeMode::kExclude};
  for (const Element& field : fields) {
    ASSIGN_OR_RETURN(const Path path, ParseFieldPath(stage.name, field.value));
    RETURN_IF_ERROR(AddLeaf(spec.root, path, std::nullopt));
  }
  return spec;
}

absl::StatusOr<DocumentTransform> RootReplacementOf(const Element& stage, const StageScope& scope) {
  NamedOperands operands = {stage.value};
  if (stage.name == "$replaceRoot") {
    ASSIGN_OR_RETURN(operands, ReadNamedOperands(stage, "newRoot", 1));
  }
  ASSIGN_OR_RETURN(const Expression source, Expression::Parse(*operands[0], scope.variables));
  return
      [source](const Document& document, ExpressionContext& context) -> absl::StatusOr<Document> {
        ASSIGN_OR_RETURN(const MaybeValue root, source.Evaluate(document.view(), context));
        if (HasType(root, Type::kDocument))
          return Document::FromBytes(std::string(root->ref().bytes));
        return Error(ErrorCode::kType, "$replaceRoot", ToText(OrNull(root)),
                     "needs a document; $ifNull gives a default for a null or missing field");
      };
}

ParsedStage PlanReshaping(const Element& stage, const StageScope& scope) {
  ASSIGN_OR_RETURN(DocumentTransform transform, ParseReshaping(stage, scope));
  return PlanOf<ReshapeStage>(std::move(transform));
}

}  // namespace

absl::StatusOr<DocumentTransform> ParseReshaping(const Element& stage, const StageScope& scope) {
  if (stage.name == "$replaceRoot" || stage.name == "$replaceWith")
    return RootReplacementOf(stage, scope);
  ASSIGN_OR_RETURN(Reshape parsed, ReshapeOf(stage, scope));
  return [spec = std::move(parsed)](const Document& document, ExpressionContext& context) {
    return Reshaper(spec.mode, document, context).Run(spec.root);
  };
}

ParsedStage ParseProjectOrSet(const Element& stage, const StageScope& scope) {
  return PlanReshaping(stage, scope);
}

ParsedStage ParseUnset(const Element& stage, const StageScope& scope) {
  return PlanReshaping(stage, scope);
}

ParsedStage ParseReplaceRoot(const Element& stage, const StageScope& scope) {
  return PlanReshaping(stage, scope);
}

}  // namespace lockstep::docs
