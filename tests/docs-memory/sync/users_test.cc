// A hub with several users, in the simulator.
#include <gtest/gtest.h>

#include "tests/docs-memory/seeds.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

TEST(UsersUniverse, ErasesRevokesAndLimitsOneUserEach) {
  Reached reached = ExpectSeedsPass(UsersRun(), 1, 18);
  EXPECT_GT(reached["hub.laggard_returns"], 0U);
  EXPECT_GT(reached["edge.user_erased"], 10U);
  EXPECT_GT(reached["edge.token_revoked"], 10U);
}

TEST(UsersUniverse, ReplaysItsTape) { ExpectReplays(UsersRun(), 2); }

}  // namespace
}  // namespace lockstep::docs
