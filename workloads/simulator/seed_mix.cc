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

// The presets of `mixed` turn on further oracles, such as those for limits.
constexpr Share kWorkloadShares[] = {
    {"mixed", 37},  {"serial", 6},     {"operations", 2}, {"kv-api", 6},     {"kv-machine", 7},
    {"kv", 12},     {"partitions", 3}, {"scaling", 10},   {"service", 2},    {"leases", 2},
    {"users", 2},   {"watches", 2},    {"keyspaces", 2},  {"kubernetes", 1}, {"documents", 3},
    {"sharing", 1}, {"sync", 2}};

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
  // With `jitter`, the oracles rely on there being no faults.
  if (profile != "jitter" && HasOperatorMistakes(seed)) faults = sim::WithOperatorMistakes(faults);
  return {workload, profile, faults};
}

}  // namespace lockstep::cli
