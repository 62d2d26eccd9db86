// $unionWith.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct UnionSource final {
  std::string collection;
  PipelinePlan plan = {};
};

class UnionStage final : public Stage {
 public:
  UnionStage(const UnionSource& spec, PipelineRun& run) : spec_(spec), run_(run) {}

  absl::Status Push(Fiber& /*fiber*/, Document document) override {
    CHECK(!waiting_ && others_ == nullptr);
    waiting_ = std::move(document);
    return absl::OkStatus();
  }

  Pulled Pull(Fiber& fiber, bool is_input_over) override {
    if (waiting_ || !is_input_over) return std::exchange(waiting_, std::nullopt);
    if (others_ == nullptr) {
      ASSIGN_OR_RETURN(others_, RunOverCollection(fiber, spec_.plan, spec_.collection, run_));
    }
    return others_->Next(fiber);
  }

 private:
  const UnionSource& spec_;
  PipelineRun& run_;
  std::optional<Document> waiting_;
  std::unique_ptr<DocumentStream> others_;
};

}  // namespace

ParsedStage ParseUnionWith(const Element& stage, const StageScope& scope) {
  NamedOperands operands = {stage.value, std::nullopt};
  if (stage.value.is(Type::kDocument)) {
    ASSIGN_OR_RETURN(operands, ReadNamedOperands(stage, "coll pipeline", 1));
  }
  if (!operands[0]->is(Type::kString)) return BadOperand(stage, "needs the name of a collection");
  UnionSource spec{std::string(operands[0]->string())};
  if (operands[1]) {
    ASSIGN_OR_RETURN(spec.plan, ParsePipeline({"$unionWith.pipeline", *operands[1]},
                                              PipelineInput::kCollection, scope));
  }
  return PlanOf<UnionStage>(std::move(spec));
}

}  // namespace lockstep::docs
