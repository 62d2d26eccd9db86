// $facet.
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct Facet final {
  std::string name;
  PipelinePlan plan;
};

class FacetStage final : public Stage {
 public:
  FacetStage(const std::vector<Facet>& facets, PipelineRun& run) : memory_(run, "$facet") {
    for (const Facet& facet : facets) branches_.emplace_back(facet, run);
  }

  absl::Status Push(Fiber& fiber, Document document) override {
    for (Branch& branch : branches_) {
      if (!branch.chain.wants_input()) continue;
      RETURN_IF_ERROR(branch.chain.Push(fiber, document));
      RETURN_IF_ERROR(Collect(fiber, branch, /*is_input_over=*/false));
    }
    return absl::OkStatus();
  }

  Pulled Pull(Fiber& fiber, bool is_input_over) override {
    if (!is_input_over || branches_.empty()) return std::optional<Document>();
    std::string bytes;
    Writer writer(bytes);
    for (; !branches_.empty(); branches_.pop_front()) {
      RETURN_IF_ERROR(Collect(fiber, branches_.front(), is_input_over));
      writer.Append(branches_.front().name, branches_.front().results.Finish());
    }
    writer.Finish();
    memory_.Clear();
    return Document::FromBytes(std::move(bytes));
  }

 private:
  struct Branch final {
    Branch(const Facet& facet, PipelineRun& run) : name(facet.name), chain(facet.plan, run) {}
    std::string_view name;
    StageChain chain;
    ArrayBuilder results;
  };

  absl::Status Collect(Fiber& fiber, Branch& branch, bool is_input_over) {
    for (;;) {
      ASSIGN_OR_RETURN(const auto result, branch.chain.Pull(fiber, is_input_over));
      if (!result) return absl::OkStatus();
      const size_t before = branch.results.bytes();
      branch.results.Add(result->ref());
      RETURN_IF_ERROR(memory_.Grow(branch.results.bytes() - before));
    }
  }

  MemoryLease memory_;
  std::list<Branch> branches_;  // empty once the result is out
};

}  // namespace

ParsedStage ParseFacet(const Element& stage, const StageScope& scope) {
  if (!stage.value.is(Type::kDocument) || CountElements(stage.value) == 0)
    return BadOperand(stage, "needs {name: [stages], ...}");
  RETURN_IF_ERROR(CheckOutputNames(stage.name, stage.value));
  std::vector<Facet> facets;
  for (const Element& facet : ListElements(stage.value)) {
    ASSIGN_OR_RETURN(PipelinePlan plan, ParsePipeline(facet, PipelineInput::kStream, scope));
    facets.push_back({std::string(facet.name), std::move(plan)});
  }
  return PlanOf<FacetStage>(std::move(facets));
}

}  // namespace lockstep::docs
