// Universes in processes of their own, so that even one that aborts, or never ends, has a tape.
#ifndef LOCKSTEP_SIM_CLUSTER_UNIVERSE_PROCESS_H_
#define LOCKSTEP_SIM_CLUSTER_UNIVERSE_PROCESS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/time.h"
#include "sim/cluster/run.h"
#include "sim/shrink/shrinker.h"
#include "sim/tape.h"

namespace lockstep::sim {

struct UniverseJob final {
  uint64_t seed = 0;
  const Tape* replay = nullptr;  // borrowed; null: what the seed draws
  // In the child: before the run, and after it, even if it died. What `report` returns comes back.
  std::function<void(RunOptions&)> prepare;
  std::function<std::string()> report;
};

struct UniverseOutcome final {
  // A process that died is a violation of the oracle "crash"; its tape ends where it died.
  RunResult run;
  Duration cpu{0};
  std::string report;
};

// Runs the jobs, each in a process of its own, so many at a time. A universe that needs more than
// `cpu_max` of processor time is ended. Blocks.
std::vector<UniverseOutcome> RunUniverses(const std::vector<UniverseJob>& jobs, size_t workers,
                                          const RunOptions& options, Duration cpu_max);

// For the shrinker: replays in processes, until a budget of processor time is spent.
class ReplayTrials final : public Trials {
 public:
  struct Options final {
    std::string signature;  // what "fails in the same way" means
    size_t workers = 1;
    Duration cpu_each{0};                      // of one replay, at most
    Duration cpu_max{0};                       // of all
    std::function<void(RunOptions&)> prepare;  // in each child, before the run
  };

  // Borrows `run`.
  ReplayTrials(const RunOptions& run, Options options) : run_(run), options_(std::move(options)) {}

  size_t width() const override { return options_.workers; }
  bool spent() const override { return cpu_ >= options_.cpu_max; }
  bool waits_for_recovery() const override { return options_.signature.starts_with("liveness"); }
  std::vector<std::optional<Tape>> Run(const std::vector<Tape>& tapes) override;
  Duration cpu() const { return cpu_; }

 private:
  const RunOptions& run_;
  const Options options_;
  Duration cpu_{0};
  std::optional<Duration> fails_at_;  // in the last replay that failed
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_UNIVERSE_PROCESS_H_
