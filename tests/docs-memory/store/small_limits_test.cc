// The simulations of the document store with small limits. --gtest_random_seed=N runs other seeds.
#include "sim/small_limits.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "sim/small_limits_scope.h"
#include "workloads/documents/memory_universe.h"
#include "workloads/documents/share_universe.h"
#include "workloads/documents/sync_universe.h"
#include "workloads/documents/transaction_universe.h"
#include "workloads/documents/universe.h"
#include "workloads/documents/vector_universe.h"

namespace lockstep::docs {
namespace {

template <typename Run>
void ExpectPassesWithSmallLimits(uint64_t seeds, const Run& run) {
  const uint64_t first = 1 + seeds * static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const sim::SmallLimitsScope limits(seed);
    EXPECT_EQ(run(seed).failure, "")
        << "seed " << seed << ", " << sim::SmallLimitsLine(limits.tape());
  }
}

TEST(DocumentsWithSmallLimits, Store) {
  ExpectPassesWithSmallLimits(4, [](uint64_t seed) { return RunUniverse({.seed = seed}); });
}

TEST(DocumentsWithSmallLimits, Transactions) {
  ExpectPassesWithSmallLimits(4,
                              [](uint64_t seed) { return RunTransactionUniverse({.seed = seed}); });
}

TEST(DocumentsWithSmallLimits, Vectors) {
  ExpectPassesWithSmallLimits(4, [](uint64_t seed) { return RunVectorUniverse({.seed = seed}); });
}

TEST(DocumentsWithSmallLimits, AgentMemory) {
  ExpectPassesWithSmallLimits(1, [](uint64_t seed) { return RunMemoryUniverse(seed); });
}

TEST(DocumentsWithSmallLimits, Sharing) {
  ExpectPassesWithSmallLimits(4, [](uint64_t seed) { return RunShareUniverse(seed); });
}

TEST(DocumentsWithSmallLimits, Sync) {
  ExpectPassesWithSmallLimits(
      2, [](uint64_t seed) { return RunSyncUniverse({.seed = kFirstSeedWithHubWriters + seed}); });
}

}  // namespace

}  // namespace lockstep::docs
