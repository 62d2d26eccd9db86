// lockstep-sim: sim/campaign with Lockstep's workloads and planted bugs. `lockstep sim` runs it.
#include "sim/campaign/command_line.h"
#include "workloads/simulator/mutant_table.h"
#include "workloads/simulator/universe.h"

int main(int argc, char** argv) {
  lockstep::campaign::Simulator simulator;
  simulator.command = "lockstep sim";
  simulator.description =
      "Runs Lockstep in a deterministic simulator, once per seed, and checks every history.\n"
      "The same seed gives the same run, event by event. Exit code: 0 all passed, 1 a\n"
      "violation (or, with --mutants, a bug that was not found), 2 wrong usage.";
  simulator.workload_help =
      lockstep::cli::WorkloadNames() +
      " (default: all; kv with --profile, --store, --nodes, --shards, --clients or --rate)";
  simulator.plain_workload = "all";
  simulator.make_run = lockstep::cli::MakeRunOptions;
  simulator.is_rare_mark = lockstep::cli::IsRareMark;
  simulator.kept_tapes = "tests/sim/tapes/";
  simulator.corpus = {
#include "workloads/simulator/corpus.inc"
  };
#ifndef LOCKSTEP_WITHOUT_PLANTED_BUGS
  simulator.mutants = lockstep::cli::AllMutants();
#endif
  return lockstep::campaign::RunCommandLine(simulator, argc, argv);
}
