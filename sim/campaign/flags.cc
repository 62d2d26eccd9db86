#include "sim/campaign/flags.h"

#include <unistd.h>

#include <CLI/CLI.hpp>

namespace lockstep::campaign {

void AddFlags(CLI::App& app, const Simulator& simulator, Flags& flags) {
  flags.simulator = &simulator;
  UniverseOptions& universe = flags.universe;
  universe = simulator.defaults;
  if (universe.workload.empty()) universe.workload = simulator.only_workload;
  app.add_flag(
      "--short", universe.is_short,
      simulator.runs_tests ? "15 simulated seconds" : "15 simulated seconds instead of 60");
  app.add_option("--profile", universe.profile,
                 "Faults: a name (default, calm, storm, disk, clock, ...) or a file");
  app.add_option("--" + simulator.workload_key(), universe.workload, simulator.workload_help);
  app.add_option("--nodes", universe.nodes, "Nodes of the cluster")->check(CLI::Range(1, 127));
  app.add_option("--shards", universe.shards, "Shards per node (default: drawn, 1 to 4)")
      ->check(CLI::Range(0, 4));
  app.add_option("--clients", universe.clients, "Clients")->check(CLI::Range(1, 64));
  app.add_option("--rate", universe.operations_per_second,
                 "Operations per simulated second, all clients together")
      ->check(CLI::Range(1, 100'000));
  app.add_option("--jobs", flags.jobs, "Worker processes")->check(CLI::Range(1, 1024));
  app.add_option("--shrink-for", flags.shrink_seconds,
                 "CPU seconds for shrinking a failure; 0 disables shrinking")
      ->check(CLI::Range(0, 86'400))
      ->capture_default_str();
  app.add_option("--double", flags.double_percent,
                 "Percentage of seeds to run in two processes, to check determinism")
      ->check(CLI::Range(0, 100))
      ->capture_default_str();
  if (simulator.runs_tests) return;
  app.add_option("--store", universe.store, "State in rocks (RocksDB) or memory");
  app.add_flag("--plant-nondeterminism", universe.is_astray,
               "Make runs depend on memory addresses, to test --double");
  app.add_option("--mutant", flags.mutant,
                 "Plant this bug (M01, ...); with --mutants or --guidance: several, with commas");
}

bool NamesCluster(const CLI::App& app) {
  for (const char* name : {"--profile", "--workload", "--store", "--nodes", "--shards", "--clients",
                           "--rate", "--plant-nondeterminism"}) {
    if (app.count(name) > 0) return true;
  }
  return false;
}

std::vector<std::string> UniverseArguments(const Flags& flags) {
  const UniverseOptions& usual = flags.simulator->defaults;
  const UniverseOptions& universe = flags.universe;
  std::vector<std::string> words;
  const auto add = [&](const std::string& name, const std::string& value) {
    words.push_back(name);
    words.push_back(value);
  };
  if (universe.is_short) words.push_back("--short");
  if (universe.is_astray) words.push_back("--plant-nondeterminism");
  if (universe.profile != usual.profile) add("--profile", universe.profile);
  if (universe.store != usual.store) add("--store", universe.store);
  if (universe.workload != usual.workload) {
    add("--" + flags.simulator->workload_key(), universe.workload);
  }
  if (universe.shards != usual.shards) add("--shards", std::to_string(universe.shards));
  if (universe.nodes != usual.nodes) add("--nodes", std::to_string(universe.nodes));
  if (universe.clients != usual.clients) add("--clients", std::to_string(universe.clients));
  if (universe.operations_per_second != usual.operations_per_second) {
    add("--rate", std::to_string(universe.operations_per_second));
  }
  const bool is_plain = words.size() == (universe.is_short ? 1U : 0U);
  if (is_plain && !flags.simulator->plain_workload.empty()) add("--workload", universe.workload);
  if (!flags.mutant.empty()) add("--mutant", flags.mutant);
  return words;
}

InvestigationOptions InvestigationOf(const Flags& flags) {
  InvestigationOptions options;
  options.simulator = flags.simulator;
  options.universe = flags.universe;
  options.mutant = flags.mutant;
  options.jobs = flags.jobs;
  options.shrink_cpu = Seconds(flags.shrink_seconds);
  options.directory = flags.failures;
  options.progress = isatty(STDERR_FILENO) != 0;
  return options;
}

sim::DoubleOptions DoublingOf(const Flags& flags) {
  return {flags.double_percent, UniverseArguments(flags)};
}

}  // namespace lockstep::campaign
