#include "framework/store/rewrite_turn.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

TEST(RewriteTurn, TwoRewritesRunAtOnceAndOthersWaitInOrder) {
  RunInFiber([](Fiber& fiber) {
    std::vector<int> begun;
    fiber::Scope rewrites(fiber.scheduler());
    for (int number = 1; number <= 4; ++number) {
      rewrites.Spawn("rewrite", [&begun, number](Fiber& own) {
        const RewriteTurn turn;
        turn.Await(own);
        begun.push_back(number);
        own.SleepFor(Seconds(int64_t{2} * number));
      });
    }
    fiber.SleepFor(Seconds(1));
    EXPECT_EQ(begun, (std::vector{1, 2}));
    fiber.SleepFor(Seconds(2));
    EXPECT_EQ(begun, (std::vector{1, 2, 3}));
    fiber.SleepFor(Seconds(2));
    EXPECT_EQ(begun, (std::vector{1, 2, 3, 4}));
  });
}

}  // namespace
}  // namespace lockstep::store
