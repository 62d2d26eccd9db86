// Campaigns over the SIM_TESTs of a test program.
#include <string_view>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "lockstep/simulation.h"
#include "sim/campaign/command_line.h"
#include "sim/cluster/test_registry.h"
#include "sim/report/outcomes.h"

namespace lockstep::campaign {
namespace {

std::string TestNames() {
  std::string names;
  for (const auto& [name, test] : sim::RegisteredTests()) {
    absl::StrAppend(&names, names.empty() ? "" : ", ", name);
  }
  return names.empty() ? "none" : names;
}

// The name of the one test that is meant to pass; empty if there are several.
std::string OnlyTest() {
  std::string only;
  for (const auto& [name, test] : sim::RegisteredTests()) {
    if (test.has_planted_bug || name.find("DISABLED_") != std::string::npos) continue;
    if (!only.empty()) return "";
    only = name;
  }
  return only;
}

absl::StatusOr<sim::RunOptions> MakeTestRun(const UniverseOptions& universe) {
  const auto test = sim::RegisteredTests().find(universe.workload);
  if (test == sim::RegisteredTests().end()) {
    return absl::InvalidArgumentError(absl::StrCat(
        universe.workload.empty() ? "choose a test with --test" : "there is no SIM_TEST ",
        universe.workload, "; this program has: ", TestNames()));
  }
  sim::RunOptions run = test->second.make_options();
  if (run.nodes == 0 && (universe.nodes != 0 || universe.shards != 0)) {
    return absl::InvalidArgumentError(
        absl::StrCat(test->first, " has no cluster, so --nodes and --shards do not apply"));
  }
  if (!universe.profile.empty()) {
    ASSIGN_OR_RETURN(run.profile, LoadProfile(universe.profile));
  }
  if (universe.is_short) run.horizon = Seconds(15);
  if (universe.nodes != 0) run.nodes = universe.nodes;
  if (universe.shards != 0) run.shards = universe.shards;
  if (universe.clients != 0) run.clients = universe.clients;
  if (universe.operations_per_second != 0) {
    run.operations_per_second = universe.operations_per_second;
  }
  return run;
}

Simulator SimulatorOfTests(const char* program) {
  Simulator simulator;
  simulator.command = program;
  simulator.description =
      "Runs one SIM_TEST with other seeds or faults. Options that you omit are as in the test.\n"
      "Without arguments, or with --gtest_ flags, GoogleTest runs the tests (see --gtest_help).\n"
      "Exit code: 0 all seeds passed, 1 a seed failed, 2 wrong usage.";
  simulator.workload_help = "The test to run: " + TestNames();
  simulator.runs_tests = true;
  simulator.defaults = {
      .profile = "", .workload = "", .nodes = 0, .clients = 0, .operations_per_second = 0};
  simulator.only_workload = OnlyTest();
  simulator.make_run = MakeTestRun;
  // A handler may be unable to refuse, for example.
  simulator.is_rare_mark = [](std::string_view mark) {
    return mark.starts_with(sim::kOutcomeMarks);
  };
  return simulator;
}

}  // namespace
}  // namespace lockstep::campaign

namespace lockstep {

std::optional<int> RunSimulatorCommand(int argc, char** argv) {
  if (argc < 2 || std::string_view(argv[1]).starts_with("--gtest_")) return std::nullopt;
  return campaign::RunCommandLine(campaign::SimulatorOfTests(argv[0]), argc, argv);
}

}  // namespace lockstep
