#include "docs-memory/store/computed_projection.h"

#include <algorithm>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/query/computed_value.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool ProjectsExpression(const Element& field) {
  if (field.name == "$slice" && field.value.is(Type::kArray))
    return !IsNumber(FindField(field.value, "0").value_or(Value(0)).type);
  if (field.name.starts_with('$')) return field.name != "$slice" && field.name != "$elemMatch";
  if (!field.value.is(Type::kDocument))
    return !field.value.is(Type::kBool) && !IsNumber(field.value.type);
  const std::vector<Element> inner = ListElements(field.value);
  return std::any_of(inner.begin(), inner.end(), ProjectsExpression);
}

}  // namespace

absl::StatusOr<SplitProjection> ParseFindProjection(const Document& projection) {
  SplitProjection split;
  if (!ProjectsExpression({"", projection.ref()})) {
    ASSIGN_OR_RETURN(split.selected, Projection::Parse(projection.view()));
    return split;
  }
  // Unlike other expressions, a score does not hide the fields that are not named.
  DocumentBuilder scores;
  DocumentBuilder others;
  for (const auto& [name, value] : ListElements(projection.ref()))
    (IsTextScore(value) ? scores : others).Add(name, value);
  const Document rest = others.Build();
  Document stage{{"$project", projection}};
  if (!ProjectsExpression({"", rest.ref()})) {
    ASSIGN_OR_RETURN(split.selected, Projection::Parse(rest.view()));
    stage = Document{{"$set", scores.Build()}};
  }
  ASSIGN_OR_RETURN(split.computed, ParseTransform(Value::Array({stage})));
  return split;
}

}  // namespace lockstep::docs
