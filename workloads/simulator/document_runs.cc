#include "workloads/simulator/document_runs.h"

#include "framework/base/random.h"
#include "workloads/documents/runs.h"
#include "workloads/simulator/seed_mix.h"

namespace lockstep::cli {

sim::RunOptions ChooseDocumentsRun(uint64_t seed) {
  if (base::KeyedDraw(seed, "documents.reference", 0, 0) % 2 == 0)
    return docs::reference::StoreModelRun();
  const bool mistakes = HasOperatorMistakes(seed);
  const sim::RunOptions runs[] = {docs::StoreRun(), docs::TransactionRun(mistakes),
                                  docs::VectorRun(mistakes), docs::NamesRun(mistakes),
                                  docs::MemoryRun()};
  return runs[base::KeyedDraw(seed, "documents.kind", 0, 0) % std::size(runs)];
}

sim::RunOptions ChooseSharingRun(uint64_t seed) {
  if (base::KeyedDraw(seed, "sharing.reference", 0, 0) % 3 == 0)
    return docs::reference::HubModelRun();
  return docs::ShareRun();
}

sim::RunOptions ChooseSyncRun(uint64_t seed) {
  if (base::KeyedDraw(seed, "sync.devices", 0, 0) % 4 == 0) return docs::DevicesRun();
  // Only a hub without writers of its own is rolled back.
  return docs::SyncRun({.hub_writers = base::KeyedDraw(seed, "sync.hub_writers", 0, 0) % 2 == 0,
                        .operator_mistakes = HasOperatorMistakes(seed)});
}

}  // namespace lockstep::cli
