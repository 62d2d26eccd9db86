// Random schedules of whole clusters: safe after every step, live after healing.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <cstdint>
#include <set>
#include <vector>

#include "workloads/raft/schedule.h"

namespace lockstep::raft::testing {
namespace {

void PlayAndCheck(uint64_t voters, Schedule::Members members) {
  const auto seed = *rc::gen::inRange<uint64_t>(0, 1000);
  const auto words = *rc::gen::scale(
      20.0, rc::gen::container<std::vector<uint32_t>>(rc::gen::inRange<uint32_t>(0, 1u << 30)));
  Schedule schedule(voters, seed, members);
  for (uint32_t word : words) {
    schedule.Play(word);
    if (!schedule.safety().violation().empty()) break;
  }
  RC_ASSERT(schedule.safety().violation() == "");
  RC_ASSERT(schedule.Recovers());
  RC_ASSERT(schedule.safety().violation() == "");
}

RC_GTEST_PROP(RaftProperty, ThreeNodesAreSafeAndRecover, ()) {
  PlayAndCheck(3, Schedule::Members::kFixed);
}
RC_GTEST_PROP(RaftProperty, FiveNodesAreSafeAndRecover, ()) {
  PlayAndCheck(5, Schedule::Members::kFixed);
}
RC_GTEST_PROP(RaftProperty, FiveNodesAreSafeWhileMembersChange, ()) {
  PlayAndCheck(5, Schedule::Members::kChanging);
}

// A hold must last several election timeouts, which the schedules above are too short for.
TEST(RaftProperty, FiveNodesAreSafeWhileMembersChangeAndSomeApplyNothing) {
  for (uint64_t seed = 0; seed < 24; ++seed) {
    Schedule schedule(5, seed, Schedule::Members::kChanging);
    base::SequentialRandom random(seed);
    for (int phase = 0; phase < 10; ++phase) {
      std::set<uint64_t> held;
      for (const uint64_t id : schedule.cluster().ids()) {
        if (random.Below(2) == 0) held.insert(id);
      }
      schedule.Hold(held);
      for (int event = 0; event < 8000; ++event)
        schedule.Play(static_cast<uint32_t>(random.Below(1U << 30)));
      ASSERT_EQ(schedule.safety().violation(), "") << "seed " << seed;
    }
    EXPECT_TRUE(schedule.Recovers()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace lockstep::raft::testing
