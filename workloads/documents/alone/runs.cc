#include "workloads/documents/alone/runs.h"

#include "workloads/documents/alone/turns.h"

namespace lockstep::docs::alone {
namespace {

void RunPurges(Turns& turns) {
  RunLostPurges(turns);
  if (!turns.has_failed()) RunTakenIds(turns);
}

}  // namespace

sim::RunOptions ChooseRun(uint64_t seed) {
  constexpr void (*kRuns[])(Turns&) = {RunProtocol,   RunProtocol,    RunProtocol,     RunProtocol,
                                       RunMerges,     RunRoutes,      RunApiRules,     RunDevices,
                                       RunDevices,    RunPurges,      RunRefusedSyncs, RunGuests,
                                       RunMergeRules, RunCorrections, RunFloods,       RunLimits};
  const auto run = kRuns[base::KeyedDraw(seed, "hub.run", 0, 0) % std::size(kRuns)];
  return sim::Directed(
      "hub machine", sim::WithSmallLimits(sim::CalmProfile()), [run](sim::Stage& stage) {
        sim::SimNode& node = stage.AddHost({NodeId(1), "host"});
        stage.Boot(node, [&, run](Fiber& fiber, runtime::Environment& environment) {
          Turns turns(stage, node, fiber, environment);
          run(turns);
          return absl::OkStatus();
        });
        stage.Await(Seconds(3600), "a call hangs", [&] { return !node.running(); });
      });
}

}  // namespace lockstep::docs::alone
