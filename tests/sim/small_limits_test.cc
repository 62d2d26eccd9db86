// A service declares limits of its own, and simulation runs draw them.
#include "sim/small_limits.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "framework/base/tunable.h"
#include "sim/small_limits_scope.h"
#include "sim/world.h"

namespace lockstep::sim {
namespace {

constexpr limits::Tunable<int> kShopRows{"shop.rows", 1000, 2, 5};
constexpr limits::TunableCap kShopCap{"shop.cap", 3, 3};

// What code on that node reads during an event.
int RowsOn(World& world, uint64_t node = 1) {
  int rows = 0;
  world.After(Seconds(1), {NodeId(node)}, [&] {
    const World::ProductCode running(world, NodeId(node));
    rows = kShopRows();
  });
  world.RunFor(Seconds(1));
  return rows;
}

FaultProfile AllLimitsSmall() {
  FaultProfile profile = CalmProfile();
  profile.small_limits_percent = {kMillion, 100, 100, 0};
  return profile;
}

TEST(SmallLimits, AreOffOutsideARunAndInTheDefaultProfile) {
  World small(1, AllLimitsSmall());
  EXPECT_LE(RowsOn(small), 5);
  EXPECT_EQ(kShopRows(), 1000);
  EXPECT_EQ(kShopCap(70), 70);
  for (uint64_t seed = 0; seed < 50; ++seed) {
    World world(seed, DefaultProfile());
    EXPECT_EQ(RowsOn(world), 1000);
    EXPECT_EQ(SmallLimitsLine(world.draws().tape()), "");
  }
}

TEST(SmallLimits, SeedsCoverTheRangeAndFavourItsLowEnd) {
  std::map<int, int> seeds;
  for (uint64_t seed = 0; seed < 500; ++seed) {
    World world(seed, WithSmallLimits(CalmProfile()));
    ++seeds[RowsOn(world)];
  }
  EXPECT_EQ(seeds.size(), 5u);
  for (const int rows : {2, 3, 4, 5, 1000}) EXPECT_GT(seeds[rows], 0) << rows;
  EXPECT_GT(seeds[2], 2 * seeds[5]);
}

TEST(SmallLimits, OneValueHoldsOnAllNodesAlsoWhenTheRunBranches) {
  World world(7, AllLimitsSmall());
  const int first = RowsOn(world);
  for (uint64_t node = 2; node < 20; ++node) {
    world.GoFresh(node, AllLimitsSmall());
    EXPECT_EQ(RowsOn(world, node), first);
  }
  EXPECT_EQ(SmallLimitsLine(world.draws().tape()),
            "limits: shop.rows=" + std::to_string(first) + "\n");
}

TEST(SmallLimits, ATapeDecidesWithinTheDeclaredBounds) {
  const std::map<std::string, int> cases = {{"", 1000},
                                            {"limit.shop.rows 0 0 40", 40},
                                            {"limit.shop.rows 0 0 0", 2},
                                            {"limit.shop.rows 0 0 5000", 1000}};
  for (const auto& [line, rows] : cases) {
    const auto tape = Tape::Parse("tape 2\nseed 7\n" + line);
    ASSERT_TRUE(tape.ok()) << tape.status();
    World world(7, AllLimitsSmall(), &*tape);
    EXPECT_EQ(RowsOn(world), rows) << line;
  }
}

TEST(SmallLimits, AScopeHoldsInsideAndOutsideOfAWorld) {
  std::set<int> seen;
  for (uint64_t seed = 0; seed < 20; ++seed) {
    const SmallLimitsScope scope(seed);
    World world(1, CalmProfile());
    EXPECT_EQ(RowsOn(world), kShopRows());
    seen.insert(kShopRows());
  }
  EXPECT_GT(seen.size(), 1u);
  EXPECT_EQ(kShopRows(), 1000);
}

TEST(SmallLimits, ACapNeverRaisesASize) {
  World world(1, AllLimitsSmall());
  std::set<int> sizes;
  world.After(Seconds(1), {}, [&] { sizes = {kShopCap(1), kShopCap(70)}; });
  world.RunFor(Seconds(1));
  EXPECT_EQ(sizes, std::set({1, 3}));
}

}  // namespace

}  // namespace lockstep::sim
