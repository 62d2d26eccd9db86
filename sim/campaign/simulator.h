// Simulator: what a program tells a campaign about the runs that it can make.
#ifndef LOCKSTEP_SIM_CAMPAIGN_SIMULATOR_H_
#define LOCKSTEP_SIM_CAMPAIGN_SIMULATOR_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/mutant.h"
#include "sim/cluster/run.h"

namespace lockstep::campaign {

struct UniverseOptions final {
  bool operator==(const UniverseOptions&) const = default;

  std::string profile = "default";  // a name (sim/named_profiles.cc) or a file
  std::string store = "rocks";      // or "memory"
  std::string workload = "kv";      // what clients do: a name that the Simulator knows
  bool is_short = false;
  bool is_astray = false;  // depends on where memory is: for tests of the determinism guard
  uint32_t nodes = 3;
  uint32_t shards = 0;  // 0: drawn
  uint32_t clients = 4;
  uint32_t operations_per_second = 50;
};

struct MutantInfo final {
  mutant::Id id;
  const char* name;    // "M01"
  const char* breaks;  // one line
  // Where it can show itself at all: a profile by name, unless the user names another one.
  const char* profile = "default";
  // Breaks the simulator, not the product: no universe fails, and --require-faults has to notice.
  bool is_of_simulator = false;
  // What clients have to do to meet it, unless the user says what they do.
  const char* workload = "kv";
};

// A short run of Simulator::plain_workload that reaches rare code.
struct CorpusRun final {
  uint64_t seed = 0;
  uint64_t hash = 0;  // when it was chosen; a run with another hash may no longer reach that code
};

struct Simulator final {
  // The name of the flag, and of the fact on tapes, that holds UniverseOptions::workload.
  std::string workload_key() const { return runs_tests ? "test" : "workload"; }
  // Null if there is none of that name.
  const MutantInfo* FindMutant(const std::string& name) const;
  // kNone for "". REQUIRES: any other name is known.
  mutant::Id MutantId(const std::string& name) const;

  std::string command;  // as the user types it
  std::string description;
  std::string workload_help;
  // The workloads are SIM_TESTs, which choose their own store and planted bugs.
  bool runs_tests = false;
  // Tapes and printed commands name only the options that differ from these.
  UniverseOptions defaults;
  // The workload if the user names none, and `defaults` has none.
  std::string only_workload;
  // INVALID_ARGUMENT names the option.
  std::function<absl::StatusOr<sim::RunOptions>(const UniverseOptions&)> make_run;
  // Marks that --require-marks does not insist on.
  std::function<bool(std::string_view)> is_rare_mark = [](std::string_view) { return false; };
  std::vector<MutantInfo> mutants;
  std::string kept_tapes;  // a directory whose tapes the program's tests replay; may be empty
  // If not empty, the workload of a command line that names no workload, profile or cluster shape.
  // All other command lines, tapes and corpora mean `defaults.workload`.
  std::string plain_workload;
  // A command line without a seed starts with these, the most useful first.
  std::vector<CorpusRun> corpus;
};

inline constexpr char kNoPlantedBugs[] =
    "this program has no planted bugs; build one from source with ./dev build";

// A profile by name, or a file with one.
absl::StatusOr<sim::FaultProfile> LoadProfile(const std::string& name);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_SIMULATOR_H_
