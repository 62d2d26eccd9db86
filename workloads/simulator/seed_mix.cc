#include "workloads/simulator/seed_mix.h"

#include <span>

#include "framework/base/random.h"
#include "sim/draws.h"
#include "sim/profile_text.h"

namespace lockstep::cli {
namespace {

struct Share final {
  const char* name;
  uint64_t weight;
};

// Cheap workloads get more seeds. The presets of `mixed` turn on further oracles, such as those for
// limits.
constexpr Share kWorkloadShares[] = {
    {"mixed", 12},       {"clocks", 3},     {"log", 2},          {"serial", 3},
    {"operations", 10},  {"on-call", 3},    {"kv-api", 2},       {"kv-machine", 4},
    {"kv", 7},           {"partitions", 1}, {"scaling", 7},      {"lifecycle", 3},
    {"service", 6},      {"leases", 2},     {"users", 2},        {"watches", 2},
    {"keyspaces", 1},    {"kubernetes", 1}, {"documents", 9},    {"sharing", 3},
    {"sync", 10},        {"slots", 7},      {"replication", 24}, {"components", 42},
    {"kv-models", 18},   {"kv-methods", 9}, {"kv-tools", 7},     {"service-machine", 12},
    {"service-api", 12}, {"queries", 6},    {"commands", 14},    {"hub-machine", 18},
    {"recall", 7}};

// Bugs of services need many answered calls, restarts and snapshots.
constexpr Share kServiceProfileShares[] = {{"default", 18},    {"jitter", 14},     {"upgrade", 14},
                                           {"partitions", 18}, {"membership", 16}, {"storm", 4},
                                           {"clock", 4},       {"lease", 4},       {"rot", 4},
                                           {"disk", 2},        {"full", 2}};

// The workload `kv` is the cheapest way to test the framework.
constexpr Share kFrameworkProfileShares[] = {
    {"default", 20}, {"membership", 25}, {"storm", 8},    {"lease", 10},   {"rot", 8},
    {"disk", 6},     {"upgrade", 5},     {"overload", 4}, {"groups", 3},   {"clock", 3},
    {"full", 3},     {"decay", 3},       {"beyond", 2},   {"operator", 4}, {"attrition", 4}};

// `position` is a fraction of 2^64.
const char* ShareAt(uint64_t position, std::span<const Share> shares) {
  uint64_t total = 0;
  for (const Share& share : shares) total += share.weight;
  uint64_t drawn = (position >> 32) * total >> 32;
  for (; drawn >= shares.front().weight; shares = shares.subspan(1)) drawn -= shares.front().weight;
  return shares.front().name;
}

}  // namespace

bool HasOperatorMistakes(uint64_t seed) {
  return base::KeyedDraw(seed, "all.mistakes", 0, 0) % 3 == 0;
}

uint64_t ChooseEvenly(uint64_t seed, uint64_t bound) {
  constexpr uint64_t kRootOfTwo = 0x6A09E667F3BCC909;  // its fraction
  return (seed * kRootOfTwo >> 32) * bound >> 32;
}

void CondenseSomeRuns(uint64_t seed, const std::string& workload, sim::RunOptions& run) {
  if (base::KeyedDraw(seed, "all.dense", 0, 0) % 4 == 0) return;
  const bool has_partitions = workload == "partitions" || workload == "scaling";
  const bool is_typed = workload == "service" || workload == "slots";
  // Further groups, sweeps and upgrades take seconds to come about.
  run.horizon = run.horizon * (has_partitions || is_typed ? 3 : 2) / 5;
  // A turn of the other workloads has several operations.
  if (is_typed || workload == "kv") run.operations_per_second *= 3;
  // A brief run has as many disasters as a long one, so the cluster must get over each one sooner.
  run.profile.election_ticks = {sim::kMillion, 6, 20, run.profile.election_ticks.benign};
  for (const std::string_view name : sim::KnobNames()) {
    sim::Knob& knob = *sim::KnobNamed(run.profile, name);
    if (name.ends_with("_every_ns"))
      knob = {knob.on_ppm, knob.low * 3 / 2, knob.high * 3 / 2, knob.benign};
    if (name.ends_with("_lasts_ns") || name == "down_ns" || name == "pause_ns")
      knob = {knob.on_ppm, knob.low / 3, knob.high / 3, knob.benign};
  }
}

SeedChoice ChooseForSeed(uint64_t seed) {
  // Multiples of the golden ratio spread evenly, so a few consecutive seeds already have each
  // workload in its share. Independent draws can miss a workload for a hundred seeds.
  constexpr uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
  return ChooseFaults(seed, ShareAt(seed * kGoldenRatio, kWorkloadShares));
}

SeedChoice ChooseFaults(uint64_t seed, const std::string& workload) {
  const uint64_t position = base::KeyedDraw(seed, "all.profile", 0, 0);
  const std::string profile = workload == "kv" ? ShareAt(position, kFrameworkProfileShares)
                                               : ShareAt(position, kServiceProfileShares);
  sim::FaultProfile faults = sim::WithSmallLimits(sim::ProfileNamed(profile).value());
  faults.client_threads_max = {sim::kMillion, 2, 2, 0};
  faults.burst_period_ns.on_ppm = faults.repeat_percent.on_ppm = sim::kMillion / 2;
  // Requests arrive late only in runs with resets (sim/late_requests.h).
  if (faults.reset_ppm.on_ppm > 0) faults.reset_ppm.on_ppm = 90 * sim::kPercent;
  faults.server_checks.on_ppm = sim::kMillion / 2;
  faults.outage_checks.on_ppm = sim::kMillion;
  // Its outbox is judged across a restore.
  if (workload == "service") faults.drills.on_ppm = sim::kMillion;
  // With `jitter`, the oracles rely on there being no faults.
  if (profile != "jitter" && HasOperatorMistakes(seed)) faults = sim::WithOperatorMistakes(faults);
  return {workload, profile, faults};
}

}  // namespace lockstep::cli
