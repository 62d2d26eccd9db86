// The simulations of the document store with small limits. --gtest_random_seed=N runs other seeds.
#include <gtest/gtest.h>

#include <cstdint>

#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

void ExpectPassesWithSmallLimits(uint64_t seeds, sim::RunOptions run) {
  const uint64_t first = 1 + seeds * static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  run.profile = sim::WithSmallLimits(run.profile);
  ExpectSeedsPass(run, first, seeds);
}

TEST(DocumentsWithSmallLimits, Store) { ExpectPassesWithSmallLimits(4, StoreRun()); }

TEST(DocumentsWithSmallLimits, Transactions) { ExpectPassesWithSmallLimits(4, TransactionRun()); }

TEST(DocumentsWithSmallLimits, Vectors) { ExpectPassesWithSmallLimits(4, VectorRun()); }

TEST(DocumentsWithSmallLimits, AgentMemory) { ExpectPassesWithSmallLimits(1, MemoryRun()); }

TEST(DocumentsWithSmallLimits, Sharing) { ExpectPassesWithSmallLimits(4, ShareRun()); }

TEST(DocumentsWithSmallLimits, Sync) {
  ExpectPassesWithSmallLimits(2, SyncRun({.hub_writers = true}));
}

}  // namespace

}  // namespace lockstep::docs
