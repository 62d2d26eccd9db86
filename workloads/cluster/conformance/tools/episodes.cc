#include "workloads/cluster/conformance/tools/episodes.h"

#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {

sim::RunResult RunKvTools(uint64_t seed, sim::Draws& steps) {
  sim::RunResult result;
  result.seed = seed;
  const uint64_t kind = base::KeyedDraw(seed, "tools.kind", 0, 0) % 10;
  Script::AddRun("kv-tools", result, steps, [kind](const Script::Context& context) {
    if (kind >= 4) return ApiScript(context).Run(kind == 4 ? CacheEpisodes : MigrationEpisodes);
    Script script(context);
    script.Play([&] {
      if (kind == 0) BoltEpisodes(script);
      if (kind == 1) SummaryEpisodes(script);
      if (kind >= 2) SnapshotEpisodes(script);
    });
  });
  return result;
}

}  // namespace lockstep::mixed
