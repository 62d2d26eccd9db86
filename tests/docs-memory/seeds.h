// Runs seeds of the simulations in workloads/documents.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SEEDS_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SEEDS_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "framework/base/mutant_on.h"
#include "sim/small_limits.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {

using Reached = std::map<std::string, uint64_t>;

// Returns how often the seeds reached each mark and each class of faults.
inline Reached ExpectSeedsPass(const sim::RunOptions& run, uint64_t first, uint64_t count = 1) {
  Reached reached;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    const sim::RunResult result = sim::RunSeed(seed, run);
    EXPECT_FALSE(result.violation) << "seed " << seed << ": " << *result.violation << "\n"
                                   << sim::SmallLimitsLine(result.tape);
    for (const auto& [mark, times] : result.marks) reached[mark] += times;
    for (size_t i = 0; i < static_cast<size_t>(sim::FaultClass::kCount); ++i) {
      const auto fault = static_cast<sim::FaultClass>(i);
      reached[std::string(sim::NameOf(fault))] += result.faults.of(fault);
    }
  }
  return reached;
}

// The seed's tape gives the same run again, event by event.
inline void ExpectReplays(const sim::RunOptions& run, uint64_t seed) {
  const sim::RunResult result = sim::RunSeed(seed, run);
  const sim::RunResult replayed = sim::RunSeed(seed, run, &result.tape);
  EXPECT_EQ(replayed.hash, result.hash);
  EXPECT_EQ(replayed.unused_entries, 0U);
}

// The first run that fails, or the last one.
inline sim::RunResult RunUntilFailure(const sim::RunOptions& run, uint64_t last, uint64_t first = 1,
                                      uint64_t step = 1) {
  sim::RunResult result;
  for (uint64_t seed = first; seed <= last && !result.violation; seed += step)
    result = sim::RunSeed(seed, run);
  return result;
}

// Its verdict with a planted bug; "" if all seeds pass.
inline std::string FirstVerdict(const sim::RunOptions& run, mutant::Id bug, uint64_t last,
                                uint64_t first = 1, uint64_t step = 1) {
  mutant::Plant(bug);
  const sim::RunResult result = RunUntilFailure(run, last, first, step);
  mutant::Plant(mutant::Id::kNone);
  return result.violation ? result.violation->verdict : "";
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SEEDS_H_
