#include "cli/simulate/seed_mix.h"

#include <span>

#include "framework/base/random.h"
#include "sim/profile_text.h"

namespace lockstep::cli {
namespace {

struct Share final {
  const char* name;
  uint64_t weight;
};

// The single-feature workloads have oracles that `mixed` lacks, such as those for limits.
constexpr Share kWorkloadShares[] = {
    {"mixed", 50},    {"serial", 8},  {"kv", 12},     {"partitions", 9}, {"service", 3},
    {"leases", 3},    {"users", 3},   {"watches", 2}, {"keyspaces", 3},  {"kubernetes", 1},
    {"documents", 3}, {"sharing", 1}, {"sync", 2}};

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

const char* DrawShare(uint64_t seed, const char* stream, std::span<const Share> shares) {
  uint64_t total = 0;
  for (const Share& share : shares) total += share.weight;
  uint64_t drawn = base::KeyedDraw(seed, stream, 0, 0) % total;
  for (; drawn >= shares.front().weight; shares = shares.subspan(1)) drawn -= shares.front().weight;
  return shares.front().name;
}

}  // namespace

bool HasOperatorMistakes(uint64_t seed) {
  return base::KeyedDraw(seed, "all.mistakes", 0, 0) % 3 == 0;
}

SeedChoice ChooseForSeed(uint64_t seed) {
  const std::string workload = DrawShare(seed, "all.workload", kWorkloadShares);
  const std::string profile = workload == "kv"
                                  ? DrawShare(seed, "all.profile", kFrameworkProfileShares)
                                  : DrawShare(seed, "all.profile", kServiceProfileShares);
  sim::FaultProfile faults = sim::WithSmallLimits(sim::ProfileNamed(profile).value());
  // With `jitter`, the oracles rely on there being no faults.
  if (profile != "jitter" && HasOperatorMistakes(seed)) faults = sim::WithOperatorMistakes(faults);
  return {workload, profile, faults};
}

}  // namespace lockstep::cli
