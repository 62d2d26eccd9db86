#include "framework/node/safety/census.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace lockstep::replica {
namespace {

// Five members, and a partition on the first three.
class CensusTest : public ::testing::Test {
 protected:
  CensusTest() {
    for (const NodeId id : Ids({1, 2, 3, 4, 5})) {
      const std::string name = "n" + std::to_string(id.value());
      census_.list.members.push_back({id, name, {name + ":2380"}, {}, false, {1}});
    }
    Place({1, 2, 3}, {1, 2, 3});
  }

  static std::vector<NodeId> Ids(const std::vector<uint64_t>& numbers) {
    return {numbers.begin(), numbers.end()};
  }
  void Place(const std::vector<uint64_t>& voters, const std::vector<uint64_t>& current) {
    census_.groups = {
        GroupCopies{{GroupId(7), "partition 7", Ids(voters), Ids(voters), voters.size()}}};
    group().configuration.voters = Ids(voters);
    for (const NodeId id : Ids(current)) group().current.insert(id);
  }
  void Remove(uint64_t id) {
    census_.list.removed.push_back({*census_.list.Find(NodeId(id)), {}});
    std::erase(census_.list.members, census_.list.removed.back().member);
  }
  GroupCopies& group() { return census_.groups.front(); }
  bool MayStop(uint64_t id) const { return RisksOfStopping(census_, NodeId(id)).empty(); }
  bool MayRemove(uint64_t id, bool hands_over = false) const {
    return RisksOfRemoving(census_, {NodeId(id)}, hands_over).empty();
  }
  bool IsReady(uint64_t id, bool is_new) const {
    return AwaitedCopies(census_, NodeId(id), is_new).empty();
  }

  Census census_;
};

TEST_F(CensusTest, AHealthyGroupSparesAnyOneMember) {
  for (uint64_t id = 1; id <= 5; ++id)
    EXPECT_TRUE(MayStop(id) && MayRemove(id) && IsReady(id, true));
  EXPECT_TRUE(MissingCopies(census_).empty());
  EXPECT_FALSE(RisksOfRemoving(census_, {NodeId(1), NodeId(2), NodeId(3)}, false).empty());
}

TEST_F(CensusTest, WithADeadVoterOnlyThatOneMayGo) {
  Place({1, 2, 3}, {1, 2});
  EXPECT_TRUE(MayStop(3) && MayRemove(3) && MayStop(4));
  EXPECT_FALSE(MayStop(2) || MayRemove(2, true));
  EXPECT_EQ(
      Summarize(MissingCopies(census_)),
      "partition 7 has fewer than 3 current copies: its voters are n1, n2, n3 (down or behind)");
  Remove(3);
  EXPECT_FALSE(MayStop(2) || MayRemove(2, true));
}

TEST_F(CensusTest, HeldCopiesCountOnlyToRollOutACorrectedProgram) {
  Place({1, 2, 3}, {1, 2, 3});
  group().held = group().current;
  EXPECT_TRUE(MayStop(1) && IsReady(1, false));
  EXPECT_FALSE(MayRemove(1));
  EXPECT_EQ(Summarize(MissingCopies(census_)),
            "partition 7 is held at an entry (see lockstep doctor): its voters are n1 (held), n2 "
            "(held), n3 (held)");
  group().held = {NodeId(3)};
  EXPECT_TRUE(MayStop(3) && IsReady(3, false));
  EXPECT_FALSE(MayStop(1) || MissingCopies(census_).empty());
}

TEST_F(CensusTest, TheLastCopyGoesOnlyByAHandOver) {
  Place({1}, {1});
  EXPECT_FALSE(MayStop(1) || MayRemove(1));
  EXPECT_TRUE(MayRemove(1, true));
  Place({1}, {});
  EXPECT_FALSE(MayStop(1) || MayRemove(1, true));
  EXPECT_TRUE(MayRemove(2));
}

TEST_F(CensusTest, ChangesUnderWayCount) {
  group().plan.voters = Ids({1});
  EXPECT_FALSE(MayStop(1));
  Place({1, 2, 4}, {1, 2, 4});
  group().configuration.outgoing = Ids({1, 2, 3});
  EXPECT_FALSE(MayStop(1));
  EXPECT_TRUE(MayStop(4));
}

TEST_F(CensusTest, OnlyTheReplacementWaitsForARepair) {
  Place({1, 2, 3}, {1, 2});
  Remove(3);
  EXPECT_FALSE(IsReady(5, true));
  EXPECT_TRUE(IsReady(5, false) && IsReady(1, false));
  census_.list.Find(NodeId(5))->peers = {"n3:2380"};
  EXPECT_FALSE(IsReady(5, false));
  Place({1, 2, 4}, {1, 2, 4});
  EXPECT_TRUE(IsReady(5, true));
}

TEST_F(CensusTest, NoMemberWaitsForAPartitionThatWasGivenUp) {
  Place({1, 2, 3}, {});
  Remove(3);
  EXPECT_FALSE(IsReady(5, true));
  Remove(2);
  EXPECT_TRUE(IsReady(5, true));
  EXPECT_FALSE(MayStop(1));
}

TEST_F(CensusTest, AKeyspaceNeedsTheVoteOfEveryMember) {
  Place({1, 2, 3, 4}, {1, 2, 3, 5});
  group().plan = {GroupId(7), "a keyspace"};
  EXPECT_TRUE(IsReady(1, false));
  EXPECT_FALSE(IsReady(4, false) || IsReady(5, false));
}

}  // namespace
}  // namespace lockstep::replica
