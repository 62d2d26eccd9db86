// docs_universes: the command line of `lockstep sim` for one kind of document run, with the usual
// limits and any planted bug.
#include <deque>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "sim/campaign/command_line.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

constexpr int kHighestBug = 499;

std::map<std::string, sim::RunOptions> RunsByName() {
  std::map<std::string, sim::RunOptions> runs = {
      {"store", StoreRun()},     {"sharing", ShareRun()},        {"memory", MemoryRun()},
      {"devices", DevicesRun()}, {"clock-jump", ClockJumpRun()}, {"users", UsersRun()},
      {"merge", MergeRun()}};
  for (const bool mistakes : {false, true}) {
    const std::string suffix = mistakes ? "+mistakes" : "";
    runs["transactions" + suffix] = TransactionRun(mistakes);
    runs["vectors" + suffix] = VectorRun(mistakes);
    runs["names" + suffix] = NamesRun(mistakes);
    runs["sync" + suffix] = SyncRun({.operator_mistakes = mistakes});
    runs["sync+writers" + suffix] = SyncRun({.hub_writers = true, .operator_mistakes = mistakes});
  }
  return runs;
}

int Main(int argc, char** argv) {
  const auto runs = RunsByName();
  campaign::Simulator simulator;
  simulator.command = argv[0];
  simulator.description = "Simulates the document store. The runs choose their faults and length.";
  simulator.defaults.workload = "store";
  simulator.workload_help = "One of";
  for (const auto& [name, run] : runs) absl::StrAppend(&simulator.workload_help, " ", name);
  simulator.make_run =
      [&](const campaign::UniverseOptions& options) -> absl::StatusOr<sim::RunOptions> {
    if (runs.contains(options.workload)) return runs.at(options.workload);
    return absl::InvalidArgumentError("--workload: " + simulator.workload_help);
  };
  std::deque<std::string> names;
  for (int bug = 1; bug <= kHighestBug; ++bug) {
    const char* const name = names.emplace_back(absl::StrCat("M", bug)).c_str();
    simulator.mutants.push_back({static_cast<mutant::Id>(bug), name, "see mutants.h"});
  }
  return campaign::RunCommandLine(simulator, argc, argv);
}

}  // namespace
}  // namespace lockstep::docs

int main(int argc, char** argv) { return lockstep::docs::Main(argc, argv); }
