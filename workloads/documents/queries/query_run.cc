#include "workloads/documents/queries/query_run.h"

#include <cstdint>
#include <functional>

#include "docs-memory/bson/compare.h"
#include "docs-memory/embedding/static_model.h"
#include "docs-memory/index/text_terms.h"
#include "docs-memory/query/text.h"
#include "framework/base/status_macros.h"
#include "sim/fault_profile.h"
#include "sim/scenario/stage.h"
#include "sim/sim_node.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

struct QueryCheck final {
  std::function<void(Trial&)> run;
  uint64_t trials;  // in a turn
};

absl::Status RunChecks(sim::Stage& stage, Fiber& fiber) {
  constexpr uint64_t kRounds = 7;
  const QueryCheck checks[] = {{CheckOrder, 2},
                               {CheckBson, 6},
                               {CheckCanonicalForm, 2},
                               {CheckUtf8, 10},
                               {CheckJsonRoundTrip, 4},
                               {CheckJsonSpelling, 8},
                               {CheckJsonStream, 2},
                               {CheckDateText, 10},
                               {CheckNumbers, 5},
                               {CheckDecimalArithmetic, 5},
                               {CheckStatistics, 1},
                               {CheckExpression, 100},
                               {CheckFilter, 30},
                               {CheckProjection, 6},
                               {CheckUpdate, 20},
                               {CheckUpsert, 1},
                               {CheckSyntax, 20},
                               {CheckDiff, 1},
                               {CheckLimit, 1},
                               {std::bind_front(CheckPipeline, std::ref(fiber)), 12},
                               {CheckIndexDefinition, 2},
                               {CheckPlans, 2},
                               {CheckWords, 2},
                               {CheckTextSearch, 2},
                               {CheckBm25, 1},
                               {CheckNearness, 2},
                               {CheckStaticModel, 1}};
  const Grammar grammar = CheckGrammar();
  for (uint64_t turn = 0; turn < kRounds * std::size(checks); ++turn) {
    if (!stage.TakesTurn(0)) continue;
    const QueryCheck& check = checks[turn % std::size(checks)];
    uint64_t hash = 0;
    for (uint64_t i = 0; i < check.trials; ++i) {
      Trial trial(grammar, sim::KeyOf(stage.seed(), turn, i));
      check.run(trial);
      RETURN_IF_ERROR(trial.verdict());
      hash += trial.hash();
    }
    // This puts the trials into the hash of the run.
    fiber.SleepFor(Duration(1 + hash % 100'000));
  }
  return absl::OkStatus();
}

}  // namespace

sim::RunOptions QueryRun() {
  return sim::Directed("query model", sim::CalmProfile(), [](sim::Stage& stage) {
    sim::SimNode& host = stage.AddHost({NodeId(1), "device"});
    stage.Boot(host,
               [&stage](Fiber& fiber, runtime::Environment&) { return RunChecks(stage, fiber); });
    stage.Await(Seconds(10), "the checks do not end", [&] { return !host.running(); });
  });
}

}  // namespace lockstep::docs::queries
