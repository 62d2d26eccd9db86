#include "workloads/services/runs.h"

#include "absl/strings/str_replace.h"
#include "framework/base/marks.h"
#include "framework/fiber/scheduler.h"
#include "workloads/services/part_steps.h"
#include "workloads/services/sketch.h"

namespace lockstep::services {
namespace {

struct StepKind final {
  const char* name;
  std::unique_ptr<Steps> (*make)(const Steps::Setup&);
  uint64_t steps;
};

// A seed runs these one after the other.
constexpr StepKind kStepKinds[] = {
    {"machine", MakeMachineSteps, 220},  {"schemas", MakeSchemaSteps, 120},
    {"mistakes", MakeMistakeSteps, 16},  {"slots", MakeSlotSteps, 10},
    {"codecs", MakeCodecSteps, 60},      {"JSON", MakeJsonSteps, 30},
    {"gateway", MakeGatewaySteps, 30},   {"waits", MakeWaitSteps, 60},
    {"test kit", MakeTestKitSteps, 2},   {"manifest", MakeManifestSteps, 3},
    {"restores", MakeRestoreSteps, 40},  {"deploys", MakeDeploySteps, 5},
    {"call keys", MakeCallKeySteps, 40}, {"quiet streams", MakeQuietStreamSteps, 30},
    {"damage", MakeDamageSteps, 24},     {"pairs", MakePairSteps, 20},
    {"inputs", MakeInputSteps, 24}};

void RunSteps(Fiber& fiber, const StepKind& kind, sim::Draws& draws, sim::RunResult& result) {
  Dice dice(base::KeyedDraw(result.seed, kind.name, 0, 0));
  const std::unique_ptr<Steps> steps = kind.make({fiber, dice, draws});
  for (uint64_t left = kind.steps; left > 0 && !result.violation; --left) {
    const uint64_t number = ++result.events;
    if (draws.Given("client.turn", number, 1, 0) == 0) continue;
    dice = Dice(sim::KeyOf(result.seed, number));
    const absl::Status status = steps->Step();
    if (status.ok()) continue;
    result.violation = checkers::Violation{
        "service model",
        absl::StrReplaceAll(absl::CHexEscape(status.message()), {{"\\\"", "\""}, {"\\'", "'"}}),
        absl::StrCat(kind.name, ", step ", number)};
  }
  result.hash = sim::KeyOf(result.hash, steps->hash());
  result.invoked = result.completed += steps->answers();
}

}  // namespace

sim::RunResult RunServiceMachine(uint64_t seed, sim::Draws& draws) {
  constexpr size_t kStackBytes = size_t{1} << 20;
  sim::RunResult result;
  result.seed = seed;
  marks::Counts reached;
  marks::Counts* const listener = marks::Listen(&reached);
  fiber::Scheduler scheduler({kStackBytes}, nullptr);
  fiber::Scope scope(scheduler);
  scope.Spawn("steps", [&](Fiber& fiber) {
    for (const StepKind& kind : kStepKinds) RunSteps(fiber, kind, draws, result);
  });
  for (scheduler.RunReady(); scope.size() > 0; scheduler.RunReady()) {
    CHECK(scheduler.next_deadline() != kNoDeadline) << "a step waits for ever";
    scheduler.AdvanceTo(scheduler.next_deadline());
  }
  marks::Listen(listener);
  for (const auto& [name, count] : reached) result.marks[std::string(name)] = count;
  return result;
}

}  // namespace lockstep::services
