// A hosted group follows another group's members, and that group keeps the removed ones for it.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/raft/configuration.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

// Returns the size of the store before.
uint64_t WriteToAnotherGroup(ReplicaGroup& group) {
  return group.Do(1, [&](Fiber& fiber, Replica&) {
    const uint64_t before = group[1].store->DiskBytes();
    const auto other = group[1].store->Group(GroupId(9));
    auto rows = other->Begin();
    rows->Put(machine::Column::kPrimary, "key", std::string(10'000, 'x'));
    CHECK_OK(other->Commit(fiber, std::move(rows)));
    return before;
  });
}

absl::StatusOr<MemberRefusal> ChangeAtLeader(ReplicaGroup& group, MemberStep::Kind kind,
                                             uint64_t id) {
  return group.Do(1, [=](Fiber& fiber, Replica& replica) {
    return replica.ChangeMembers(fiber, {{{kind, ReplicaGroup::MemberWithId(id, true)}}},
                                 kNoDeadline);
  });
}

class HostedGroup : public testing::Test {
 protected:
  using List = std::shared_ptr<const MemberList>;

  HostedGroup() {
    CHECK(group_.Await([&] { return group_[1].is_asleep; }));
  }
  static List ListWith(uint64_t version, const std::vector<uint64_t>& ids) {
    MemberList list;
    list.version = version;
    for (const uint64_t id : ids) list.members.push_back(ReplicaGroup::MemberWithId(id));
    return std::make_shared<const MemberList>(list);
  }
  absl::StatusOr<List> Newest(Fiber& fiber) {
    ++questions_;
    absl::StatusOr<List> list = newest_;
    fiber.SleepFor(std::exchange(next_delay_, ReplicaGroup::kTick));
    return list;
  }
  size_t MembersAfter(Duration time) {
    group_.Pass(time);
    return raft::Members(group_[1]->raft().configuration()).size();
  }

  absl::StatusOr<List> newest_ = absl::UnavailableError("no leader");
  Duration next_delay_ = ReplicaGroup::kTick;
  int questions_ = 0;
  ReplicaGroup group_{3, [this](ReplicaOptions& options) {
                        options.is_hosted = true;
                        options.raft.quiesce_ticks = 30;
                        options.newest_members = [this](Fiber& fiber, MonoTime) {
                          return Newest(fiber);
                        };
                      }};
};

TEST_F(HostedGroup, ThePreferredReplicaOfAnIdleGroupComesToLeadUnlessItStops) {
  group_[2]->SetPreferred(true);
  EXPECT_TRUE(group_.Await([&] { return group_.leader() == 2; }));
  group_[2]->SetPreferred(false);
  group_[3]->PrepareToStop();
  group_[3]->SetPreferred(true);
  group_.Pass(Seconds(5));
  EXPECT_EQ(group_.leader(), 2u);
  group_[2]->SetPreferred(false);
  EXPECT_TRUE(group_[2].is_asleep) << "nothing has changed";
  group_[1]->SetPreferred(true);
  EXPECT_TRUE(group_.Await([&] { return group_.leader() == 1; }));
}

TEST_F(HostedGroup, ItHasNoMembersOfItsOwnAndCountsOnlyItsOwnRows) {
  EXPECT_TRUE(absl::IsUnimplemented(ChangeAtLeader(group_, MemberStep::Kind::kAdd, 4).status()));
  const uint64_t own = WriteToAnotherGroup(group_);
  EXPECT_EQ(group_[1]->store_bytes(), own);
  EXPECT_EQ(questions_, 0);
}

TEST_F(HostedGroup, AnOldListChangesNothing) {
  newest_ = ListWith(3, {1, 2, 3});
  group_[1]->SetWanted(ListWith(2, {1, 2}));
  EXPECT_EQ(MembersAfter(Seconds(1)), 3u);
  EXPECT_EQ(questions_, 1);
  group_[1]->SetWanted(ListWith(2, {1, 2}));
  EXPECT_EQ(group_[1]->members()->version, 3u);
}

TEST_F(HostedGroup, AChangeWaitsForTheNewestListThoughTheGroupFallsAsleep) {
  next_delay_ = Seconds(1);
  group_[1]->SetWanted(ListWith(1, {1, 2}));
  EXPECT_EQ(MembersAfter(Seconds(2)), 3u);
  newest_ = ListWith(1, {1, 2});
  EXPECT_EQ(MembersAfter(Seconds(1)), 2u);
}

TEST_F(HostedGroup, AHandOverWaitsForTheNewestListToo) {
  group_[1]->SetWanted(ListWith(1, {2, 3}));
  group_.Pass(Seconds(1));
  EXPECT_EQ(group_.leader(), 1u);
  newest_ = ListWith(1, {2, 3});
  EXPECT_TRUE(group_.Await([&] { return group_.leader() > 1; }));
}

TEST_F(HostedGroup, AListFromBeforeTheLastChangeBringsNobodyBack) {
  newest_ = ListWith(1, {1, 2, 3, 4});
  next_delay_ = Seconds(1);
  group_[1]->SetWanted(*newest_);
  ASSERT_TRUE(group_.Await([&] { return questions_ == 1; }));
  group_.MakeLeader(2);
  newest_ = ListWith(2, {1, 2});
  group_[2]->SetWanted(*newest_);
  ASSERT_EQ(MembersAfter(Milliseconds(200)), 2u);
  group_.MakeLeader(1);
  const int changes = group_[1].heard["OnConfigurationChanged"];
  EXPECT_EQ(MembersAfter(Seconds(2)), 2u);
  EXPECT_EQ(group_[1].heard["OnConfigurationChanged"], changes);
}

TEST(HostingGroup, FoundingNeedsAllMembersAndEndsTheCountingOfOtherRows) {
  ReplicaGroup group;
  WriteToAnotherGroup(group);
  EXPECT_GT(group[1]->store_bytes(), 10'000u);
  group[3].is_connected = false;
  EXPECT_TRUE(
      absl::IsFailedPrecondition(ChangeAtLeader(group, MemberStep::Kind::kFound, 1).status()));
  group[3].is_connected = true;
  EXPECT_EQ(ChangeAtLeader(group, MemberStep::Kind::kFound, 1).value(), MemberRefusal::kNone);
  EXPECT_EQ(group[1]->agreed_version(), wire::kHostedGroupsVersion);
  EXPECT_LT(group[1]->store_bytes(), 10'000u);
}

TEST(HostingGroup, OnceFoundedItKeepsARemovedMemberAsLearnerUntilItIsReleased) {
  for (const auto& [keeps, is_founded] : {std::pair(true, true), {true, false}, {false, true}}) {
    ReplicaGroup group(4, [keeps = keeps](ReplicaOptions& options) {
      options.keeps_removed = keeps;
      options.raft.quiesce_ticks = 30;
    });
    if (is_founded) CHECK(ChangeAtLeader(group, MemberStep::Kind::kFound, 1).ok());
    ASSERT_EQ(ChangeAtLeader(group, MemberStep::Kind::kDemote, 4).value(), MemberRefusal::kNone);
    ASSERT_EQ(ChangeAtLeader(group, MemberStep::Kind::kRemove, 3).value(), MemberRefusal::kNone);
    group.Pass(Seconds(1));
    const std::vector<NodeId> both = {NodeId(3), NodeId(4)};
    const std::vector<NodeId> demoted = {NodeId(4)};
    EXPECT_EQ(group[1]->raft().configuration().learners, keeps && is_founded ? both : demoted);
    group[1]->Release(NodeId(3));
    group.Pass(Seconds(1));
    EXPECT_EQ(group[1]->raft().configuration().learners, demoted);
  }
}

}  // namespace
}  // namespace lockstep::replica
