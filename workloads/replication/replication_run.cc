#include "workloads/replication/replication_run.h"

#include <array>

#include "sim/mark_scope.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

struct Component final {
  const char* name;
  void (*run)(Trial&);
};

// These are too short for seeds of their own.
void TryReplicaParts(Trial& trial) {
  for (const auto run : {TryRecords, TrySkips, TryCrashes, TryReplicaFiles, TryRequests})
    run(trial);
}

void TryWholeStore(Trial& trial) {
  for (const auto run : {TryStore, TryStoreDamage, TryStoreFaults}) run(trial);
}

// Those with more situations come more often.
constexpr auto kComponents = std::to_array<Component>({{"applier", TryApplier},
                                                       {"applier", TryApplier},
                                                       {"calm_cluster", TryCalmCluster},
                                                       {"calm_cluster", TryCalmCluster},
                                                       {"divergence", TryDivergence},
                                                       {"encodings", TryEncodings},
                                                       {"file_contents", TryFileContents},
                                                       {"file_errors", TryFileErrors},
                                                       {"groups", TryGroups},
                                                       {"groups", TryGroups},
                                                       {"groups", TryGroups},
                                                       {"groups", TryGroups},
                                                       {"groups", TryGroups},
                                                       {"log_files", TryLogFiles},
                                                       {"members", TryMembers},
                                                       {"policies", TryPolicies},
                                                       {"raft", TryRaftCores},
                                                       {"raft", TryRaftCores},
                                                       {"recovery", TryRecovery},
                                                       {"recovery", TryRecovery},
                                                       {"replica_parts", TryReplicaParts},
                                                       {"store", TryWholeStore},
                                                       {"store", TryWholeStore}});

}  // namespace

sim::RunResult RunReplication(uint64_t seed, sim::Draws& steps) {
  const Component& component =
      kComponents[base::KeyedDraw(seed, "replication.kind", 0, 0) % kComponents.size()];
  Trial trial(seed, steps);
  const sim::MarkScope listening(trial.marks());
  component.run(trial);
  sim::RunResult result;
  result.seed = seed;
  result.hash = trial.hash();
  result.events = trial.checks();
  for (const auto& [mark, count] : trial.marks()) result.marks.emplace(mark, count);
  ++result.marks[absl::StrCat("component.", component.name)];
  if (trial.has_failed())
    result.violation = checkers::Violation{"component model", trial.verdict(),
                                           absl::StrCat(component.name, ", step ", trial.step())};
  return result;
}

}  // namespace lockstep::replication
