#include "workloads/cluster/conformance/methods/methods.h"

#include "absl/cleanup/cleanup.h"

namespace lockstep::mixed {
namespace {

struct MethodScript final {
  const char* name;
  uint64_t percent;
  int runs;  // of one seed
  void (*run)(ServedCluster& cluster);
};

constexpr MethodScript kMethodScripts[] = {
    {"any method", 16, 1, RunAnyMethod},      {"undo", 10, 3, RunUndoCommands},
    {"layout", 7, 1, RunLayoutCommands},      {"any flags", 7, 5, RunAnyFlags},
    {"admin", 11, 1, RunAdminCommands},       {"holds", 6, 1, RunHoldCommands},
    {"repair", 14, 1, RunRepairCommands},     {"second loss", 4, 1, RunRepairAfterSecondLoss},
    {"failing calls", 8, 1, RunFailingCalls}, {"no space", 4, 2, RunHoldsWithoutSpace},
    {"garbled", 3, 1, RunGarbledAnswers},     {"divergence", 2, 1, RunDivergence},
    {"switch", 4, 1, RunStandbySwitch},       {"etcd switch", 4, 1, RunEtcdSwitch}};

}  // namespace

sim::RunResult RunKvMethods(uint64_t seed, sim::Draws& steps) {
  const MethodScript* script = kMethodScripts;
  for (uint64_t dice = base::KeyedDraw(seed, "kv-methods.kind", 0, 0) % 100;
       dice >= script->percent; ++script)
    dice -= script->percent;
  const auto play = [&](const Script::Context& context) {
    ApiScript api(context);
    ServedCluster cluster(api);
    api.Play([&] {
      const absl::Cleanup disconnect = [&] { api.Reconnect(); };
      script->run(cluster);
    });
  };
  sim::RunResult result;
  result.seed = seed;
  for (int run = 0; run < script->runs; ++run)
    Script::AddRun(absl::StrCat("kv-methods ", script->name, " ", run), result, steps, play);
  return result;
}

}  // namespace lockstep::mixed
