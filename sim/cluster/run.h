// RunSeed: one seed, one universe, one verdict.
#ifndef LOCKSTEP_SIM_CLUSTER_RUN_H_
#define LOCKSTEP_SIM_CLUSTER_RUN_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"
#include "framework/base/time.h"
#include "lockstep/simulation_options.h"  // IWYU pragma: export
#include "sim/cluster/cluster.h"
#include "sim/cluster/event_pairs.h"
#include "sim/cluster/workload.h"
#include "sim/fault_class.h"
#include "sim/fault_profile.h"
#include "sim/tape.h"

namespace lockstep::sim {

struct RunResult final {
  uint64_t seed = 0;
  std::optional<checkers::Violation> violation;
  uint64_t hash = 0;
  uint64_t events = 0;
  Duration virtual_time{0};
  uint64_t invoked = 0;
  uint64_t completed = 0;
  uint64_t applied = 0;
  uint64_t process_failures = 0;
  uint32_t shards = 1;
  // Filled in by whoever runs universes in processes: compared with a second run; its time.
  bool is_double = false;
  Duration cpu{0};
  FaultCounters faults;
  // How often each mark was reached (framework/base/marks.h); those that were expected are there.
  std::map<std::string, uint64_t> marks;
  std::vector<uint64_t> checkpoints;
  Tape tape;
  // Of the replayed tape: what no decision asked for.
  size_t unused_entries = 0;
  // With a violation: the last events of each node, as text.
  std::string last_events;
  EventPairs pairs;
  // What commands wrote and returned: a hash, and on request a line for each.
  uint64_t commands_hash = 0;
  std::vector<std::string> commands{};
};

// The group that a verdict is about; the first one if it names none.
GroupId GroupOf(const checkers::Violation& violation);

// Runs the universe of `seed` to its verdict. With `replay`, decisions come from that tape. Pure:
// the same arguments give the same result.
RunResult RunSeed(uint64_t seed, const RunOptions& options, const Tape* replay = nullptr);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_RUN_H_
