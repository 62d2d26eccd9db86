#include "workloads/cluster/conformance/models/models.h"

#include "workloads/cluster/partition/episodes.h"

namespace lockstep::mixed {
namespace {

template <absl::Status (*kEpisode)(Fiber&, uint64_t), uint64_t kCount>
void RunSeeded(Script& script) {
  for (uint64_t number = 0; number < kCount; ++number) {
    if (!script.TakesStep(number, 0)) continue;
    const uint64_t seed = script.Below(SIZE_MAX);
    script.NoteRequest("episode", absl::StrCat(seed));
    script.ExpectOk(kEpisode(script.fiber(), seed));
  }
}

struct EpisodeKind final {
  const char* name;
  const char* oracle;  // as in docs/promises.md
  uint64_t percent;
  int episodes;  // of one seed
  void (*run)(Script& script);
};

constexpr char kOfPartitions[] = "conformance: partitions";
constexpr char kOfBackup[] = "conformance: backup";
constexpr char kOfAccess[] = "conformance: access";

constexpr EpisodeKind kEpisodeKinds[] = {
    {"partition", kOfPartitions, 18, 1, RunSeeded<system::RunPartitionEpisode, 4>},
    {"restore", kOfBackup, 8, 1, RunSeeded<system::RunRestoreEpisode, 100>},
    {"limit", kOfPartitions, 4, 1, RunSeeded<system::RunLimitEpisode, 1>},
    {"transfer", kOfPartitions, 22, 2, RunTransferEpisode},
    {"chain", kOfBackup, 8, 4, RunChainEpisode},
    {"planner", kOfPartitions, 14, 20, RunPlannerEpisode},
    {"catalog", kOfPartitions, 14, 3, RunCatalogEpisode},
    {"token", kOfAccess, 6, 1, RunTokenEpisode},
    {"gate", kOfAccess, 3, 4, RunGateEpisode},
    {"guard", kOfAccess, 3, 1, RunGuardEpisode}};

}  // namespace

sim::RunResult RunKvModels(uint64_t seed, sim::Draws& steps) {
  const EpisodeKind* kind = kEpisodeKinds;
  for (uint64_t dice = base::KeyedDraw(seed, "kv-models.kind", 0, 0) % 100; dice >= kind->percent;
       ++kind)
    dice -= kind->percent;
  sim::RunResult result;
  result.seed = seed;
  for (int episode = 0; episode < kind->episodes; ++episode) {
    Script::AddRun(absl::StrCat("kv-models ", kind->name, " ", episode), result, steps,
                   [&](const Script::Context& context) {
                     Script script(context);
                     script.Play([&] { kind->run(script); });
                   });
  }
  if (result.violation && result.violation->oracle == "conformance")
    result.violation->oracle = kind->oracle;
  return result;
}

}  // namespace lockstep::mixed
