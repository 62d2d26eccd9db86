#include "workloads/simulator/document_runs.h"

#include "framework/base/random.h"
#include "workloads/documents/commands/command_run.h"
#include "workloads/documents/parts/parts_run.h"
#include "workloads/documents/queries/query_run.h"
#include "workloads/documents/runs.h"
#include "workloads/simulator/seed_mix.h"

namespace lockstep::cli {
namespace {

sim::RunOptions ChooseSyncScenario(uint64_t seed) {
  const uint64_t choice = ChooseEvenly(seed, 8);
  if (choice < 2) return docs::DevicesRun();
  if (choice < 3) return docs::MergeRun();
  if (choice < 5) return docs::UsersRun();
  // Only a hub without writers of its own is rolled back.
  return docs::SyncRun({.hub_writers = base::KeyedDraw(seed, "sync.hub_writers", 0, 0) % 2 == 0,
                        .operator_mistakes = HasOperatorMistakes(seed)});
}

}  // namespace

sim::RunOptions ChooseDocumentsRun(uint64_t seed) {
  const bool mistakes = HasOperatorMistakes(seed);
  const sim::RunOptions runs[] = {docs::StoreRun(),          docs::TransactionRun(mistakes),
                                  docs::VectorRun(mistakes), docs::NamesRun(mistakes),
                                  docs::MemoryRun(),         docs::ClockJumpRun()};
  const uint64_t choice = ChooseEvenly(seed, std::size(runs) + 3);
  return choice < std::size(runs) ? runs[choice] : docs::reference::StoreModelRun();
}

sim::RunOptions ChooseQueriesRun(uint64_t /*seed*/) { return docs::queries::QueryRun(); }

sim::RunOptions ChooseCommandsRun(uint64_t seed) {
  return ChooseEvenly(seed, 3) == 0 ? docs::queries::PartsRun() : docs::queries::CommandRun();
}

sim::RunOptions ChooseSharingRun(uint64_t seed) {
  if (ChooseEvenly(seed, 3) == 0) return docs::reference::HubModelRun();
  return docs::ShareRun();
}

sim::RunOptions ChooseRecallRun(uint64_t seed) {
  return docs::MemoryIndexRun(HasOperatorMistakes(seed));
}

sim::RunOptions ChooseSyncRun(uint64_t seed) {
  sim::RunOptions run = ChooseSyncScenario(seed);
  run.profile.repeat_percent.on_ppm = sim::kMillion / 2;
  run.profile.outage_checks.on_ppm = sim::kMillion;
  return run;
}

sim::RunOptions ChooseClocksRun(uint64_t /*seed*/) { return docs::HubClocksRun(); }

}  // namespace lockstep::cli
