#include "framework/fiber/client_limit.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>

namespace lockstep::fiber {
namespace {

TEST(ClientLimit, GrantsEachClientsClaimsInOrder) {
  Scheduler scheduler;
  ClientLimit limit(10);
  Scope scope(scheduler);
  scope.Spawn("test", [&](Fiber& fiber) {
    const auto claim = [&](uint64_t client, size_t cost) {
      fiber.set_client(client);
      return std::make_unique<ClientLimit::Claim>(limit, fiber, cost);
    };
    auto first = claim(1, 6);
    auto abandoned = claim(1, 6);
    auto small = claim(1, 1);
    const auto huge = claim(1, 100);
    EXPECT_TRUE(first->is_granted());
    EXPECT_FALSE(small->is_granted());
    EXPECT_TRUE(claim(2, 10)->is_granted());
    EXPECT_TRUE(claim(0, 1000)->is_granted());
    abandoned.reset();
    EXPECT_TRUE(small->is_granted());
    first.reset();
    EXPECT_FALSE(huge->is_granted());
    small.reset();
    EXPECT_TRUE(huge->is_granted());
  });
  scheduler.RunReady();
  EXPECT_EQ(scope.size(), 0U);
  EXPECT_EQ(limit.used() + limit.waiting(), 0U);
}

TEST(ClientLimit, ManyComputationsOfOneClientGetNoMoreTurnsThanOne) {
  Scheduler scheduler;
  std::array<int, 3> turns{};
  Scope scope(scheduler);
  for (int i = 0; i <= 50; ++i) {
    scope.Spawn("test", [&, i](Fiber& fiber) {
      fiber.set_client(i == 0 ? 1 : 2);
      for (;; ++turns.at(fiber.client())) YieldTurn(fiber);
    });
  }
  for (int i = 0; i < 1000; ++i) scheduler.RunOne();
  EXPECT_GE(turns[1], turns[2]);
  EXPECT_GT(turns[2], 100);
  scope.Cancel();
  EXPECT_EQ(ClientLimit::Turns(scheduler).used() + ClientLimit::Turns(scheduler).waiting(), 0U);
}

}  // namespace
}  // namespace lockstep::fiber
