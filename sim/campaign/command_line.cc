#include "sim/campaign/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "framework/arguments/arguments.h"
#include "framework/base/mutant_on.h"
#include "sim/campaign/flags.h"
#include "sim/campaign/guidance.h"
#include "sim/campaign/hunt.h"
#include "sim/campaign/mutant_campaign.h"
#include "sim/campaign/seed_run.h"
#include "sim/campaign/tape_run.h"

namespace lockstep::campaign {
namespace {

constexpr int kWrongUsage = 2;

struct Command final {
  Flags flags;
  SeedRunOptions seeds;
  bool has_seed = false;
  bool has_count = false;
  bool mutants = false;
  bool guidance = false;
  bool shrinks = false;  // --shrink-for was given
  MutantTableOptions table;
  unsigned cpu_each = 120;
  std::string tape;
  Debugging debugging;
};

// "90", "90s", "10m", "8h"; zero if it is no such thing.
Duration ParseTime(const std::string& text) {
  size_t digits = text.find_first_not_of("0123456789");
  if (digits == std::string::npos) digits = text.size();
  const std::string unit = text.substr(digits);
  int64_t number = 0;
  if (!absl::SimpleAtoi(text.substr(0, digits), &number)) return Duration(0);
  if (unit.empty() || unit == "s") return Seconds(number);
  if (unit == "m") return Seconds(60 * number);
  if (unit == "h") return Seconds(3600 * number);
  return Duration(0);
}

// "I/N", I counted from zero.
bool ParseShard(const std::string& text, HuntOptions& hunt) {
  const std::vector<std::string> parts = absl::StrSplit(text, '/');
  return parts.size() == 2 && absl::SimpleAtoi(parts[0], &hunt.shard) &&
         absl::SimpleAtoi(parts[1], &hunt.shards) && hunt.shard < hunt.shards;
}

bool HasPlantedBugs(const Simulator& simulator) {
  if (simulator.mutants.empty()) std::fprintf(stderr, "%s\n", kNoPlantedBugs);
  return !simulator.mutants.empty();
}

bool KnowsMutant(const Simulator& simulator, const std::string& name) {
  if (!name.empty() && !HasPlantedBugs(simulator)) return false;
  if (name.empty() || simulator.FindMutant(name) != nullptr) return true;
  std::fprintf(stderr, "--mutant %s: there is no such bug; known are", name.c_str());
  for (const MutantInfo& info : simulator.mutants) std::fprintf(stderr, " %s", info.name);
  std::fprintf(stderr, "\n");
  return false;
}

// Those that are named, separated by commas; all, if none is. Empty: one is not known.
std::vector<MutantInfo> ChosenMutants(const Simulator& simulator, const std::string& names) {
  std::vector<MutantInfo> chosen;
  if (names.empty() && HasPlantedBugs(simulator)) chosen = simulator.mutants;
  for (const absl::string_view name : absl::StrSplit(names, ',', absl::SkipEmpty())) {
    if (!KnowsMutant(simulator, std::string(name))) return {};
    chosen.push_back(*simulator.FindMutant(std::string(name)));
  }
  std::erase_if(chosen, [](const MutantInfo& info) { return info.is_of_simulator; });
  return chosen;
}

int RunTable(const Command& command) {
  const Flags& flags = command.flags;
  const std::vector<MutantInfo> chosen = ChosenMutants(*flags.simulator, flags.mutant);
  if (chosen.empty()) return kWrongUsage;
  MutantTableOptions table = command.table;
  if (command.seeds.count > 1) table.seeds_max = command.seeds.count;
  if (command.has_seed) table.first_seed = command.seeds.first;
  table.cpu_max = Seconds(command.cpu_each);
  table.shrink_cpu = Seconds(flags.shrink_seconds);
  table.jobs = flags.jobs;
  table.simulator = flags.simulator;
  table.universe = flags.universe;
  const absl::StatusOr<size_t> missed =
      command.mutants ? PrintMutantTable(chosen, table) : CompareGuidance(chosen, table);
  if (missed.ok()) return *missed > 0 ? 1 : 0;
  std::fprintf(stderr, "%s\n", std::string(missed.status().message()).c_str());
  return kWrongUsage;
}

// The corpus gets at most half of --seeds, so that a script which repeats the command keeps
// exploring.
void StartWithCorpus(Command& command) {
  constexpr uint64_t kFreshSeeds = 20;
  const Simulator& simulator = *command.flags.simulator;
  UniverseOptions plain = simulator.defaults;
  plain.workload = simulator.plain_workload;
  plain.is_short = command.flags.universe.is_short;
  if (simulator.corpus.empty() || plain != command.flags.universe) return;
  SeedRunOptions& seeds = command.seeds;
  seeds.corpus_runs = simulator.corpus.size();
  if (command.has_count) {
    seeds.corpus_runs = std::min(seeds.corpus_runs, seeds.count / 2);
  } else {
    seeds.count = seeds.corpus_runs + kFreshSeeds;
  }
}

int RunCommand(Command& command) {
  if (!command.tape.empty()) {
    InvestigationOptions how = InvestigationOf(command.flags);
    if (!command.shrinks) how.shrink_cpu = Duration(0);
    return RunTapeFile(command.tape, how, command.debugging);
  }
  const Flags& flags = command.flags;
  if (command.mutants || command.guidance) return RunTable(command);
  if (!KnowsMutant(*flags.simulator, flags.mutant)) return kWrongUsage;
  const auto run = flags.simulator->make_run(flags.universe);
  if (!run.ok()) {
    std::fprintf(stderr, "%s\n", std::string(run.status().message()).c_str());
    return kWrongUsage;
  }
  if (sim::IsTwin()) {
    mutant::Plant(flags.simulator->MutantId(flags.mutant));
    return sim::ServeTwin(*run);
  }
  if (!command.has_seed) {
    command.seeds.first = std::random_device{}() % 1'000'000'000;
    StartWithCorpus(command);
  }
  return RunSeeds(command.seeds, flags, *run);
}

int RunHunt(const Flags& flags, HuntOptions& hunt, const std::string& time,
            const std::string& shard) {
  hunt.time = ParseTime(time);
  if (hunt.time == Duration(0)) {
    std::fprintf(stderr, "--for %s: expected a time such as 90s, 10m or 8h\n", time.c_str());
    return kWrongUsage;
  }
  if (!ParseShard(shard, hunt)) {
    std::fprintf(stderr, "--shard %s: expected I/N with I below N, such as 0/4\n", shard.c_str());
    return kWrongUsage;
  }
  if (!KnowsMutant(*flags.simulator, flags.mutant)) return kWrongUsage;
  const auto run = flags.simulator->make_run(flags.universe);
  if (!run.ok()) {
    std::fprintf(stderr, "%s\n", std::string(run.status().message()).c_str());
    return kWrongUsage;
  }
  hunt.investigation = InvestigationOf(flags);
  hunt.doubling = DoublingOf(flags);
  return Hunt(hunt, *run);
}

void AddMutantFlags(CLI::App& app, Command& command) {
  app.add_flag("--mutants", command.mutants,
               "Plant each bug in turn; print the seeds needed and the oracle that found it");
  app.add_flag("--guidance", command.guidance,
               "Compare random and coverage-guided search on the planted bugs");
  app.add_option("--repeats", command.table.repeats, "With --mutants: searches per bug")
      ->check(CLI::Range(1, 100));
  app.add_option("--cpu-each", command.cpu_each, "With --mutants: CPU seconds per search")
      ->capture_default_str();
  app.add_option("--state", command.table.state, "With --mutants: progress file, for resuming")
      ->capture_default_str();
  app.add_option("--markdown", command.table.markdown,
                 "With --mutants: write the table to this file");
}

void AddCommand(CLI::App& app, const Simulator& simulator, Command& command, CLI::Option*& seed) {
  AddFlags(app, simulator, command.flags);
  app.add_option("--seeds", command.seeds.count, "How many seeds")->check(CLI::PositiveNumber);
  seed = app.add_option("--seed", command.seeds.first,
                        simulator.corpus.empty()
                            ? "The first seed (default: random)"
                            : "The first seed (default: the corpus, then random seeds)");
  if (!simulator.runs_tests) AddMutantFlags(app, command);
  app.add_flag("--require-faults", command.seeds.require_faults,
               "Fail if some class of faults never took effect");
  app.add_flag("--require-marks", command.seeds.require_marks,
               "Fail if a coverage probe (mark) was never reached, unless it is declared rare");
  app.add_flag("--json", command.seeds.json, "One line of JSON per seed");
  app.add_option("--junit", command.seeds.junit, "Write the results to this file as JUnit XML");
  CLI::Option* const tape = app.add_option("--tape", command.tape,
                                           "Replay this tape; with --shrink-for, shrink it again");
  app.add_flag("--gdb", command.debugging.starts_gdb,
               "Replay the tape in gdb, and stop at the first wrong event")
      ->needs(tape);
  app.add_option_function<uint64_t>(
         kStopEventFlag, [&command](uint64_t event) { command.debugging.stop_event = event; })
      ->needs(tape)
      ->group("");
  app.add_option("--failures", command.flags.failures, "Directory for shrunk failures")
      ->capture_default_str();
}

}  // namespace

int RunCommandLine(const Simulator& simulator, int argc, char** argv) {
  Command command;
  command.flags.jobs = std::thread::hardware_concurrency();
  CLI::App app{simulator.description, simulator.command};
  CLI::Option* seed = nullptr;
  AddCommand(app, simulator, command, seed);
  app.require_subcommand(0, 1);

  Flags hunt_flags;
  hunt_flags.jobs = command.flags.jobs;
  hunt_flags.double_percent = 5;
  HuntOptions hunt;
  std::string time = "10m";
  std::string shard = "0/1";
  CLI::App* hunt_app = app.add_subcommand("hunt", "Run a fuzzing campaign and save its failures");
  if (!simulator.runs_tests) {
    hunt_app->footer(
        "Without an option for the universe, a new hunt runs the default workload with --short.");
  }
  AddFlags(*hunt_app, simulator, hunt_flags);
  hunt_app->add_option("--for", time, "How long: 90s, 10m, 8h")->capture_default_str();
  hunt_app->add_option("--corpus", hunt.corpus, "Directory for progress and failures")
      ->capture_default_str();
  hunt_app->add_option("--from", hunt.first_seed, "The first seed")->capture_default_str();
  hunt_app->add_option("--shard", shard, "I/N: every N-th seed, from the I-th")
      ->capture_default_str();
  hunt_app->add_flag("--json", hunt.json, "Also print the results as JSON");

  std::vector<std::string> directories;
  std::string out;
  CLI::App* merge = app.add_subcommand("merge", "Merge the results of campaigns");
  merge->add_option("corpus", directories, "Their directories")->required();
  merge->add_option("--out", out, "Directory for the merged results (default: only print them)");

  if (const auto done = cli::ParseArguments(app, {argv + 1, argv + argc})) return *done;
  if (hunt_app->parsed()) {
    if (!simulator.runs_tests && !NamesCluster(*hunt_app)) {
      hunt_flags.universe = DefaultHuntUniverse(hunt_flags, hunt.corpus);
    }
    return RunHunt(hunt_flags, hunt, time, shard);
  }
  if (merge->parsed()) return MergeHunts(directories, out);
  // The tables of planted bugs use each bug's own workload.
  if (!simulator.plain_workload.empty() && !NamesCluster(app) && !command.mutants &&
      !command.guidance) {
    command.flags.universe.workload = simulator.plain_workload;
  }
  if (app.count("--tape") > 0 && command.tape.empty()) {
    std::fprintf(stderr, "--tape: the name of the file is empty\n");
    return kWrongUsage;
  }
  for (const char* flag : {"--seed", "--seeds", "--nodes", "--clients", "--profile"}) {
    if (!command.tape.empty() && app.count(flag) > 0)
      std::fprintf(stderr, "warning: %s has no effect, because the tape decides that\n", flag);
  }
  command.has_seed = seed->count() > 0;
  command.has_count = app.count("--seeds") > 0;
  command.shrinks = app.count("--shrink-for") > 0;
  return RunCommand(command);
}

}  // namespace lockstep::campaign
