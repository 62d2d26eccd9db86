#include "docs-memory/aggregate/transform.h"

#include <utility>
#include <vector>

#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

absl::StatusOr<DocumentTransform> ParseTransform(ValueRef stages) {
  std::vector<Document> documents;
  for (const Element& stage : ListElements(stages)) {
    if (!stage.value.is(Type::kDocument)) return BadOperand(stage, "a stage must be a document");
    documents.push_back(Document::FromBytes(std::string(stage.value.bytes)));
  }
  // The syntax and the limits are those of any pipeline.
  RETURN_IF_ERROR(Pipeline::Parse(documents).status());
  std::vector<DocumentTransform> steps;
  size_t stage_count = 0;
  for (const Document& stage : documents) {
    ASSIGN_OR_RETURN(steps.emplace_back(),
                     ParseReshaping(ListElements(stage.ref())[0], {stage_count}));
  }
  return [steps = std::move(steps)](Document document,
                                    ExpressionContext& context) -> absl::StatusOr<Document> {
    for (const DocumentTransform& step : steps) {
      ASSIGN_OR_RETURN(document, step(document, context));
      RETURN_IF_ERROR(CheckComputed(document.ref()));
      RETURN_IF_ERROR(context.work.ChargeBytes(document.bytes().size()));
    }
    return document;
  };
}

}  // namespace lockstep::docs
